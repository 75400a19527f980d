// One piece of the SQL that repairs drift (repair.hpp).
#pragma once

#include <string>

#include "central/schema/autogenerate/model/schema.hpp"
#include "central/schema/catalog/compare.hpp"

namespace tapline::draft {

struct Item {
    catalog::ObjectId object;  ///< as in the finding
    std::string up{};          ///< statements, each with its semicolon
    /// Instead of running: what the author has to decide. Empty: it is written out.
    std::string decide{};
    /// For a proposed rename, the object under its new name.
    catalog::ObjectId renamed_to{};

    [[nodiscard]] bool proposed() const noexcept { return !decide.empty(); }
};

}  // namespace tapline::draft
