// How a value is converted to another type, and whether it survives.
#include <algorithm>
#include <cstdlib>
#include <limits>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

struct DataType {
    std::string name;      ///< Without the modifier, such as "numeric".
    std::string modifier;  ///< Such as "10,2".
    bool is_array = false;

    [[nodiscard]] bool is(std::initializer_list<std::string_view> names) const {
        return std::ranges::contains(names, name);
    }

    [[nodiscard]] bool is_string() const {
        return is({"text", "character varying", "character", "bpchar"});
    }

    [[nodiscard]] bool is_integer() const { return is({"smallint", "integer", "bigint"}); }

    [[nodiscard]] bool is_number() const {
        return is_integer() || is({"numeric", "real", "double precision"});
    }

    [[nodiscard]] bool is_timestamp() const { return name.starts_with("timestamp with"); }

    [[nodiscard]] bool is_time() const { return name.starts_with("time with"); }

    [[nodiscard]] bool is_interval() const {
        return name == "interval" || name.starts_with("interval ");
    }

    [[nodiscard]] bool is_bits() const { return is({"bit", "bit varying"}); }
};

/// Parses the output of format_type(). A domain is replaced by its base type.
DataType parse_data_type(const Schema& schema, std::string text) {
    constexpr int max_domain_depth = 100;
    DataType type;
    for (int depth = 0; depth < max_domain_depth && !text.empty(); ++depth) {
        if (text.ends_with("[]")) {
            type.is_array = true;
            text.resize(text.size() - 2);
        }
        type.name = text;
        // Users' types always have a schema, unlike built-in ones.
        const bool is_built_in = text.find('.') == std::string::npos;
        text = is_built_in ? "" : schema.value(ObjectId("domain " + type.name).whole(), "type");
    }
    const std::size_t open = type.name.rfind('(');
    if (open != std::string::npos && !type.name.ends_with('"')) {
        const std::size_t length = type.name.rfind(')') - open;
        type.modifier = type.name.substr(open + 1, length - 1);
        type.name.erase(open, length + 1);
    }
    return type;
}

bool has_assignment_cast(const DataType& from, const DataType& to) {
    if (from.is_array != to.is_array) {
        return to.is_string() && !to.is_array;
    }
    const auto both = [&](std::initializer_list<std::string_view> names) {
        return from.is(names) && to.is(names);
    };
    const auto has_date = [](const DataType& type) {
        return type.is_timestamp() || type.name == "date";
    };
    const auto is_duration = [](const DataType& type) {
        return type.is_interval() || type.name == "time without time zone";
    };
    return from.name == to.name || to.is_string() || (from.is_number() && to.is_number()) ||
           (has_date(from) && has_date(to)) || (is_duration(from) && is_duration(to)) ||
           (from.is_time() && to.is_time()) || (from.is_bits() && to.is_bits()) ||
           both({"json", "jsonb"}) || both({"inet", "cidr"});
}

/// An explicit cast to a type with a length would truncate, so the assignment checks the length.
std::string unlimited_type(const DataType& type) {
    std::string name = type.name;
    if (type.is_string()) {
        name = "text";
    } else if (type.is_bits()) {
        name = "bit varying";
    }
    return type.is_array ? name + "[]" : name;
}

/// The number of decimal places that an exact number or a time keeps.
long decimal_places(const DataType& type) {
    if (type.is_integer()) {
        return 0;
    }
    if (type.modifier.empty()) {
        return type.name == "numeric" ? std::numeric_limits<long>::max() : 6;
    }
    return std::strtol(split_at(type.modifier, ',').back().c_str(), nullptr, 10);
}

bool can_round(const DataType& from, const DataType& to) {
    if (to.name == "double precision") {
        return from.is({"bigint", "numeric"});
    }
    if (to.name == "real") {
        return !from.is({"smallint", "real"});
    }
    return from.is({"real", "double precision"}) || decimal_places(to) < decimal_places(from);
}

/// Returns "" if the conversion either keeps each value or fails.
std::string conversion_effect(const Schema& schema, const DataType& from, const DataType& to) {
    if (to.is({"text", "character varying"}) && has_assignment_cast(from, to)) {
        return {};
    }
    if (from.is_array != to.is_array) {
        return "has no standard conversion: check the USING expression";
    }
    const bool has_seconds = to.is_timestamp() || to.is_time() || to.is_interval();
    if ((from.is_number() && to.is_number()) || (from.name == to.name && has_seconds)) {
        return can_round(from, to) ? "can round values" : "";
    }
    if (from.name == to.name || (from.is_bits() && to.is_bits()) ||
        (from.name == "date" && to.name == "timestamp without time zone") ||
        schema.value(ObjectId("type " + to.name).whole(), "kind") == "enum") {
        return {};
    }
    if (to.is_timestamp() && has_assignment_cast(from, to)) {
        return "converts values in the database's time zone: check that they are meant in that "
               "zone";
    }
    return has_assignment_cast(from, to) ? "can alter values"
                                         : "can alter or reject values: check the USING expression";
}

}  // namespace

std::string convert(
    const Schema& schema,
    const std::string& value,
    const std::string& from_type,
    const std::string& to_type
) {
    const DataType from = parse_data_type(schema, from_type);
    const DataType to = parse_data_type(schema, to_type);
    if (has_assignment_cast(from, to)) {
        return value;
    }
    if (!from.is_array && !to.is_array) {
        if (from.name == "boolean" && to.is_number()) {
            return value + "::integer";
        }
        if (from.is_number() && to.name == "boolean") {
            return value + " <> 0";
        }
        if ((from.name == "money" && to.is_number()) || (from.is_number() && to.name == "money")) {
            return value + "::numeric";
        }
    }
    const bool is_text = from.is_string() && !from.is_array;
    return value + (is_text ? "::" : "::text::") + unlimited_type(to);
}

std::string conversion_loss(const Diff& diff) {
    if (!diff.changed("type")) {
        return {};
    }
    const std::string from = diff.old_value("type");
    const std::string to = diff.value("type");
    const std::string effect = conversion_effect(
        diff.schema, parse_data_type(diff.schema, from), parse_data_type(diff.schema, to)
    );
    return effect.empty() ? ""
                          : fmt::format("changing the type from {} to {} {}", from, to, effect);
}

}  // namespace tapline::draft::ddl
