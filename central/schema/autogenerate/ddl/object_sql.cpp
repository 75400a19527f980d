#include "central/schema/autogenerate/ddl/object_sql.hpp"

#include <algorithm>
#include <string_view>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

struct KindWriter {
    std::string_view kind;
    std::string (*create)(const ddl::Diff&);  ///< Null for the kinds that create_sql() writes.
    ddl::Alteration (*alter)(const ddl::Diff&);
};

ddl::Alteration alter_properties_only(const ddl::Diff& diff) {
    return diff.changed_except({}) ? std::nullopt : ddl::Alteration("");
}

// The catalog knows other kinds, such as operator classes and user mappings, only by name.
constexpr KindWriter kind_writers[] = {
    {"aggregate", ddl::create_aggregate, alter_properties_only},
    {"cast", ddl::create_cast, alter_properties_only},
    {"collation", ddl::create_collation, alter_properties_only},
    {"column", nullptr, ddl::alter_column},
    {"constraint", ddl::create_constraint, ddl::alter_constraint},
    {"domain", ddl::create_domain, ddl::alter_domain},
    {"event trigger", ddl::create_event_trigger, ddl::alter_trigger},
    {"extension", nullptr, ddl::alter_extension},
    {"foreign table", nullptr, ddl::alter_table},
    {"foreign-data wrapper", ddl::create_wrapper, ddl::alter_wrapper},
    {"function", ddl::create_routine, ddl::alter_routine},
    {"index", ddl::create_index, ddl::alter_index},
    {"materialized view", ddl::create_view, ddl::alter_view},
    {"operator", ddl::create_operator, alter_properties_only},
    {"policy", ddl::create_policy, ddl::alter_policy},
    {"procedure", ddl::create_routine, ddl::alter_routine},
    {"publication", ddl::create_publication, ddl::alter_publication},
    {"rule", ddl::create_trigger, ddl::alter_trigger},
    {"schema", ddl::create_schema, alter_properties_only},
    {"sequence", ddl::create_sequence, ddl::alter_sequence},
    {"server", ddl::create_server, ddl::alter_server},
    {"statistics", ddl::create_statistics, ddl::alter_statistics},
    {"table", nullptr, ddl::alter_table},
    {"trigger", ddl::create_trigger, ddl::alter_trigger},
    {"type", ddl::create_type, ddl::alter_type},
    {"view", ddl::create_view, ddl::alter_view},
};

constexpr std::string_view default_privileges_kind = "default privileges of";

const KindWriter* find_kind_writer(const ddl::Diff& diff) {
    const auto* writer = std::ranges::find(kind_writers, diff.kind(), &KindWriter::kind);
    return writer == std::end(kind_writers) ? nullptr : writer;
}

std::string finalize_sql(const std::string& sql) {
    return ddl::preserve_expressions(trimmed(sql, "\n"));
}

std::string create_statements(const ddl::Diff& diff, const ObjectIds& inlined) {
    if (diff.kind() == "table" || diff.kind() == "foreign table") {
        return ddl::create_table(diff, inlined);
    }
    if (diff.kind() == "column") {
        const std::string definition = ddl::column_definition(diff, inlined.contains(diff.id));
        return ddl::statement("ALTER TABLE {} ADD COLUMN {}", diff.id.sql(), definition) +
               ddl::complete_column(diff);
    }
    if (diff.kind() == "extension") {
        return ddl::create_extension(diff);  // An extension sets its own comment.
    }
    if (diff.kind() == default_privileges_kind) {
        return ddl::default_privileges_sql(diff);
    }
    const KindWriter* writer = find_kind_writer(diff);
    const std::string sql = writer == nullptr ? "" : writer->create(diff);
    return sql.empty() ? "" : sql + ddl::properties_sql(diff);
}

}  // namespace

std::string create_sql(const Schema& schema, const ObjectId& object, const ObjectIds& inlined) {
    return finalize_sql(create_statements({schema, object}, inlined));
}

std::optional<std::string> alter_sql(
    const Schema& schema, const ObjectId& object, const catalog::Attributes& before
) {
    if (before == schema.at(object).attributes) {
        return "";
    }
    const ddl::Diff diff(schema, object, before);
    if (diff.kind() == default_privileges_kind) {
        return finalize_sql(ddl::default_privileges_sql(diff));
    }
    const KindWriter* writer = find_kind_writer(diff);
    const ddl::Alteration sql = writer == nullptr ? std::nullopt : writer->alter(diff);
    if (!sql) {
        return std::nullopt;
    }
    return finalize_sql(*sql + ddl::properties_sql(diff));
}

std::string drop_sql(const Schema& schema, const ObjectId& object) {
    ddl::Diff diff(schema, object);
    if (diff.kind() == "column" || diff.kind() == "constraint") {
        return fmt::format(
            "ALTER TABLE {} DROP {} {};",
            diff.id.sql(),
            upper_case(diff.kind()),
            identifier(diff.id.part())
        );
    }
    if (schema.is_identity_sequence(object)) {
        return fmt::format("ALTER {} DROP IDENTITY;", ddl::column_target(schema.at(object).of));
    }
    if (diff.kind() == default_privileges_kind) {
        diff.before.swap(diff.after);
        return finalize_sql(ddl::default_privileges_sql(diff));
    }
    return find_kind_writer(diff) == nullptr ? "" : "DROP " + diff.reference() + ";";
}

std::string data_loss(
    const Schema& schema, const ObjectId& object, const catalog::Attributes& before
) {
    const ddl::Diff diff(schema, object, before);
    if (diff.kind() == "column") {
        return ddl::column_data_loss(diff);
    }
    if (diff.kind() == "domain") {
        return ddl::conversion_loss(diff);
    }
    if (diff.kind() == "type") {
        return ddl::type_data_loss(diff);
    }
    if (diff.kind() == "extension" && !ddl::alter_extension(diff)) {
        return "installing an older version deletes the rows in the extension's own tables";
    }
    return {};
}

std::string converted_value(
    const Schema& schema,
    const std::string& value,
    const std::string& from_type,
    const std::string& to_type
) {
    return ddl::convert(schema, value, from_type, to_type);
}

std::string advance_sequence_sql(const Schema& schema, const ObjectId& sequence) {
    return finalize_sql(ddl::advance_sequence({schema, sequence}));
}

std::optional<catalog::Attributes> key_index(const Schema& schema, const ObjectId& constraint) {
    return ddl::index_for_key({schema, constraint});
}

std::string key_using_index_sql(const Schema& schema, const ObjectId& constraint) {
    const ddl::Diff diff(schema, constraint);
    return finalize_sql(ddl::create_key_using_index(diff) + ddl::properties_sql(diff));
}

}  // namespace tapline::draft
