// Gives renamed tables and columns their former names for the length of one transaction, so that a
// restore can compare and carry their rows like any others.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/rollback/change_effects.hpp"

namespace tapline::change {

class FormerNames {
  public:
    FormerNames() = default;

    /// Leaves out what hasn't been renamed yet, and what the change has also rewritten: a column
    /// that was renamed to `cents` and multiplied isn't the old one.
    FormerNames(pg::Session& failed, pg::Session& copy, const ChangeEffects& effects);

    /// The tables that apply() needs an ACCESS EXCLUSIVE lock on.
    [[nodiscard]] const std::vector<std::string>& tables() const noexcept { return tables_; }

    /// Call it in a transaction that is never committed.
    void apply(pg::Session& failed, pg::Session& copy) const;

  private:
    /// Every member is SQL.
    struct Column {
        std::string table;
        std::string former;
        std::string present;
    };

    std::vector<std::string> tables_;
    std::vector<std::string> table_statements_;
    std::vector<Column> columns_;
};

}  // namespace tapline::change
