// Functions, procedures, aggregates, operators and casts.
#include <algorithm>
#include <vector>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "central/schema/catalog/names.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

// These settings are lists of names, and each name needs its own quotes.
constexpr std::string_view list_settings[] = {
    "local_preload_libraries",
    "search_path",
    "session_preload_libraries",
    "shared_preload_libraries",
    "temp_tablespaces",
    "unix_socket_directories",
};

std::string set_clause(const std::string& setting) {
    const std::size_t equals = setting.find('=');
    const std::string name = setting.substr(0, equals);
    const std::string value = setting.substr(equals + 1);
    std::vector<std::string> items;
    if (std::ranges::contains(list_settings, name)) {
        items = split_list(value);
    }
    for (std::string& item : items) {
        std::string_view quoted = item;
        item = literal(catalog::take_identifier(quoted, ""));
    }
    return fmt::format(
        "\n    SET {} TO {}", identifier(name), items.empty() ? literal(value) : joined(items)
    );
}

std::string routine_options(const Diff& routine) {
    std::string sql = "LANGUAGE " + identifier(routine.value("language"));
    if (routine.has("transforms")) {
        sql +=
            " TRANSFORM FOR TYPE " + joined(split_list(routine.value("transforms")), ", FOR TYPE ");
    }
    sql += routine.has("window") ? " WINDOW" : "";
    sql += upper_case(routine.clause(" ", "volatility"));
    sql += routine.has("strict") ? " STRICT" : "";
    sql += routine.has("security") ? " SECURITY DEFINER" : "";
    sql += routine.has("leakproof") ? " LEAKPROOF" : "";
    sql += upper_case(routine.clause(" PARALLEL ", "parallel"));
    sql += routine.clause(" COST ", "cost");
    sql += routine.clause(" ROWS ", "rows");
    sql += routine.clause(" SUPPORT ", "support");
    for (const std::string& setting : split_at(routine.value("settings"), '\n')) {
        sql += setting.empty() ? "" : set_clause(setting);
    }
    return sql;
}

std::string routine_body(const Diff& routine) {
    if (routine.has("sql body")) {
        return routine.value("sql body");
    }
    const std::string library =
        routine.has("library") ? literal(routine.value("library")) + ", " : "";
    return "    AS " + library + body_literal(routine.value("body"));
}

std::string define_routine(const Diff& routine, std::string_view command) {
    return statement(
        "{} {} {}({}){}\n    {}\n{}",
        command,
        upper_case(routine.kind()),
        routine.id.sql(),
        routine.value("arguments"),
        routine.clause("\n    RETURNS ", "returns"),
        routine_options(routine),
        routine_body(routine)
    );
}

/// OR REPLACE can add or change an argument's default, but can't remove it or rename the argument.
bool can_replace_argument(const std::string& before, const std::string& after) {
    const std::string declaration(trimmed(before.substr(0, find_keyword(before, "DEFAULT"))));
    return before == after || after.starts_with(declaration + " DEFAULT ");
}

/// Writes an option whose attribute is an operator's signature, such as "<(integer,integer)".
std::string operator_option(
    const Diff& diff, std::string_view option, const std::string& attribute
) {
    if (!diff.has(attribute)) {
        return {};
    }
    const ObjectId id("operator " + diff.value(attribute));
    const std::string schema =
        id.rest().starts_with(id.name()) ? "pg_catalog" : identifier(id.schema());
    return fmt::format(",\n    {} = OPERATOR({}.{})", option, schema, id.name());
}

constexpr std::pair<const char*, const char*> aggregate_options[] = {
    {"stype", "state type"},
    {"sspace", "state space"},
    {"finalfunc", "final function"},
    {"combinefunc", "combine function"},
    {"serialfunc", "serial function"},
    {"deserialfunc", "deserial function"},
    {"msfunc", "moving state function"},
    {"minvfunc", "moving inverse function"},
    {"mstype", "moving state type"},
    {"mfinalfunc", "moving final function"},
    {"parallel", "parallel"},
};

}  // namespace

std::string create_routine(const Diff& routine) {
    return define_routine(routine, "CREATE");
}

Alteration alter_routine(const Diff& routine) {
    if (!routine.changed_except({})) {
        return "";
    }
    const std::vector<std::string> before = split_list(routine.old_value("arguments"));
    const std::vector<std::string> after = split_list(routine.value("arguments"));
    if (routine.changed("returns") || routine.changed("window") ||
        !std::ranges::equal(before, after, can_replace_argument)) {
        return std::nullopt;
    }
    return define_routine(routine, "CREATE OR REPLACE");
}

std::string create_aggregate(const Diff& aggregate) {
    std::string options = aggregate.clause("sfunc = ", "state function");
    for (const auto& [option, attribute] : aggregate_options) {
        options += aggregate.clause(fmt::format(",\n    {} = ", option), attribute);
    }
    if (aggregate.has("initial state")) {
        options += ",\n    initcond = " + literal(aggregate.value("initial state"));
    }
    if (aggregate.has("moving initial state")) {
        options += ",\n    minitcond = " + literal(aggregate.value("moving initial state"));
    }
    if (aggregate.has("final function")) {
        const catalog::Attributes modes{
            {"r", "read_only"}, {"s", "shareable"}, {"w", "read_write"}};
        options += ",\n    finalfunc_modify = " +
                   catalog::value_of(modes, aggregate.value("final modify"));
    }
    options += aggregate.has("final extra") ? ",\n    finalfunc_extra" : "";
    options += aggregate.value("kind") == "hypothetical set" ? ",\n    hypothetical" : "";
    options += operator_option(aggregate, "sortop", "sort operator");
    return statement("CREATE {} (\n    {}\n)", aggregate.reference(), options);
}

std::string create_operator(const Diff& op) {
    const std::vector<std::string> types = split_list(op.argument_types());
    if (!op.has("returns") || types.size() != 2) {
        return {};  // This is a placeholder that another operator's definition has created.
    }
    std::string options = op.clause("function = ", "function");
    options += types[0] == "NONE" ? "" : ",\n    leftarg = " + types[0];
    options += ",\n    rightarg = " + types[1];
    options += operator_option(op, "commutator", "commutator");
    options += operator_option(op, "negator", "negator");
    options += op.clause(",\n    restrict = ", "restrict");
    options += op.clause(",\n    join = ", "join");
    options += op.has("hashes") ? ",\n    hashes" : "";
    options += op.has("merges") ? ",\n    merges" : "";
    return statement(
        "CREATE OPERATOR {}.{} (\n    {}\n)", identifier(op.id.schema()), op.id.name(), options
    );
}

std::string create_cast(const Diff& cast) {
    std::string method = cast.clause("WITH FUNCTION ", "function");
    if (method.empty()) {
        method = cast.value("method") == "inout" ? "WITH INOUT" : "WITHOUT FUNCTION";
    }
    const std::string context = cast.value("context");
    return statement(
        "CREATE {} {}{}",
        cast.reference(),
        method,
        context == "explicit" ? "" : " AS " + upper_case(context)
    );
}

}  // namespace tapline::draft::ddl
