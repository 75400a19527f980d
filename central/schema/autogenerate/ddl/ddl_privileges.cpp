// Owners, privileges and default privileges.
#include <algorithm>
#include <map>
#include <vector>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "central/schema/catalog/privileges.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

enum class Access { none, granted, grantable };

/// The access of each role to each privilege.
using Acl = std::map<std::string, std::map<std::string, Access>>;

/// Returns what PostgreSQL's acldefault() gives to a kind of object, as the catalog prints it.
std::string standard_privileges(
    const std::string& kind, const std::string& owner, int server_major
) {
    if (kind == "function" || kind == "procedure" || kind == "aggregate") {
        return owner + ": execute; public: execute";
    }
    if (kind == "type" || kind == "domain") {
        return owner + ": usage; public: usage";
    }
    if (kind == "schema") {
        return owner + ": create, usage";
    }
    if (kind == "sequence") {
        return owner + ": select, update, usage";
    }
    if (kind == "server" || kind == "foreign-data wrapper") {
        return owner + ": usage";
    }
    if (kind == "large object") {
        return owner + ": select, update";
    }
    if (kind.ends_with("table") || kind.ends_with("view")) {
        return owner + ": delete, insert, references, select, trigger, truncate, update" +
               (server_major >= 17 ? ", maintain" : "");
    }
    return {};
}

/// Parses "@owner: insert, select; alice: select with grant option". Role names aren't quoted and
/// may contain either separator.
Acl parse_acl(std::string_view text) {
    Acl acl;
    while (text.find(": ") != std::string_view::npos) {
        const std::string_view entry = text.substr(0, text.find("; ", text.find(": ")));
        text.remove_prefix(std::min(entry.size() + 2, text.size()));
        const std::size_t colon = entry.rfind(": ");
        auto& privileges = acl[std::string(entry.substr(0, colon))];
        for (const std::string& privilege : split_list(entry.substr(colon + 2))) {
            const std::size_t option = privilege.find(" with grant option");
            privileges[upper_case(privilege.substr(0, option))] =
                option == std::string::npos ? Access::granted : Access::grantable;
        }
    }
    return acl;
}

struct GrantTarget {
    std::string object;    ///< The text after ON.
    std::string column{};  ///< " (name)" for a column's privileges.
    std::string prefix{};  ///< The text before GRANT or REVOKE.
};

std::string change_acl(Acl before, Acl after, const GrantTarget& target) {
    // One statement covers all privileges of a role that end at the same access.
    using Groups = std::map<std::pair<std::string, Access>, std::vector<std::string>>;
    Groups revoked;
    for (const auto& [role, privileges] : before) {
        for (const auto& [privilege, access] : privileges) {
            if (const Access remaining = after[role][privilege]; remaining < access) {
                revoked[{role, remaining}].push_back(privilege + target.column);
            }
        }
    }
    Groups granted;
    for (const auto& [role, privileges] : after) {
        for (const auto& [privilege, access] : privileges) {
            if (access > before[role][privilege]) {
                granted[{role, access}].push_back(privilege + target.column);
            }
        }
    }
    std::string sql;
    for (const auto& [group, privileges] : revoked) {
        const auto& [role, access] = group;
        sql += statement(
            "{}REVOKE {}{} ON {} FROM {}",
            target.prefix,
            access == Access::granted ? "GRANT OPTION FOR " : "",
            joined(privileges),
            target.object,
            role_sql(role)
        );
    }
    for (const auto& [group, privileges] : granted) {
        const auto& [role, access] = group;
        sql += statement(
            "{}GRANT {} ON {} TO {}{}",
            target.prefix,
            joined(privileges),
            target.object,
            role_sql(role),
            access == Access::grantable ? " WITH GRANT OPTION" : ""
        );
    }
    return sql;
}

GrantTarget grant_target(const Diff& diff) {
    if (diff.kind() == "column") {
        return {"TABLE " + diff.id.sql(), " (" + identifier(diff.id.part()) + ")"};
    }
    if (diff.kind().ends_with("view") || diff.kind() == "foreign table") {
        return {"TABLE " + diff.id.sql()};
    }
    if (diff.kind() == "aggregate") {
        return {fmt::format("FUNCTION {}({})", diff.id.sql(), diff.argument_types())};
    }
    return {(diff.kind() == "server" ? "FOREIGN " : "") + diff.reference()};
}

/// Returns the old and the new owner. A sequence that belongs to a column has its table's owner.
std::pair<std::string, std::string> owners_of(const Diff& diff) {
    const std::string old_owner = diff.old_value("owner", catalog::owner_word);
    const ObjectId& column = diff.schema.at(diff.id).of;
    if (diff.kind() != "sequence" || diff.has("owner") || column.empty()) {
        return {old_owner, diff.value("owner", catalog::owner_word)};
    }
    const std::string owner = Diff(diff.schema, column.whole()).value("owner", catalog::owner_word);
    const bool was_linked =
        diff.schema.is_identity_sequence(diff.id) || (!diff.before.empty() && !diff.had("owner"));
    return {was_linked ? owner : old_owner, owner};
}

}  // namespace

std::string role_sql(const std::string& role) {
    if (role == catalog::owner_word) {
        return "CURRENT_USER";
    }
    return role == "public" ? "PUBLIC" : identifier(role);
}

std::string properties_sql(const Diff& diff) {
    const auto [old_owner, owner] = owners_of(diff);
    const int major = diff.schema.server_major;
    Acl before =
        parse_acl(diff.old_value("privileges", standard_privileges(diff.kind(), old_owner, major)));
    Acl after = parse_acl(diff.value("privileges", standard_privileges(diff.kind(), owner, major)));
    std::string sql = comment_sql(diff, diff.reference());
    if (owner != old_owner) {
        sql += statement("ALTER {} OWNER TO {}", diff.reference(), role_sql(owner));
        // PostgreSQL transfers the old owner's privileges to the new owner.
        for (const auto& [privilege, access] : before[old_owner]) {
            before[owner][privilege] = std::max(before[owner][privilege], access);
        }
        before.erase(old_owner);
    }
    return sql + change_acl(std::move(before), std::move(after), grant_target(diff));
}

std::string default_privileges_sql(const Diff& diff) {
    // The name is "ROLE [in schema SCHEMA] on KINDs".
    const std::string_view name = diff.id.rest();
    const std::size_t on = name.rfind(" on ");
    const std::string kinds(name.substr(on + 4));
    const std::string role(name.substr(0, std::min(on, name.find(" in schema "))));
    std::string_view schema = name.substr(role.size(), on - role.size());
    take_prefix(schema, " in schema ");
    std::string prefix = "ALTER DEFAULT PRIVILEGES ";
    prefix += role == catalog::owner_word ? "" : "FOR ROLE " + identifier(role) + " ";
    prefix += schema.empty() ? "" : "IN SCHEMA " + identifier(schema) + " ";
    // A schema's default privileges add to the global ones, so they start empty.
    const std::string kind = kinds.substr(0, kinds.size() - 1);
    const std::string standard =
        schema.empty() ? standard_privileges(kind, role, diff.schema.server_major) : "";
    return change_acl(
        parse_acl(diff.old_value("privileges", standard)),
        parse_acl(diff.value("privileges", standard)),
        {.object = upper_case(kinds), .prefix = prefix}
    );
}

}  // namespace tapline::draft::ddl
