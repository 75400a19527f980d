#include "agent/journal/schema/adoption/raise.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/journal/file/journal_paths.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/parse_integer.hpp"
#include "common/spdlog.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::journal {

namespace {

std::optional<int> number_of(std::string_view id) noexcept {
    if (!id.starts_with('t')) {
        return std::nullopt;
    }
    const std::size_t end = std::min(id.find('_'), id.size());
    const int number = parse_integer<int>(id.substr(1, end - 1)).value_or(0);
    return number > 0 ? std::optional(number) : std::nullopt;
}

constexpr std::size_t max_id_bytes = 32;  // of a revision
constexpr const char* revision_key = "central_revision";
constexpr const char* minimum_key = "journal_minimum";
constexpr const char* user_minimum_key = "user_minimum";
constexpr const char* app_revisions_key = "app_revisions";

std::string id_in(const nlohmann::json& json, const char* key) {
    const auto found = json.find(key);
    return found != json.end() && found->is_string()
               ? printable(found->get<std::string>(), max_id_bytes)
               : std::string();
}

}  // namespace

bool central_has(std::string_view required, std::string_view reported) noexcept {
    if (required.empty() || required == reported) {
        return true;
    }
    const auto needed = number_of(required);
    const auto there = number_of(reported);
    // Two of the same number are two lineages that parted.
    return needed && there && *needed < *there;
}

std::string highest_for(
    const revision::Lineage& lineage, const std::string& current, std::string_view central
) {
    std::string at = current;
    for (bool on = lineage.find(current) != nullptr; on;) {
        const auto& children = lineage.children(at);
        on = children.size() == 1 &&
             central_has(lineage.at(children.front()).requires_central, central);
        if (on) {
            at = children.front();
        }
    }
    return at;
}

void refuse_early(
    const revision::Lineage& lineage, const revision::Plan& plan, const CentralWord& word
) {
    for (const auto& step : plan.steps) {
        const std::string& required = lineage.at(step.id).requires_central;
        if (step.direction == revision::Direction::upgrade &&
            !central_has(required, word.revision)) {
            throw Error(
                ErrorKind::refused,
                "central_not_ready",
                fmt::format(
                    "journal revision {} requires central to be at revision {} or later; {}",
                    step.id,
                    required,
                    word.revision.empty() ? "this journal's central has never reported its revision"
                                          : "this journal's central reported " + word.revision
                ),
                "Nothing was changed. Upgrade tapline-central; the running agent then upgrades the "
                "journal by itself."
            );
        }
    }
}

void refuse_below_minimum(
    const revision::Lineage& lineage, const revision::Plan& plan, const CentralWord& word
) {
    if (word.minimum.empty() || plan.steps.empty()) {
        return;
    }
    const bool above = lineage.find(word.minimum) != nullptr &&
                       lineage.with_ancestors(plan.heads_after).contains(word.minimum);
    if (!above) {
        throw Error(
            ErrorKind::refused,
            "below_minimum",
            fmt::format(
                "central requires journal revision {} or later, as set by a contract migration; "
                "this command would take the journal to {}",
                word.minimum,
                plan.heads_after.empty() ? "base" : plan.heads_after.front()
            ),
            "Nothing was changed. An older agent can't serve this journal: install the newer one "
            "again. To stop using tapline at this bar, retire the controller at central "
            "(`tapline-central devices retire`) and let the agent connect to central once more."
        );
    }
}

CentralWord read_central_word(const std::filesystem::path& real_journal) {
    std::optional<std::string> text;
    try {
        text = read_file_if_exists(JournalPaths(real_journal).central());
    } catch (const Error& failure) {
        spdlog::warn(
            "the saved list of journal revisions that central accepts could not be read: {}",
            printable(failure.what())
        );
    }
    const auto json = try_parse_json(text.value_or(""));
    if (!json.is_object()) {
        return {};
    }
    CentralWord word{
        id_in(json, revision_key), id_in(json, minimum_key), id_in(json, user_minimum_key)};
    for (const auto& id : json.value(app_revisions_key, nlohmann::json::array())) {
        if (id.is_string()) {
            word.app_revisions.push_back(printable(id.get<std::string>(), max_id_bytes));
        }
    }
    return word;
}

void remember_central(const std::filesystem::path& real_journal, const CentralWord& word) {
    CentralWord cut{
        printable(word.revision, max_id_bytes),
        printable(word.minimum, max_id_bytes),
        printable(word.user_minimum, max_id_bytes)};
    for (const auto& id : word.app_revisions) {
        cut.app_revisions.push_back(printable(id, max_id_bytes));
    }
    // Another order alone must not cause a write.
    std::sort(cut.app_revisions.begin(), cut.app_revisions.end());
    if (read_central_word(real_journal) == cut) {
        return;
    }
    const nlohmann::json json{
        {revision_key, cut.revision},
        {minimum_key, cut.minimum},
        {user_minimum_key, cut.user_minimum},
        {app_revisions_key, cut.app_revisions}};
    try {
        write_secret_file(JournalPaths(real_journal).central(), exact_json_text(json) + "\n");
    } catch (const Error& failure) {
        spdlog::warn(
            "the journal revisions that central accepts could not be saved: {}",
            printable(failure.what())
        );
    }
}

}  // namespace tapline::journal
