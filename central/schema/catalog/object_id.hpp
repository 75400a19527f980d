// The name of a schema object, such as "table store.keg column x". Pure.
#pragma once

#include <compare>
#include <concepts>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include <fmt/format.h>

namespace tapline::catalog {

/// Parses the text that snapshots and `check --json` hold, once; copies share the result. Ids
/// compare by their text, also with plain strings, so a lookup by text parses nothing.
class ObjectId {
  public:
    ObjectId();
    explicit ObjectId(std::string text);

    // NOLINTNEXTLINE(google-explicit-constructor): a literal is the id as people write it.
    ObjectId(const char* literal) : ObjectId(std::string(literal)) {}

    [[nodiscard]] const std::string& text() const { return parts_->text; }

    // NOLINTNEXTLINE(google-explicit-constructor): messages and JSON take the text.
    operator const std::string&() const { return text(); }

    [[nodiscard]] bool empty() const { return text().empty(); }

    /// Such as "materialized view"; the first word if the kind is unknown. A trigger, rule or
    /// policy is a part of a relation whose kind its id doesn't give, so this is empty for them.
    [[nodiscard]] const std::string& kind() const { return parts_->kind; }

    /// `public` where the text leaves it out; empty for a kind that lives in no schema.
    [[nodiscard]] const std::string& schema() const { return parts_->schema; }

    /// Not quoted. For a part, it is the name of its relation.
    [[nodiscard]] const std::string& name() const { return parts_->name; }

    /// "column", "constraint", "trigger", "rule", "policy", or empty for a whole object.
    [[nodiscard]] const std::string& part_kind() const { return parts_->part_kind; }

    [[nodiscard]] const std::string& part() const { return parts_->part; }

    /// Of a routine: "integer, text".
    [[nodiscard]] const std::string& arguments() const { return parts_->arguments; }

    /// The text behind the kind.
    [[nodiscard]] const std::string& rest() const { return parts_->rest; }

    /// The name with its schema, quoted for SQL: public.pours
    [[nodiscard]] std::string sql() const;
    /// The relation that a column or constraint belongs to, or else the object itself.
    [[nodiscard]] ObjectId whole() const;

    bool operator==(const ObjectId& other) const { return text() == other.text(); }

    std::strong_ordering operator<=>(const ObjectId& other) const {
        return text() <=> other.text();
    }

    template <std::convertible_to<std::string_view> Text>
    bool operator==(const Text& other) const {
        return text() == other;
    }

    template <std::convertible_to<std::string_view> Text>
    std::strong_ordering operator<=>(const Text& other) const {
        return std::string_view(text()) <=> std::string_view(other);
    }

  private:
    struct Parts {
        std::string text, kind, schema, name, part_kind, part, arguments, rest;

        void parse();
        void take_qualified(std::string_view& remaining);
    };

    std::shared_ptr<const Parts> parts_;
};

using ObjectIds = std::set<ObjectId, std::less<>>;

}  // namespace tapline::catalog

template <>
struct fmt::formatter<tapline::catalog::ObjectId> : fmt::formatter<std::string_view> {
    auto format(const tapline::catalog::ObjectId& id, fmt::format_context& context) const {
        return fmt::formatter<std::string_view>::format(id.text(), context);
    }
};
