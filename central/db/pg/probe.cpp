#include "central/db/pg/probe.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/first_login.hpp"
#include "central/db/pg/hosts.hpp"

namespace tapline::pg {

namespace {

constexpr std::chrono::seconds probe_timeout{3};
constexpr std::chrono::milliseconds shortest_probe_pause{900};
constexpr std::chrono::milliseconds longest_probe_pause{10'000};

// Only the login role may see the state of its sessions.
constexpr std::string_view probe_sql = R"sql(
SET ROLE NONE;
SELECT extract(epoch FROM pg_postmaster_start_time()), NOT pg_is_in_recovery(), a.pid IS NOT NULL,
    a.state LIKE 'idle%', CASE WHEN a.wait_event = 'SyncRep' THEN coalesce(a.backend_xid::text, '0') END
FROM (SELECT) AS server LEFT JOIN pg_stat_activity a ON a.pid = {}
)sql";

struct ProbeAnswer {
    std::string server_start;
    bool primary = false;
    bool has_backend = false;
    bool idle = false;
    std::string waiting_xid;
};

std::optional<ProbeAnswer> send_probe(const ProbeTarget& target) {
    try {
        const auto row =
            open_handle(settings_of(target.options), warns_at_login(target.options.url))
                ->query_row(fmt::format(probe_sql, target.pid), probe_timeout);
        if (row.empty()) {
            return std::nullopt;
        }
        return ProbeAnswer{row[0], row[1] == "t", row[2] == "t", row[3] == "t", row[4]};
    } catch (const Error&) {
        return std::nullopt;
    }
}

}  // namespace

const char* describe(Verdict verdict) noexcept {
    switch (verdict) {
        case Verdict::silent:
            return "the server has stopped answering";
        case Verdict::replaced:
            return "the session is gone, or another server has become the primary";
        case Verdict::overdue:
            return "the server hasn't answered in time";
        case Verdict::standby_overdue:
            return "no standby has confirmed the commit in time";
        case Verdict::keep_waiting:
            break;
    }
    return "";
}

Probe::Probe(ProbeTarget target, const Deadlines& limits)
    : target_(std::move(target)), limits_(limits) {
    target_.options.application_name = "tapline probe";
    target_.options.connect_timeout = probe_timeout;
}

Verdict Probe::check() {
    const Time asked = std::chrono::steady_clock::now();
    if (asked < due_) {
        return Verdict::keep_waiting;
    }
    due_ = asked + std::clamp<Time::duration>(
                       (asked - started_) / 10, shortest_probe_pause, longest_probe_pause
                   );
    const Sign sign = ask();
    const Time now = std::chrono::steady_clock::now();
    if (sign == Sign::gone) {
        return Verdict::replaced;
    }
    if (sign == Sign::idle || sign == Sign::no_answer) {
        // One probe never decides, because this process may itself have been paused during it.
        const bool overdue = silent_since_ && now - *silent_since_ >= limits_.silence;
        silent_since_ = silent_since_.value_or(asked);
        if (!overdue) {
            return Verdict::keep_waiting;
        }
        if (sign == Sign::idle || !host_responds()) {
            return Verdict::silent;
        }
    }
    silent_since_.reset();
    const bool unconfirmed =
        sign == Sign::awaits_standby && now - waiting_since_ >= limits_.standby;
    return unconfirmed ? Verdict::standby_overdue : Verdict::keep_waiting;
}

Probe::Sign Probe::ask() {
    const auto answer = send_probe(target_);
    if (!answer) {
        return Sign::no_answer;
    }
    if (target_.server_start.empty()) {
        target_.server_start = answer->server_start;
        target_.primary = answer->primary;
    }
    if (answer->server_start != target_.server_start) {
        // There is only one primary, but an address may lead to any of several standbys.
        return answer->primary && target_.primary ? Sign::gone : Sign::no_answer;
    }
    if (target_.pid != 0 && !answer->has_backend) {
        return Sign::gone;
    }
    if (std::exchange(waiting_xid_, answer->waiting_xid) != answer->waiting_xid) {
        waiting_since_ = std::chrono::steady_clock::now();
    }
    if (!waiting_xid_.empty()) {
        return Sign::awaits_standby;
    }
    return answer->idle ? Sign::idle : Sign::working;
}

// A healthy server fails probes too: it may be full, or our own statement may have locked the
// database or a catalog. But it refuses template0 at once.
bool Probe::host_responds() const {
    libpq::Settings settings = target_.host;
    settings.emplace_back("dbname", "template0");
    return libpq::responds(settings);
}

}  // namespace tapline::pg
