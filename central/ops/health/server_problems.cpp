#include "central/ops/health/server_problems.hpp"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <set>

#include "common/strings.hpp"

namespace tapline::health {

namespace {

constexpr std::int64_t certificate_warning_s = 30 * day_s;
/// Let's Encrypt's clients renew when 30 days are left, which must not raise a warning.
constexpr std::int64_t page_certificate_warning_s = 14 * day_s;
/// A rotation waits for every device, also for one that is away for a season.
constexpr std::int64_t ca_warning_s = 180 * day_s;
/// PostgreSQL's WAL alone may grow by this much, with the default max_wal_size.
constexpr std::int64_t low_disk_bytes = std::int64_t{1} << 30;
constexpr std::int64_t full_disk_bytes = 64 << 20;
constexpr std::int64_t max_lag_bytes = 64 << 20;
constexpr std::int64_t max_clock_offset_ms = 5'000;
constexpr std::int64_t busy_connections_percent = 90;

struct SynchronousSet {
    std::int64_t needed = 1;
    std::vector<std::string> names;  ///< in lower case
};

/// Reads "a, b" or "[FIRST | ANY] 2 (a, b)". PostgreSQL has already checked the syntax.
SynchronousSet parse_synchronous_set(const std::string& setting) {
    SynchronousSet set;
    std::string word;
    bool quoted = false;
    char previous = ' ';
    for (const char c : lower_case(setting) + ' ') {
        if (c == '"') {
            quoted = !quoted;
            word += quoted && previous == '"' ? "\"" : "";
        } else if (quoted || !std::ranges::contains(std::string_view(" \t\r\n,()"), c)) {
            word += c;
        } else if (!word.empty()) {
            set.names.push_back(word);
            word.clear();
        }
        if (c == '(' && !quoted && !set.names.empty()) {
            const std::string& count = set.names.back();
            std::from_chars(count.data(), count.data() + count.size(), set.needed);
            set.names.clear();
        }
        previous = c;
    }
    return set;
}

bool is_running(const Central& central, When now) {
    return now.utc_s - central.seen.utc_s <= 3 * central.report_s;
}

void add_database_problems(const DatabaseServer& server, std::vector<Problem>& problems) {
    if (server.read_only) {
        problems.push_back({"database_read_only"});
    }
    if (server.connections * 100 > server.max_connections * busy_connections_percent) {
        const std::string limit = std::to_string(server.max_connections);
        problems.push_back({"connections", "", {}, std::to_string(server.connections), limit});
    }
    if (!server.unarchived_wal.empty()) {
        problems.push_back({"wal_archive", "", {}, server.unarchived_wal});
    }
}

void add_replication_problems(
    const Replication& replication,
    const std::vector<Central>& running,
    std::vector<Problem>& problems
) {
    // Patroni drops a dead member's slot, so only the centrals' URLs tell how many there should be.
    std::int64_t expected = 0;
    for (const Central& central : running) {
        expected = std::max(expected, central.database_hosts - 1);
    }
    const std::int64_t connected = std::ssize(replication.standbys);
    if (lacks_synchronous_standby(replication)) {
        problems.push_back({"synchronous_standby", "", {}, replication.synchronous_standby_names});
    }
    if (replication.is_primary && connected < expected) {
        problems.push_back(
            {"standby_missing", "", {}, std::to_string(connected), std::to_string(expected)}
        );
    }
    for (const auto& [name, lag_bytes] : replication.standbys) {
        if (lag_bytes.value_or(0) > max_lag_bytes) {
            problems.push_back({"standby_lag", name, {}, name, std::to_string(*lag_bytes >> 20)});
        }
    }
    if (const auto& copy = replication.copy; copy && !copy->is_streaming) {
        problems.push_back({"continuous_copy"});
    } else if (copy && copy->lag_bytes > max_lag_bytes) {
        problems.push_back({"continuous_copy_lag", "", {}, std::to_string(copy->lag_bytes >> 20)});
    }
    if (replication.copy && replication.copy->is_overdue) {
        problems.push_back({"continuous_copy_overdue"});
    }
    if (replication.copy && replication.copy->keeps_older) {
        problems.push_back({"continuous_copy_kept"});
    }
    for (const auto& [name, kept_bytes, is_lost] : replication.unused_slots) {
        if (is_lost) {
            problems.push_back({"lost_slot", name, {}, name});
        } else if (kept_bytes > max_lag_bytes) {
            problems.push_back({"unused_slot", name, {}, name, std::to_string(kept_bytes >> 20)});
        }
    }
}

/// One that ended before any of the running ones first appeared has been replaced, by a move or a
/// rebuild.
void add_silent_centrals(
    const State& state, const std::vector<Central>& running, std::vector<Problem>& problems
) {
    for (const Central& central : state.centrals) {
        const auto ran_beside = [&central](const Central& other) {
            return other.first_seen.utc_s <= central.seen.utc_s;
        };
        if (!is_running(central, state.now) && std::ranges::any_of(running, ran_beside)) {
            problems.push_back({"central_silent", central.name, central.seen, central.name});
        }
    }
}

void add_certificate_problems(
    const State& state, const std::vector<Central>& running, std::vector<Problem>& problems
) {
    const auto keep_earlier = [](std::int64_t& kept_s, std::int64_t other_s) {
        kept_s = kept_s == 0 ? other_s : std::min(kept_s, other_s);
    };
    ServerCertificates earliest;
    earliest.ends_s = state.server_certificate_ends.utc_s;
    std::vector<std::string> names;
    std::set<std::string> roots;
    std::set<std::string> issuers;
    for (const Central& central : running) {
        if (const ServerCertificates& own = central.certificates; !own.root_ids.empty()) {
            keep_earlier(earliest.ends_s, own.ends_s);
            keep_earlier(earliest.ca_ends_s, own.ca_ends_s);
            names.push_back(central.name);
            roots.insert(own.root_ids);
            issuers.insert(own.issuer_id);
        }
    }
    add_expiry_problems(earliest, state.now, problems);
    issuers.erase("");
    if (roots.size() > 1 || issuers.size() > 1) {
        problems.push_back({"tls_differs", "", {}, joined(names)});
    }
}

}  // namespace

std::vector<Central> running_centrals(const State& state) {
    std::vector<Central> running = state.centrals;
    std::erase_if(running, [&state](const Central& one) { return !is_running(one, state.now); });
    return running;
}

bool lacks_synchronous_standby(const Replication& replication) {
    const SynchronousSet set = parse_synchronous_set(replication.synchronous_standby_names);
    const auto is_listed = [&set](const Standby& standby) {
        return std::ranges::contains(set.names, "*") ||
               std::ranges::contains(set.names, lower_case(standby.name));
    };
    return !set.names.empty() &&
           std::ranges::count_if(replication.standbys, is_listed) < set.needed;
}

void add_disk_problem(const std::string& host, const Disk& disk, std::vector<Problem>& problems) {
    if (disk.path.empty() || disk.free_bytes >= low_disk_bytes) {
        return;
    }
    const std::string place = host + " (" + disk.path + ")";
    problems.push_back({"server_disk", host, {}, place, std::to_string(disk.free_bytes >> 20)});
    if (disk.free_bytes >= full_disk_bytes) {
        problems.back().severity = ProblemSeverity::warning;
    }
}

void add_clock_problem(
    const std::string& host, std::int64_t offset_ms, std::vector<Problem>& problems
) {
    if (const std::int64_t apart_ms = std::abs(offset_ms); apart_ms > max_clock_offset_ms) {
        problems.push_back(
            {"server_clock", host, {}, host, std::to_string((apart_ms + 500) / 1'000)}
        );
    }
}

void add_expiry_problems(
    const ServerCertificates& certificates, When now, std::vector<Problem>& problems
) {
    const auto judge = [&](const char* kind, std::int64_t ends_s, std::int64_t warning_s) {
        if (ends_s != 0 && ends_s - now.utc_s < warning_s) {
            problems.push_back({kind, "", {}, When{ends_s}.day()});
            problems.back().severity =
                ends_s < now.utc_s ? ProblemSeverity::critical : ProblemSeverity::warning;
        }
    };
    judge("server_certificate", certificates.ends_s, certificate_warning_s);
    judge("ca_certificate", certificates.ca_ends_s, ca_warning_s);
}

void add_page_problems(
    const std::string& host, const PageState& page, When now, std::vector<Problem>& problems
) {
    const std::int64_t ends_s = page.certificate_ends_s;
    if (ends_s != 0 && ends_s - now.utc_s < page_certificate_warning_s) {
        problems.push_back({"page_certificate", host, {}, When{ends_s}.day(), host});
    }
    if (!page.error.empty()) {
        problems.push_back({"page_off", host, {}, host, page.error});
    }
}

void add_server_problems(const State& state, std::vector<Problem>& problems) {
    const std::vector<Central> running = running_centrals(state);
    add_database_problems(state.database, problems);
    for (const std::string& setting : state.disabled_settings) {
        problems.push_back({setting + "_off"});
    }
    add_replication_problems(state.replication, running, problems);
    add_silent_centrals(state, running, problems);
    add_certificate_problems(state, running, problems);
    for (const auto& [id, error] : state.alerts.failing) {
        problems.push_back({"webhook", id, {}, error});
    }
    for (const std::string& role : state.stale_roles) {
        problems.push_back({"missing_grants", role, {}, role});
    }
    for (const Central& central : running) {
        add_disk_problem(central.name, central.fullest_disk, problems);
        add_clock_problem(central.name, central.clock_offset_ms, problems);
        add_page_problems(central.name, central.page, state.now, problems);
    }
}

std::optional<Problem> no_central_problem(const State& state) {
    if (state.unread.contains("centrals") || !running_centrals(state).empty()) {
        return std::nullopt;
    }
    return Problem{.kind = "central_silent", .subject = "service", .code = "no_central"};
}

}  // namespace tapline::health
