// Turns stated and likely renames into steps. Pure, except for the questions that it asks.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "central/schema/autogenerate/plan.hpp"
#include "central/schema/autogenerate/rename_pairs.hpp"

namespace tapline::draft {

struct Rename {
    Step step;
    std::string undo_sql;
    std::set<std::string> tied{};  ///< Other candidates that fit about as well.
};

/// A schema after renames.
struct Renamed {
    Schema schema;
    std::vector<Rename> renames{};
};

enum class RenameAnswer { undecided, yes, no };

struct RenameOptions {
    std::vector<std::string> stated{};  ///< Each is "OLD=NEW".
    bool guesses = true;
    /// May be empty. `needs` is what would accept the pair without an answer.
    std::function<RenameAnswer(const RenamePair& pair, Consent needs)> ask{};
};

/// Applies renames to a database, removes those that fail from the list, and returns the schema.
using ApplyRenames = std::function<Schema(std::vector<Rename>&)>;

/// Works in rounds, because a table's columns can be paired only after the table. Throws
/// Error{usage, "bad_rename"} unless each stated rename fits exactly one pair and can be applied.
[[nodiscard]] Renamed find_renames(
    const Schema& from, const Schema& to, const RenameOptions& options, const ApplyRenames& apply
);

/// Estimates the effect of the renames without a second change, for when no database can show it.
[[nodiscard]] Renamed assume_renames(const Schema& from, const Schema& to);

}  // namespace tapline::draft
