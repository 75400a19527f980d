// Judges whether a new object may be a removed one under another name. Pure.
#pragma once

#include <string>
#include <vector>

namespace tapline::draft {

enum class NameLikeness {
    unrelated,
    related,     ///< They share a word, as opposites do too: "min_ml" and "max_ml".
    equivalent,  ///< They differ in case, by a plural, or by a word without meaning of its own.
};

/// `container` is the table of two columns, whose name may be a prefix of theirs.
[[nodiscard]] NameLikeness compare_names(
    const std::string& left, const std::string& right, const std::string& container = {}
);

/// Whether both are equal, or both are numbers, texts, times or JSON.
[[nodiscard]] bool are_similar_types(const std::string& left, const std::string& right);

/// How many of the items of both lists are in the other list too.
[[nodiscard]] int shared_percent(
    const std::vector<std::string>& left, const std::vector<std::string>& right
);

}  // namespace tapline::draft
