// Replays real pours of every format in the fleet on a copy of the database, to find what a
// migration breaks before taps are affected.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::offline {

/// The sampled rows (tapline.sample) of one revision of the journal that the fleet writes or still
/// holds.
struct Replayed {
    std::string revision;
    std::int64_t rows = 0;
    std::int64_t settled = 0;
    std::map<std::string, std::int64_t>
        quarantined;      ///< by code; an unknown card is nobody's fault
    std::string refused;  ///< the whole batch was, or its pours lack something

    /// PostgreSQL refused rows, or central such a journal: it can't be served with this schema.
    [[nodiscard]] bool is_broken() const noexcept;
};

/// Has PostgreSQL check the syntax, names and types of the rules' rarer statements, which replayed
/// pours seldom run. It changes nothing, and returns "" if all are valid.
[[nodiscard]] std::string first_invalid_statement(pg::Session& session);

/// copy: a database that nobody uses, at the revisions to be tried; it has these pours afterwards.
/// Throws as pg::Session.
[[nodiscard]] std::vector<Replayed> replay_samples(pg::Session& copy);

}  // namespace tapline::offline
