// The events of a change record, and the typed contents of those that decisions depend on. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "common/json_mapping.hpp"

namespace tapline::change {

using Json = nlohmann::ordered_json;

/// Each enumerator has the name under which it is stored.
enum class EventKind {
    planned,
    rehearsed,
    approved,
    ahead,  ///< the reminder a week before the window
    soon,   ///< the reminder a day before the window
    started,
    baseline,
    held,
    backup,
    step,
    migrated,
    checked,
    left,  ///< checksums of the rows at the end of a run
    released,
    watched,
    closed,
    failed,
    recovering,   ///< a rollback starts
    stays,        ///< a rollback has ended without changing anything
    lowering,     ///< a downgrade step is about to commit
    left_behind,  ///< data that a rollback would lose
    restored,
    swapping,
    swapped,
    stepped_back,  ///< some phases of a key conversion were rolled back
    recovered,
    abandoned,
    notice,
    sql_notices,  ///< what PostgreSQL reported while revisions ran
    paused,       ///< settling waits until the change is resumed or rolled back
    overridden,   ///< somebody ended that pause by hand
    transferred,  ///< the database has a new server or name
    unknown,      ///< written by a newer release
};

[[nodiscard]] std::string to_string(EventKind kind);

// NOLINTNEXTLINE(bugprone-exception-escape): a null Json is constructed without throwing.
struct Event {
    std::int64_t n = 0;
    std::string at;     ///< ISO 8601, UTC
    std::string who;    ///< "anna@pi-shop"
    std::string from;   ///< the address of the terminal or CI job; empty: this machine
    std::string event;  ///< the kind as stored, so that an unknown one can still be shown
    Json data;
    std::map<std::string, std::string> files;  ///< name -> SHA-256, hex

    [[nodiscard]] EventKind kind() const;
};

TAPLINE_JSON(Event, n, at, who, from, event, data, files)

enum class RollbackMethod { nothing, downgrade, restore };

[[nodiscard]] std::string to_string(RollbackMethod method);

/// The option with which the operator asked for a rollback. Monitoring uses `none`.
enum class RollbackOption { none, restore, current_phase, two_phases };

/// Returns the option as it is typed, such as "--phases current", or "" for `none`.
[[nodiscard]] std::string to_cli_flags(RollbackOption option);

/// The contents of the event `recovering`.
struct RollbackStarted {
    RollbackMethod way = RollbackMethod::nothing;
    std::string why{};  ///< only for people
    RollbackOption option = RollbackOption::none;
    std::optional<std::string> target{};  ///< the revision at which a rollback of phases ends
    bool charge_again = false;
    std::vector<std::string> lose{};  ///< the losses that the operator accepted
};

void to_json(Json& json, RollbackOption option);
void to_json(Json& json, const RollbackStarted& rollback);
/// Ignores damaged members, because a rollback must stay possible with a damaged record.
[[nodiscard]] RollbackStarted read_rollback(const Event& event);

enum class FailureCode {
    none,
    error,
    post_checks,  ///< every step ran, but a later check failed
    rollback_unfinished,
    phases_undone_by_operator,
    phases_undone_by_monitoring,
};

/// How FailureCode::post_checks is stored in the event `failed`.
inline constexpr const char* post_checks_code = "checks";

/// A member of the event `failed`: for how many seconds a repeated run must monitor the bar.
inline constexpr const char* monitor_again_key = "monitor_again_s";

struct Failure {
    FailureCode code = FailureCode::none;
    std::string message{};  ///< only for people
};

/// Reads the event `failed` or `stepped_back`.
[[nodiscard]] Failure read_failure(const Event& event);

}  // namespace tapline::change
