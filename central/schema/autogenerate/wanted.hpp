// Reads the schema that a draft is to reach.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/schema/autogenerate/model/schema.hpp"
#include "central/schema/catalog/compare.hpp"
#include "central/schema/revision/lineages/destination.hpp"

namespace tapline::draft {

struct Wanted {
    Schema schema;
    std::string description;
    /// Set if the connected role also built the wanted schema. `@owner` then means that role on
    /// both sides, even if another role owns more.
    std::optional<catalog::Owners> owners;
    catalog::AcceptedDifferences accepted;
    std::vector<std::string> notes;
    /// What the draft starts from: its parents, and the side contracts that the schema has had.
    std::vector<std::string> heads{};
};

/// Throws Error{refused, "not_at_head"} unless the database is at `parents`.
[[nodiscard]] Wanted read_wanted_database(
    const revision::Destination& destination,
    std::vector<std::string> parents,
    const pg::ConnectOptions& connect
);

/// Runs the file ("-" is stdin) in a scratch database. Statements such as CREATE ROLE are skipped,
/// unless the server is private. Throws revision::StatementError.
[[nodiscard]] Wanted read_wanted_file(
    const std::string& path,
    const revision::Destination& destination,
    const pg::ConnectOptions& server,
    bool is_private_server
);

/// Makes the accepted objects as they are in `head`, and adds a note about them.
void leave_out_accepted(Wanted& wanted, const Schema& head);

}  // namespace tapline::draft
