// The layout of a pour in a record of table `pours`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/pour.hpp"

namespace tapline::salvage {

/// By the newest revision that this program knows: revisions only append columns, so a record of an
/// older one is a shorter record of this, but for what somebody added in between.
struct PourLayout {
    struct Place {
        std::string name;
        /// SQLite writes a real without a fraction as an integer into such a column.
        bool real = false;
    };

    /// Of a later release of the tap's program, or a technician: behind ours in each record.
    struct Added {
        std::string name;
        std::string definition;  ///< as ALTER TABLE ADD COLUMN takes it
        Value usual;             ///< of a pour from before the column
    };

    std::vector<Place> columns;
    std::size_t fewest = 0;  ///< of a record of the first revision
    bool has_seq = true;     ///< false if the tap has rebuilt the table with another key
    std::vector<Added> added;
    /// What each value of a record is: a place in `columns`, behind these one in `added`, or
    /// `computed`. A revision's columns may stand behind somebody's. Empty: in that very order.
    std::vector<std::size_t> order;
    static constexpr std::size_t computed = SIZE_MAX;
    std::size_t unknown =
        0;  ///< values that may stand behind these, where nothing tells their names
};

[[nodiscard]] PourLayout pour_layout();

/// create: the file's own CREATE TABLE of pours; empty: it is lost.
[[nodiscard]] PourLayout with_added_columns(PourLayout layout, const std::string& create);

struct FoundPour {
    RawPour pour;
    std::string status;  ///< empty unless it is text
    std::int64_t attempts = 0;
    std::vector<Value> more;  ///< of the added columns, in their order; may be fewer
};

/// nullopt when these can't be the values of a pour's record. Pure.
[[nodiscard]] std::optional<FoundPour> to_pour(
    const PourLayout& layout, Seq seq, std::vector<Value> values
);

}  // namespace tapline::salvage
