// Which of tapline's tables a database has, and what this role may do with them.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::level {

enum class Access {
    absent,  ///< a revision is missing
    denied,  ///< `grants` hasn't been run for this role since that revision
    usable,
};

enum class Right { select, insert, update, remove, select_a_column, insert_a_column };

/// It is read with one statement that any role may run, and holds until the next revision or grant.
class Capabilities {
  public:
    /// Reads all of tapline's tables and views, or only those named. Throws what `session` throws.
    explicit Capabilities(pg::Session& session, const std::vector<std::string>& tables = {});

    /// Reads what charge_records() and rollouts() need, which is cheap enough for each hello.
    [[nodiscard]] static Capabilities of_settling(pg::Session& session);

    /// `table` is the name without its schema.
    [[nodiscard]] Access access(std::string_view table, Right right = Right::select) const;

    [[nodiscard]] bool may(std::string_view table, Right right = Right::select) const {
        return access(table, right) == Access::usable;
    }

    /// The tables of t0011 to t0014: evidence, gaps, corrections and periods.
    [[nodiscard]] Access charge_records() const;
    /// Those, and the tables of t0015 to t0017: bars, rollouts and added values.
    [[nodiscard]] Access rollouts() const;

  private:
    std::map<std::string, std::vector<Right>, std::less<>> rights_;
};

/// These two ask about one table.
[[nodiscard]] Access access(
    pg::Session& session, std::string_view table, Right right = Right::select
);
[[nodiscard]] bool may(pg::Session& session, std::string_view table, Right right = Right::select);

}  // namespace tapline::level
