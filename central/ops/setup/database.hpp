// Recognises an existing database and works out what `setup` has to do to it. Only reads.
#pragma once

#include <optional>
#include <string>

#include "central/ops/change/planning.hpp"
#include "central/ops/setup/problem.hpp"

namespace tapline::setup {

struct DatabaseState {
    std::string name;
    std::vector<std::string> revisions;         ///< the rows of public.alembic_version
    std::string rules;                          ///< the settling rules that fit the tables
    std::vector<std::string> unfilled_columns;  ///< as in bar::Rules
    std::optional<change::PlanRequest> change;  ///< nullopt: the database is ready
    bool lacks_tables = false;                  ///< then only `name` and `charges` are set
    std::optional<bool> charges;                ///< nullopt: that is still open
    bool has_devices = false;                   ///< an earlier setup has come to its end
};

/// Adds to `problems` what the server, the role and the tables lack. `changes` is the directory of
/// the change records, and `project` that of the user's revisions or empty. Throws as pg::Session.
[[nodiscard]] DatabaseState inspect_database(
    const pg::ConnectOptions& connect,
    const std::string& changes,
    const std::string& project,
    Problems& problems
);

}  // namespace tapline::setup
