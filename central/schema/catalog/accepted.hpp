// Schema differences that a maintainer has accepted. They are stored in tapline.accepted_difference
// with the maintainer's name and reason.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/schema/catalog/compare.hpp"

namespace tapline::catalog {

/// Empty without the table. Throws as pg::Session.
[[nodiscard]] AcceptedDifferences read_accepted(pg::Session& session);

/// Adds the rules among `objects` to `accepted`, without storing them, and returns their findings.
std::vector<Finding> accept_rules(
    const std::set<std::string>& objects,
    const pg::ConnectOptions& connect,
    AcceptedDifferences& accepted
);

struct Acceptance {
    Finding finding;
    std::string reason;
};

/// The table is there once the ledger was (Ledger::bootstrap). who: a person, for the record.
void write_accepted(
    pg::Session& session, const std::vector<Acceptance>& accepted, const std::string& who
);

struct Kept {
    std::string object;
    std::string reason;
    std::string who;
    std::string accepted_at;  ///< ISO 8601, UTC
};

/// Those that count, by object. Empty without the table.
[[nodiscard]] std::vector<Kept> list_accepted(pg::Session& session);

/// The differences of that object count again; the rows stay, with who took them back and why.
/// Returns how many there were.
[[nodiscard]] std::size_t withdraw_accepted(
    pg::Session& session, const std::string& object, const std::string& who, const std::string& why
);

}  // namespace tapline::catalog
