// Describes the state of a change as text.
#pragma once

#include <functional>
#include <string>

#include "central/ops/plan/change.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/settings.hpp"

namespace tapline::change {

// NOLINTNEXTLINE(bugprone-exception-escape): a null Json is constructed without throwing.
struct ChangeStatus {
    Json json;
    std::string text;
    bool attention = false;  ///< it was cut, or failed: somebody has to act
};

/// By the record, and by the database where a run was cut: whether it is complete, between two
/// steps, or where it began. Changes nothing.
[[nodiscard]] ChangeStatus describe_status(
    const Connect& connect,
    const std::string& directory,
    const std::filesystem::path& backups,
    const Record& record
);

/// A line for each database that a restore has left beside this one, with the SQL that drops it.
[[nodiscard]] std::string retained_databases_text(
    const Connect& connect, const std::string& database
);

inline constexpr const char* blocked_advice =
    "lint will stop the run: use the safe form that `lint REVISION --dir DIR` shows, run `change "
    "abandon --reason "
    "WHY`, and plan again";

[[nodiscard]] std::string after_failed_rehearsal(const std::string& id);

/// Scripts may run the commands that the JSON names, so it keeps naming `run` and `recover`.
enum class Audience { person, script };

/// What to do now. interrupted: whoever ran it is gone.
[[nodiscard]] std::string next_of(
    const Change& change, bool interrupted, Audience audience = Audience::person
);

/// As next_of(), but it knows whether a later change of the directory stands in a rollback's way.
[[nodiscard]] std::string next_among(
    const std::string& directory,
    const Change& change,
    bool interrupted,
    Audience audience = Audience::person
);

/// One line that names the saved SQL of lost rows and says whether to run it; empty: there is none.
[[nodiscard]] std::string lost_files_text(const Record& record);

/// One line; empty: nobody is configured.
[[nodiscard]] std::string contacts_text(const Settings& settings);

/// One line; empty: none was planned.
[[nodiscard]] std::string window_text(const Plan& plan);

/// A line about Change::backup_unverified, or nothing if that is empty.
[[nodiscard]] std::string unverified_backup_text(const std::string& why);

}  // namespace tapline::change
