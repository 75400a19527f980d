// Compares the schema before and after a revision's statements. SQLite asks the sandbox nothing
// about the body of a trigger or view until it is used, so these are compiled here.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// Problems that a journal has already aren't held against the revision.
struct SchemaFacts {
    std::vector<std::string> builtin;           ///< tapline's objects and columns
    std::set<std::string> forbidden;            ///< what the schema's objects mustn't do or be
    std::map<std::string, std::string> broken;  ///< errors of triggers and views, by their use
};

[[nodiscard]] SchemaFacts read_schema_facts(Database& database);

/// Throws refused/"revision_sql_forbidden" and "part_broken".
void check_schema_facts(Database& database, const SchemaFacts& before);

}  // namespace tapline::journal
