#include "central/cli/support/page_words.hpp"

#include "central/ingest/settle/core/decision.hpp"
#include "central/web/data/read.hpp"
#include "common/strings.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

page::View english_view() {
    page::View view{page::translations_for("en")};
    view.translate.units = local_style().units;
    view.translate.only_records = local_style().only_records;
    return view;
}

void use_bar_wording(pg::Session& session) {
    local_style().only_records = !page::shows_money(session);
}

std::string page_word(const std::string& prefix, const std::string& code) {
    return terminal_columns() ? english_view().translate.term(prefix, code).plain_text() : code;
}

std::string code_of_word(const std::string& prefix, const std::string& word) {
    for (const auto& [key, text] : page::translations_for("en").texts()) {
        if (key.starts_with(prefix) && lower_case(text) == lower_case(word)) {
            return key.substr(prefix.size());
        }
    }
    return word;
}

std::string revision_name(const rollout::Plan& plan, const std::string& id) {
    return terminal_columns() ? plan.title_of(id) : id;
}

std::string amount_text(std::int64_t cents) {
    const std::string& currency = local_style().currency;
    return settle::money_text(cents) +
           (currency.empty() || !terminal_columns() ? "" : " " + currency);
}

std::string serving_text(std::int64_t ml) {
    return serving_measure(ml, local_style().units).text();
}

std::string bulk_text(std::int64_t ml) {
    return bulk_measure(ml, local_style().units).text();
}

}  // namespace tapline::cli
