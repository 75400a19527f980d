#include "central/web/text/i18n.hpp"

#include <algorithm>

#include "central/ops/health/kinds.hpp"
#include "central/ops/health/when.hpp"
#include "central/web/text/web.hpp"
#include "common/error.hpp"
#include "common/plurals.hpp"
#include "common/problem_catalog.hpp"
#include "common/revision/embedded.hpp"

namespace tapline::page {

std::span<const revision::EmbeddedFile> embedded_words();

Translations::Translations(std::string_view language, std::string_view file) : language_(language) {
    while (!file.empty()) {
        std::string_view line = take_until(file, '\n');
        if (const std::string_view key = take_until(line, '='); !key.empty()) {
            (*texts_)[std::string(key)] = take_until(line, '\n');
        }
    }
    if (language == "en") {
        add_problem_texts();
    }
}

/// The file keeps its own remedy where the page offers more than a command. For quarantine, it has
/// one for each code.
void Translations::add_problem_texts() {
    for (const health::Kind& kind : health::all_kinds()) {
        const std::string name(kind.name);
        texts_->emplace("need." + name, kind.summary);
        if (const ProblemType* type = find_problem_type(kind.code);
            type != nullptr && name != "quarantine") {
            texts_->emplace("help." + name, type->advice);
        }
    }
    for (const std::string code : {"unread_busy", "unread_denied", "database_damaged"}) {
        texts_->emplace("help." + code, find_problem_type(code)->advice);
    }
}

Html Translations::operator()(std::string_view key, std::initializer_list<Html> parts) const {
    auto found = only_records ? texts_->find("recorded." + std::string(key)) : texts_->end();
    found = found == texts_->end() ? texts_->find(key) : found;
    if (found == texts_->end()) {
        throw Error(
            ErrorKind::bug, "page_text", "there is no text " + std::string(key), "report it"
        );
    }
    if (found->second.find('|') == std::string_view::npos) {
        return Html(found->second).filled(parts);
    }
    std::vector<std::string> values(parts.size());
    std::ranges::transform(parts, values.begin(), &Html::plain_text);
    return Html(choose_plurals(found->second, values)).filled(parts);
}

Html Translations::term(const std::string& prefix, const std::string& word) const {
    return has(prefix + word) ? (*this)(prefix + word) : Html(word);
}

Html Translations::number(std::int64_t value, std::size_t decimals) const {
    std::string digits = std::to_string(value).substr(value < 0 ? 1 : 0);
    digits.insert(0, std::max(digits.size(), decimals + 1) - digits.size(), '0');
    std::size_t whole = digits.size() - decimals;
    if (decimals > 0) {
        digits.insert(whole, texts_->at("decimal_mark"));
    }
    while (whole > 3) {
        whole -= 3;
        digits.insert(whole, "\u202F");
    }
    return value < 0 ? "−" + digits : digits;
}

Html Translations::measure(const Measure& shown) const {
    return (*this)("unit." + std::string(shown.unit), {number(shown.value, shown.decimals)});
}

Html Translations::duration(std::int64_t seconds) const {
    if (seconds >= 2 * health::day_s) {
        return (*this)("unit.days", {number(seconds / health::day_s)});
    }
    if (seconds >= 2 * health::hour_s) {
        return (*this)("unit.hours", {seconds / health::hour_s});
    }
    return (*this)("unit.minutes", {seconds < 60 ? Html("<1") : Html(seconds / 60)});
}

const std::vector<Translations>& all_languages() {
    static const std::vector<Translations> all = [] {
        std::vector<Translations> read;
        for (const auto& file : embedded_words()) {
            read.emplace_back(file.name.substr(0, file.name.find('.')), file.body);
        }
        return read;
    }();
    return all;
}

const Translations& translations_for(std::string_view wishes) {
    while (!wishes.empty()) {
        const std::string_view wish = take_until(wishes, ',');
        for (const Translations& words : all_languages()) {
            if (words.language() == wish.substr(0, wish.find_first_of("-;"))) {
                return words;
            }
        }
    }
    return translations_for("en");
}

}  // namespace tapline::page
