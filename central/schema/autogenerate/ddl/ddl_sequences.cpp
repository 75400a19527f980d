// Sequences and identities.
#include <cstdint>
#include <cstdlib>
#include <limits>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

std::int64_t to_integer(const std::string& text) {
    return std::strtoll(text.c_str(), nullptr, 10);
}

bool is_descending(const Diff& sequence) {
    return sequence.value("increment").starts_with('-');
}

/// The options that CREATE SEQUENCE would choose for this type and direction.
catalog::Attributes default_sequence_options(const Diff& sequence) {
    std::int64_t highest = std::numeric_limits<std::int64_t>::max();
    if (sequence.value("type") == "smallint") {
        highest = std::numeric_limits<std::int16_t>::max();
    } else if (sequence.value("type") == "integer") {
        highest = std::numeric_limits<std::int32_t>::max();
    }
    const bool descending = is_descending(sequence);
    return {
        {"type", "bigint"},
        {"increment", "1"},
        {"start", sequence.value(descending ? "maximum" : "minimum")},
        {"minimum", std::to_string(descending ? -highest - 1 : 1)},
        {"maximum", std::to_string(descending ? -1 : highest)},
    };
}

std::string sequence_options(const Diff& sequence) {
    constexpr std::pair<const char*, const char*> options[] = {
        {"type", " AS "},
        {"start", " START WITH "},
        {"increment", " INCREMENT BY "},
        {"minimum", " MINVALUE "},
        {"maximum", " MAXVALUE "},
    };
    std::string sql;
    for (const auto& [name, keywords] : options) {
        sql += sequence.changed(name) ? sequence.clause(keywords, name) : "";
    }
    if (sequence.changed("cache")) {
        sql += " CACHE " + sequence.value("cache", "1");
    }
    if (sequence.changed("cycle")) {
        sql += sequence.has("cycle") ? " CYCLE" : " NO CYCLE";
    }
    return sql;
}

Diff from_default_options(const Diff& sequence) {
    return {sequence.schema, sequence.id, default_sequence_options(sequence)};
}

/// PostgreSQL refuses bounds that exclude the current value. Restarting is safe if the sequence is
/// unused or hasn't reached the new range. Otherwise it would repeat values, so the ALTER fails.
std::string restart_if_out_of_range(const Diff& sequence, const std::string& options) {
    const std::int64_t minimum = to_integer(sequence.value("minimum"));
    const std::int64_t maximum = to_integer(sequence.value("maximum"));
    const bool descending = is_descending(sequence);
    const auto was_in_range = [&](const char* name) {
        const std::int64_t value = to_integer(sequence.old_value(name));
        return value >= minimum && value <= maximum;
    };
    if (was_in_range("start") && was_in_range(descending ? "maximum" : "minimum")) {
        return {};
    }
    const std::string below = fmt::format("last_value < {}", minimum);
    const std::string above = fmt::format("last_value > {}", maximum);
    const std::string body = fmt::format(
        R"sql(
BEGIN
    IF (SELECT {1} OR ({2} AND NOT is_called) FROM {0}) THEN
        ALTER SEQUENCE {0}{3} RESTART;
    END IF;
END
)sql",
        sequence.id.sql(),
        descending ? above : below,
        descending ? below : above,
        options
    );
    return statement("DO {}", body_literal(body));
}

Diff owning_column(const Diff& sequence) {
    return {sequence.schema, sequence.schema.at(sequence.id).of};
}

}  // namespace

std::string identity_clause(const Diff& sequence) {
    const Diff column = owning_column(sequence);
    std::string options;
    if (sequence.id.name() != fmt::format("{}_{}_seq", column.id.name(), column.id.part())) {
        options = " SEQUENCE NAME " + sequence.id.sql();
    }
    options += sequence_options(from_default_options(sequence).with_applied({"type"}));
    return fmt::format(
        "GENERATED {} AS IDENTITY{}",
        upper_case(column.value("identity")),
        options.empty() ? "" : " (" + options.substr(1) + ")"
    );
}

std::string advance_sequence(const Diff& sequence) {
    const Diff column = owning_column(sequence);
    const std::string type = column.value("type");
    if (type != "smallint" && type != "integer" && type != "bigint") {
        return {};
    }
    const bool descending = is_descending(sequence);
    return statement(
        "SELECT setval({0}, {1}({2})) FROM {3}\n    WHERE {2} BETWEEN {4} AND {5}",
        literal(sequence.id.sql()),
        descending ? "min" : "max",
        identifier(column.id.part()),
        column.id.sql(),
        sequence.value(descending ? "minimum" : "start"),
        sequence.value(descending ? "start" : "maximum")
    );
}

std::string create_sequence(const Diff& sequence) {
    if (sequence.schema.is_identity_sequence(sequence.id)) {
        const std::string target = column_target(owning_column(sequence).id);
        return statement("ALTER {} ADD {}", target, identity_clause(sequence)) +
               advance_sequence(sequence);
    }
    return statement(
        "CREATE {}{}{}",
        sequence.has("persistence") ? "UNLOGGED " : "",
        sequence.reference(),
        sequence_options(from_default_options(sequence))
    );
}

Alteration alter_sequence(const Diff& sequence) {
    Diff restated = sequence;
    if (sequence.changed("type")) {
        // AS moves the bounds that were at the old type's limits, unless they are given too.
        restated.before.erase("minimum");
        restated.before.erase("maximum");
    }
    std::string sql = alter_storage(sequence, sequence.reference());
    if (const std::string options = sequence_options(restated); !options.empty()) {
        sql += restart_if_out_of_range(sequence, options);
        sql += statement("ALTER {}{}", sequence.reference(), options);
    }
    return sql;
}

}  // namespace tapline::draft::ddl
