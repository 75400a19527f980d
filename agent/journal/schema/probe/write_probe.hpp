// Tests whether the tap and the agent can write to a journal, for built-in and user revisions.
// Every write is rolled back.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/sql/writer_statements.hpp"

namespace tapline::journal {

/// A registered statement's name is its SQL, so that it survives an edit of the settings.
using ProbeNames = std::set<std::string>;

inline constexpr std::string_view inferred_insert = "an INSERT like the tap's newest pours";
inline constexpr std::string_view status_change = "the agent's change of a pour's status";
inline constexpr std::chrono::milliseconds probe_time{500};

using PourValues = std::map<std::string, Value>;

struct ProbeInput {
    std::vector<WriterStatement> registered;
    /// The pours that inferred_insert stores together, newest first. Never empty.
    std::vector<PourValues> samples;
    PourValues bound;                    ///< for the parameters of statements, by column
    std::vector<std::string> positions;  ///< the columns of an INSERT that doesn't name them
    /// The statuses that status_change gives to a pour, one after the other.
    std::vector<std::vector<std::string_view>> status_histories{
        {"confirmed"}, {"held", "confirmed"}, {"quarantined", "held", "quarantined", "confirmed"}};
    /// Also runs statements that may scan the journal, and sends each registered INSERT twice.
    /// That takes too long for a file whose lock a tap waits for.
    bool is_exhaustive = false;
};

/// An input with one invented pour. It fits a journal of any shape.
[[nodiscard]] ProbeInput invented_input(
    Database& database, std::vector<WriterStatement> registered
);

enum class ProbeOutcome { passed, failed, not_finished };

struct ProbeResult {
    std::string name;
    std::optional<WriterStatement> statement{};
    bool of_agent = false;
    ProbeOutcome outcome = ProbeOutcome::not_finished;
    std::string failure{};
    bool is_forbidden = false;     ///< the Fence has refused it
    bool is_out_of_space = false;  ///< why an exhaustive probe wasn't finished
    bool has_rows = false;         ///< it changed or returned some
    std::string repeat_failure{};  ///< of the same pour, sent once more
};

using ProbeResults = std::vector<ProbeResult>;

/// Takes the write lock for each probe. One that exceeds the Fence's time, or probe_time if
/// `is_timed`, ends the run, and the rest isn't finished either.
[[nodiscard]] ProbeResults run_probes(Database& database, const ProbeInput& input, bool is_timed);

/// Throws storage_busy/"probe_timeout" or storage_full/"disk_full" if a probe wasn't finished.
void require_finished(const ProbeResults& results);

/// Throws refused/"breaks_writer" or "breaks_agent" if the probe has become worse. One that wasn't
/// finished before must pass.
void require_no_regression(
    const ProbeResult& before, const ProbeResult& after, std::string_view hint
);

/// The probes that must pass after a migration: all that aren't known to have failed before it.
[[nodiscard]] ProbeNames required_probes(const ProbeResults& before);

/// Runs these probes in the caller's transaction. Throws as require_no_regression().
void require_probes(Database& database, const ProbeInput& input, const ProbeNames& names);

}  // namespace tapline::journal
