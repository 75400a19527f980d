// The problems of PostgreSQL, its replication and the centrals. find_problems() includes them; the
// doctor also applies the single rules to what it measures on its own machine. Pure.
#pragma once

#include "central/ops/health/problems.hpp"

namespace tapline::health {

void add_server_problems(const State& state, std::vector<Problem>& problems);

[[nodiscard]] std::vector<Central> running_centrals(const State& state);

/// For commands. find_problems() leaves it out, because a central that asks is running.
[[nodiscard]] std::optional<Problem> no_central_problem(const State& state);

void add_disk_problem(const std::string& host, const Disk& disk, std::vector<Problem>& problems);
void add_clock_problem(
    const std::string& host, std::int64_t offset_ms, std::vector<Problem>& problems
);
/// An end of 0 isn't judged.
void add_page_problems(
    const std::string& host, const PageState& page, When now, std::vector<Problem>& problems
);
void add_expiry_problems(
    const ServerCertificates& certificates, When now, std::vector<Problem>& problems
);

/// Whether fewer standbys are connected than each COMMIT waits for.
[[nodiscard]] bool lacks_synchronous_standby(const Replication& replication);

}  // namespace tapline::health
