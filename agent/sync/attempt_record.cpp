#include "agent/sync/attempt_record.hpp"

#include <exception>

#include <fmt/format.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/sync/attempt_json.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::sync {

TAPLINE_JSON_WITH_DEFAULTS(AttemptRecord, outcome, target, unproven, earlier_backups, crashes)

namespace {

constexpr int attempt_format = 1;

}  // namespace

AttemptRecord read_attempt(const std::filesystem::path& real_journal) {
    const auto path = journal::JournalPaths(real_journal).attempt();
    try {
        const auto json = parse_json(read_file_if_exists(path).value_or("{}"));
        auto record = json.get<AttemptRecord>();
        if (json.value("format", 0) == attempt_format && record.outcome &&
            record.outcome->attempt > 0) {
            return record;
        }
    } catch (const std::exception& failure) {
        spdlog::warn("{} is ignored: {}", path, printable(failure.what()));
    }
    return {};
}

void write_attempt(const std::filesystem::path& real_journal, const AttemptRecord& record) {
    nlohmann::json json = record;
    json["format"] = attempt_format;
    write_secret_file(journal::JournalPaths(real_journal).attempt(), json_text(json) + "\n");
}

std::string describe(const wire::AttemptOutcome& outcome) {
    return fmt::format(
        "{} at {}{}{}",
        wire::to_string(outcome.state),
        outcome.revision.empty() ? "base" : outcome.revision,
        outcome.code.empty() ? "" : " (" + outcome.code + ")",
        outcome.message.empty() ? "" : ": " + outcome.message
    );
}

}  // namespace tapline::sync
