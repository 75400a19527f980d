// Access to settled pours: a session, and the settling rules that describe the bar's tables.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "common/error.hpp"

namespace tapline::pours {

/// Make one for each command or request, because the bar's schema may change. The session must
/// outlive it.
class Store {
  public:
    /// Reads the rules from the catalog, without the cache of `choose_rules`. Throws Error{refused,
    /// "unknown_schema"}.
    explicit Store(pg::Session& session);
    /// For a caller that has the rules already.
    Store(pg::Session& session, const bar::Rules& rules);

    [[nodiscard]] pg::Session& session() const noexcept { return *session_; }

    [[nodiscard]] const bar::Rules& rules() const noexcept { return *rules_; }

    /// Throws Error{refused, "missing_grants"} if `section` is off for lack of a privilege.
    void require_allowed(std::string_view section) const;
    /// The same, and Error{refused, "rules_lack_section"} if the rules don't have the section.
    /// `purpose` completes "…, which is needed to".
    void require(
        const bar::SqlStatement& statement, std::string_view section, std::string_view purpose
    ) const;

  private:
    pg::Session* session_;
    const bar::Rules* rules_;
};

/// A transaction, or a savepoint if the caller has one open. It rolls back unless committed.
class Scope {
  public:
    explicit Scope(pg::Session& session);

    void commit();

  private:
    std::optional<pg::Transaction> transaction_;
    std::optional<pg::Savepoint> savepoint_;
};

/// Runs a query on what somebody typed. It returns no rows if PostgreSQL can't read a parameter as
/// its type, and the caller's transaction stays usable.
template <typename... Args>
[[nodiscard]] pg::Result query_or_empty(
    pg::Session& session, std::string_view sql, Args&&... args
) {
    const Scope scope(session);
    try {
        return session.query(sql, std::forward<Args>(args)...);
    } catch (const Error& error) {
        if (!error.sqlstate().starts_with("22")) {  // data_exception
            throw;
        }
        return {};
    }
}

/// Returns the SQL type of a column of `relation`, which is a table or a subquery with its alias.
[[nodiscard]] std::string column_type(
    pg::Session& session, std::string_view relation, std::string_view column
);

/// Returns the SQL condition `column = value`, where `column` has the type `type` and `value` is an
/// expression of type text. It can use the column's index, and a malformed key matches nothing.
[[nodiscard]] std::string key_equals(
    std::string_view column, std::string_view type, std::string_view value
);

}  // namespace tapline::pours
