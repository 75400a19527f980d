// Reads the SQL of a dump's schema, and finds what each statement expects of the server. Pure.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace tapline::backup {

struct DumpStatement {
    std::string sql;
    std::set<std::string> roles{};       ///< all that it names
    std::string owner{};                 ///< the role that the restoring one must be a member of
    std::string extension{};             ///< that it creates or comments on
    std::string tablespace{};            ///< that it selects
    std::set<std::string> collations{};  ///< of pg_catalog, which a dump doesn't create
    std::set<std::string> locales{};     ///< of the operating system
    bool uses_icu = false;
    bool is_subscription = false;
};

/// Takes the output of `pg_restore --schema-only`. A statement that the parser can't read has only
/// its `sql`.
[[nodiscard]] std::vector<DumpStatement> parse_dump_script(std::string_view script);

/// These only observe the server and store nothing in the database. Only a superuser may create
/// them, so a restore by another role leaves them out.
inline constexpr std::string_view monitoring_extensions[] = {
    "pg_buffercache", "pg_stat_statements"};

/// Whether it is a monitoring extension, and no view or privilege of the dump refers to it.
[[nodiscard]] bool can_leave_out(
    const std::vector<DumpStatement>& script, const std::string& extension
);

/// Removes the extensions and their comments from the output of `pg_restore --list`.
[[nodiscard]] std::string list_without(
    std::string_view list, const std::vector<std::string>& extensions
);

}  // namespace tapline::backup
