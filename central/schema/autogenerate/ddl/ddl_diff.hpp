// One object's attributes before and after a change.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/model/schema.hpp"

namespace tapline::draft::ddl {

/// The catalog leaves out attributes that have their default value. A new object is therefore a
/// diff from no attributes, and the code that alters a setting also sets it after CREATE.
struct Diff {
    Diff(const Schema& target, const ObjectId& key, catalog::Attributes previous = {});

    [[nodiscard]] bool has(const std::string& name) const { return after.contains(name); }

    [[nodiscard]] bool had(const std::string& name) const { return before.contains(name); }

    [[nodiscard]] std::string value(const std::string& name, std::string_view fallback = "") const;
    [[nodiscard]] std::string old_value(const std::string& name, std::string_view fallback = "")
        const;
    /// Returns a fact that isn't compared. Catalogs from snapshots have none.
    [[nodiscard]] std::string detail(const std::string& name, std::string_view fallback = "") const;

    /// Returns the keywords followed by the value, or "" if the attribute is absent.
    [[nodiscard]] std::string clause(const std::string& keywords, const std::string& name) const;

    [[nodiscard]] bool changed(const std::string& name) const;
    /// Whether anything changed except these attributes, the owner, privileges and comment.
    [[nodiscard]] bool changed_except(std::initializer_list<std::string_view> names) const;
    /// Returns a copy in which these attributes already have their new values.
    [[nodiscard]] Diff with_applied(std::initializer_list<const char*> names) const;

    /// Such as "table", "column" or "trigger".
    [[nodiscard]] const std::string& kind() const;
    /// The object as COMMENT ON names it, such as "TRIGGER t ON public.pours".
    [[nodiscard]] std::string reference() const;
    /// The argument types of a routine or operator, with their schemas.
    [[nodiscard]] std::string argument_types() const;

    const Schema& schema;
    ObjectId id;
    catalog::Attributes before;
    catalog::Attributes after;
};

/// Formats one statement and ends it, so that statements can be concatenated.
template <typename... Args>
[[nodiscard]] std::string statement(fmt::format_string<Args...> format, Args&&... args) {
    return fmt::format(format, std::forward<Args>(args)...) + ";\n";
}

/// Writes COMMENT ON if the comment in that attribute changed.
[[nodiscard]] std::string comment_sql(
    const Diff& diff, const std::string& reference, const std::string& attribute = "comment"
);

}  // namespace tapline::draft::ddl
