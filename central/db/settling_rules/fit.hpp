// Finds the rules that fit a live schema, and builds the error message if none do. Pure.
#pragma once

#include <expected>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/settling_rules/rules.hpp"

namespace tapline::bar {

/// The tables that search_path finds, as far as rules name them.
struct Schema {
    /// "pours.pour_id"; true: an INSERT has to give it a value
    std::map<std::string, bool, std::less<>> columns;
    /// Rules whose own question was answered with no.
    std::set<std::string, std::less<>> unfit;
    /// "SELECT pours.keg_id": column privileges that the session's role lacks.
    std::set<std::string, std::less<>> denied{};
    std::map<std::string, ColumnType, std::less<>> types{};
    /// Some of the last pours cost money. It is read only for rules that don't charge.
    bool has_charged = false;
    bool needs_payer = false;  ///< its receipts take only a UUID for that
};

/// The newest rules whose needs are met, or a sentence that names what is in the way: columns that
/// nobody would fill, or that all rules lack. A schema that has grown past its rules is refused:
/// older rules would book into it and leave out what the bar counts on.
[[nodiscard]] std::expected<const Rules*, std::string> fitting(
    const std::vector<const Rules*>& newest_first, const Schema& schema
);

/// As `fitting`, but also accepts rules that can only fill pending rows, because `book` leaves out
/// a NOT NULL column.
[[nodiscard]] std::expected<const Rules*, std::string> usable(
    const std::vector<const Rules*>& newest_first, const Schema& schema
);

/// Returns `rules` as they apply to `schema`. Optional sections are emptied if their columns are
/// missing, and people's sections also if their privileges are. The others add to the rights.
[[nodiscard]] Rules adapted(Rules rules, const Schema& schema);

/// The newest rules whose needs are met: they read the tables, also where no pour can be settled
/// into them. nullptr: there are none.
[[nodiscard]] const Rules* readable(
    const std::vector<const Rules*>& newest_first, const Schema& schema
);

/// The proof of the newest rules whose needs are met, whoever's rules settle: those that somebody
/// brings can't leave it out. nullptr: there is none.
[[nodiscard]] const SqlStatement* fitting_proof(
    const std::vector<const Rules*>& newest_first, const Schema& schema
);

/// Describes rules that fit only in part. `unfilled_columns` is not empty.
[[nodiscard]] std::string partial_fit_text(const std::vector<std::string>& unfilled_columns);

}  // namespace tapline::bar
