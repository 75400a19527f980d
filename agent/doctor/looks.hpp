// Declares the groups of checks, one file per group. doctor.cpp combines them.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "agent/doctor/doctor.hpp"
#include "agent/doctor/tap_program.hpp"

namespace tapline::doctor {

/// A check that is `ok`, and gives no advice, unless `bad`.
[[nodiscard]] inline Check warn_if(
    bool bad, const char* id, std::string measured, const std::string& advice
) {
    return {id, bad ? Verdict::warn : Verdict::ok, std::move(measured), bad ? advice : "", ""};
}

[[nodiscard]] inline Check fail_if(
    bool bad, const char* id, std::string measured, const std::string& advice
) {
    return {id, bad ? Verdict::fail : Verdict::ok, std::move(measured), bad ? advice : "", ""};
}

/// These two take the advice from the catalogue.
[[nodiscard]] inline Check warn_if(bool bad, const char* id, std::string measured) {
    return warn_if(bad, id, std::move(measured), problem_remedy(id));
}

[[nodiscard]] inline Check fail_if(bool bad, const char* id, std::string measured) {
    return fail_if(bad, id, std::move(measured), problem_remedy(id));
}

/// Appends the checks of each group to `report`, within the scope's time limit. A check that hung
/// or crashed becomes a warning.
void look_at_all(const Scope& scope, const std::vector<Group>& groups, Report& report);

/// describe() of each, with semicolons between them.
[[nodiscard]] std::string describe_all(const std::vector<TapProgram>& programs);

// The machine.
[[nodiscard]] std::vector<Group> machine_groups(const Look& look);
[[nodiscard]] Group memory_group(const Look& look);
[[nodiscard]] Group heat_and_power_group(const Look& look);
[[nodiscard]] Group clock_group(const Look& look);
[[nodiscard]] Group card_group(const Look& look);
[[nodiscard]] Group service_group(const Look& look);

// The way to central. central empty: none is set.
[[nodiscard]] Group network_group(const Look& look, const std::string& central);
[[nodiscard]] Group name_group(const service::Settings& settings);
[[nodiscard]] Group identity_group(const service::Settings& settings);
[[nodiscard]] Group central_group(const service::Settings& settings);

/// Files of the journals' names elsewhere, which a tap's program may write to by mistake. sent:
/// journals that are no strays.
[[nodiscard]] Group stray_group(
    const Look& look, const std::vector<std::string>& journals, const std::vector<std::string>& sent
);
/// Those of the settings, whatever journals the flags name, and those that agents serve.
[[nodiscard]] std::vector<std::string> sent_journals(
    service::Flags flags, const Environment& environment
);

/// Whether a guest can be served: the backend, and the tap's program of each journal.
[[nodiscard]] std::vector<Group> serving_groups(
    const Scope& scope, const std::vector<std::string>& journals
);

// One journal.
[[nodiscard]] std::optional<Check> check_unsent_copy(const std::string& journal);
[[nodiscard]] Group storage_group(const std::string& journal);
[[nodiscard]] Group wal_group(const Look& look, const std::string& journal);
[[nodiscard]] Group journal_group(
    const std::string& journal, std::chrono::milliseconds quick_check
);
/// Who keeps the tap's program from writing by a lock.
[[nodiscard]] Group lock_group(const Look& look, const std::string& journal);
/// The SQLite of the tap's program, and who else has the journal open.
[[nodiscard]] Group writer_group(const Look& look, const std::string& journal);
/// Whether the tap's program runs.
[[nodiscard]] Group tap_group(const Look& look, const std::string& journal);
/// What the old sync loop of the tap's program is set to.
[[nodiscard]] Group old_loop_group(
    const Look& look, const service::Settings& settings, const std::string& journal
);
/// Whether the tap's program calls the local endpoint or still sends pours to the backend.
[[nodiscard]] Group sender_group(
    const Look& look, const service::Settings& settings, const std::string& journal
);
/// Without a certificate a journal belongs to the name that central hears of it from first.
enum class NewJournal {
    not_asked,   ///< the settings may not be those of `run`
    introduced,  ///< they are
};

/// Central's own word on this journal and this program.
[[nodiscard]] Group versions_group(
    const service::Settings& settings, const std::string& journal, NewJournal unknown
);

}  // namespace tapline::doctor
