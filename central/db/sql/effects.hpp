// Follows a statement into the functions, views, triggers and defaults that it uses. Foreign key
// actions, rules and user-defined operators aren't followed.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/sql/analyze.hpp"

namespace tapline::sql {

/// A statement that goes through more levels of functions and views may write anything.
inline constexpr int max_call_depth = 32;

/// Reads each definition from the catalog once. All overloads of a name count, and so do all
/// schemas if the name has none. The session must outlive the resolver.
class EffectResolver {
  public:
    explicit EffectResolver(pg::Session& session) : session_(session) {}

    /// Notes the function, view, trigger, default, extension or table name that a statement will
    /// create, so that later statements are followed into it.
    void define(const std::string& statement);

    /// Returns `info` with all indirect effects. A call of an unknown function and a write to a
    /// view may write anything.
    [[nodiscard]] StatementInfo resolve(StatementInfo info);

  private:
    void add_function(const Name& name, StatementInfo& info);
    void add_view(const Name& name, StatementInfo& info);
    void add_write(const Write& write, StatementInfo& info);
    /// These return nullopt if the database has no such object.
    const std::optional<StatementInfo>& stored_function(const Name& name);
    const std::optional<StatementInfo>& stored_view(const Name& name);

    pg::Session& session_;
    std::vector<FunctionInfo> planned_;
    std::multimap<Name, StatementInfo> planned_views_;
    std::multimap<Name, Name> planned_write_calls_;  ///< table -> function of a trigger or default
    std::multimap<Name, Name> former_names_;
    std::map<Name, std::optional<StatementInfo>> functions_;
    std::map<Name, std::optional<StatementInfo>> views_;
};

}  // namespace tapline::sql
