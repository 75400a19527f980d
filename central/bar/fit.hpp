// Finds the rules that fit a live schema, and builds the error message if none do. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "central/bar/rules.hpp"

namespace tapline::bar {

/// The tables that search_path finds, as far as rules name them.
struct Schema {
    /// "pours.pour_id"; true: an INSERT has to give it a value
    std::map<std::string, bool, std::less<>> columns;
    /// Rules whose own question was answered with no.
    std::set<std::string, std::less<>> unfit;
};

/// The newest rules whose needs are met, or a sentence that names what is in the way: columns that
/// nobody would fill, or that all rules lack. A schema that has grown past its rules is refused:
/// older rules would book into it and leave out what the bar counts on.
[[nodiscard]] std::variant<const Rules*, std::string> fitting(
    const std::vector<const Rules*>& newest_first, const Schema& schema
);

/// The newest rules whose needs are met: they read the tables, also where no pour can be settled
/// into them. nullptr: there are none.
[[nodiscard]] const Rules* readable(
    const std::vector<const Rules*>& newest_first, const Schema& schema
);

/// The proof of the newest rules whose needs are met, whoever's rules settle: those that somebody
/// brings can't leave it out. nullptr: there is none.
[[nodiscard]] const Text* fitting_proof(
    const std::vector<const Rules*>& newest_first, const Schema& schema
);

}  // namespace tapline::bar
