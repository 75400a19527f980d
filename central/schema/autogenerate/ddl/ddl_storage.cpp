// Storage parameters, tablespaces and the options of foreign-data wrappers.
#include <algorithm>
#include <vector>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

struct Option {
    std::string name;
    std::string value;
    bool operator==(const Option&) const = default;
};

using Options = std::vector<Option>;

/// Parses "fillfactor=70, delimiter=,". Values aren't quoted and may contain commas.
Options parse_options(const std::string& text, const std::string& prefix = "") {
    Options options;
    for (const std::string& part : split_at(" " + text, ',')) {
        const std::size_t equals = part.find('=');
        if (equals != std::string::npos && part.rfind(' ', equals) == 0) {
            options.push_back({prefix + part.substr(1, equals - 1), part.substr(equals + 1)});
        } else if (!options.empty()) {
            options.back().value += "," + part;
        }
    }
    return options;
}

bool has_option(const Options& options, const std::string& name) {
    return std::ranges::find(options, name, &Option::name) != options.end();
}

Options with_toast(Options options, const std::string& toast_options) {
    const Options toast = parse_options(toast_options, "toast.");
    options.insert(options.end(), toast.begin(), toast.end());
    return options;
}

/// The catalog sorts the parameters, but dumps show them in the order in which they were set.
Options new_parameters(const Diff& diff) {
    const Options sorted = parse_options(diff.value("options"));
    const Options stored = parse_options(diff.detail("options"));
    return with_toast(
        std::ranges::is_permutation(sorted, stored) ? stored : sorted, diff.value("toast options")
    );
}

/// Quotes values as pg_get_indexdef() does, so that index definitions can be compared.
std::string assignments(const Options& options) {
    std::vector<std::string> parts;
    for (const auto& [name, value] : options) {
        parts.push_back(
            fmt::format("{}={}", name, identifier(value) == value ? value : literal(value))
        );
    }
    return joined(parts);
}

std::string alter_parameters(const Diff& diff, const std::string& target) {
    const Options before =
        with_toast(parse_options(diff.old_value("options")), diff.old_value("toast options"));
    const Options after = new_parameters(diff);
    std::vector<std::string> removed;
    for (const Option& option : before) {
        if (!has_option(after, option.name)) {
            removed.push_back(option.name);
        }
    }
    std::string sql =
        removed.empty() ? "" : statement("ALTER {} RESET ({})", target, joined(removed));
    if (!after.empty()) {
        sql += statement("ALTER {} SET ({})", target, assignments(after));
    }
    return sql;
}

}  // namespace

std::string with_clause(const Diff& diff) {
    const Options parameters = new_parameters(diff);
    return parameters.empty() ? "" : " WITH (" + assignments(parameters) + ")";
}

std::string storage_clauses(const Diff& diff) {
    std::string sql =
        diff.has("access method") ? " USING " + identifier(diff.value("access method")) : "";
    sql += with_clause(diff);
    sql += diff.has("tablespace") ? " TABLESPACE " + identifier(diff.value("tablespace")) : "";
    return sql;
}

std::string alter_storage(const Diff& diff, const std::string& target) {
    std::string sql;
    if (diff.changed("persistence")) {
        sql +=
            statement("ALTER {} SET {}", target, upper_case(diff.value("persistence", "logged")));
    }
    if (diff.changed("access method")) {
        sql += statement(
            "ALTER {} SET ACCESS METHOD {}", target, identifier(diff.value("access method", "heap"))
        );
    }
    if (diff.changed("tablespace")) {
        sql += statement(
            "ALTER {} SET TABLESPACE {}", target, identifier(diff.value("tablespace", "pg_default"))
        );
    }
    if (diff.changed("options") || diff.changed("toast options")) {
        sql += alter_parameters(diff, target);
    }
    return sql;
}

std::string foreign_options(const Diff& diff, const std::string& attribute) {
    const Options before = parse_options(diff.old_value(attribute));
    const Options after = parse_options(diff.value(attribute));
    std::vector<std::string> actions;
    for (const Option& option : before) {
        if (!has_option(after, option.name)) {
            actions.push_back("DROP " + identifier(option.name));
        }
    }
    for (const Option& option : after) {
        if (!std::ranges::contains(before, option)) {
            const char* action = has_option(before, option.name) ? "SET " : "";
            actions.push_back(action + identifier(option.name) + " " + literal(option.value));
        }
    }
    return actions.empty() ? "" : " OPTIONS (" + joined(actions) + ")";
}

}  // namespace tapline::draft::ddl
