// Triggers, event triggers, rules and policies.
#include <algorithm>
#include <vector>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

std::string firing_mode(const Diff& trigger) {
    if (!trigger.changed("enabled")) {
        return {};
    }
    const catalog::Attributes actions{
        {"", "ENABLE"},
        {"no", "DISABLE"},
        {"always", "ENABLE ALWAYS"},
        {"replica only", "ENABLE REPLICA"},
    };
    const std::string action = catalog::value_of(actions, trigger.value("enabled"));
    if (trigger.kind() == "event trigger") {
        return statement("ALTER {} {}", trigger.reference(), action);
    }
    return statement(
        "ALTER TABLE {} {} {} {}",
        trigger.id.sql(),
        action,
        upper_case(trigger.kind()),
        identifier(trigger.id.part())
    );
}

/// The catalog doesn't quote these names, so quotes and brackets in them have no meaning.
std::string policy_roles(std::string_view names) {
    std::vector<std::string> roles;
    while (!names.empty()) {
        const std::string name(names.substr(0, names.find(", ")));
        roles.push_back(role_sql(name));
        names.remove_prefix(std::min(name.size() + 2, names.size()));
    }
    return joined(roles);
}

std::string policy_clauses(const Diff& policy) {
    std::string sql = policy.changed("roles") ? " TO " + policy_roles(policy.value("roles")) : "";
    sql += policy.changed("using") ? " USING (" + policy.value("using") + ")" : "";
    sql += policy.changed("with check") ? " WITH CHECK (" + policy.value("with check") + ")" : "";
    return sql;
}

}  // namespace

std::string create_trigger(const Diff& trigger) {
    return statement("{}", trimmed(trigger.value("definition"), ";\n")) + firing_mode(trigger);
}

std::string create_event_trigger(const Diff& trigger) {
    std::vector<std::string> tags = split_list(trigger.value("tags"));
    std::ranges::transform(tags, tags.begin(), literal);
    const std::string create = statement(
        "CREATE {} ON {}{} EXECUTE FUNCTION {}",
        trigger.reference(),
        trigger.value("event"),
        tags.empty() ? "" : " WHEN TAG IN (" + joined(tags) + ")",
        trigger.value("function")
    );
    return create + firing_mode(trigger);
}

Alteration alter_trigger(const Diff& trigger) {
    return trigger.changed_except({"enabled"}) ? std::nullopt : Alteration(firing_mode(trigger));
}

std::string create_policy(const Diff& policy) {
    return statement(
        "CREATE {}{} FOR {}{}",
        policy.reference(),
        policy.has("restrictive") ? " AS RESTRICTIVE" : "",
        upper_case(policy.value("command")),
        policy_clauses(policy)
    );
}

Alteration alter_policy(const Diff& policy) {
    const auto removed = [&](const char* name) { return policy.had(name) && !policy.has(name); };
    if (policy.changed("command") || policy.changed("restrictive") || removed("using") ||
        removed("with check")) {
        return std::nullopt;
    }
    const std::string clauses = policy_clauses(policy);
    return clauses.empty() ? "" : statement("ALTER {}{}", policy.reference(), clauses);
}

}  // namespace tapline::draft::ddl
