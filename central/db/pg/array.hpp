// Collects the elements of an array parameter, as in `unnest($1::bigint[], …)`. libpqxx encodes it.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace tapline::pg {

/// Builds one array of any element type; the statement's cast says which ($1::uuid[]).
class ArrayBuilder {
  public:
    void reserve(std::size_t bytes) { values_.reserve(bytes); }

    void null();
    /// Any bytes but zero: quotes, backslashes, commas, braces, "NULL" and "" are themselves.
    /// Throws Error{data, "nul_byte"}. Bytes that aren't UTF-8 are the server's to refuse (22021).
    void text(std::string_view value);

    void text(const std::string& value) { text(std::string_view(value)); }

    void text(const std::optional<std::string>& value);
    void integer(std::int64_t value);
    void integer(const std::optional<std::int64_t>& value);
    void boolean(bool value);
    /// float8, with every digit it takes to read back the same value.
    void real(double value);
    /// bytea of any bytes.
    void bytes(std::string_view value);
    /// Text that we have made or validated, such as a uuid. It isn't checked for zero bytes.
    void plain(std::string_view value);
    /// timestamptz, microseconds since 1970 UTC, from year 1 to 9999; outside aborts.
    void timestamp_us(std::int64_t value);
    void timestamp_us(const std::optional<std::int64_t>& value);

    [[nodiscard]] std::size_t size() const noexcept { return lengths_.size(); }

    [[nodiscard]] bool empty() const noexcept { return lengths_.empty(); }

    /// The literal; nothing may be added after it until clear().
    [[nodiscard]] const std::string& literal();
    /// Empty again; keeps the memory.
    void clear();

  private:
    /// The elements' texts, each followed by a zero byte. One buffer saves an allocation for each.
    std::string values_;
    /// Of each element; npos for NULL.
    std::vector<std::size_t> lengths_;
    std::string literal_;
};

/// A list or set of texts or of whole numbers.
template <typename List>
concept ArrayElements = requires(const List& list) {
    list.begin();
}

&&(std::convertible_to<const typename List::value_type&, const std::string&> ||
   std::same_as<typename List::value_type, std::int64_t>);

/// The array of what `element` gives for each item: a text or a whole number. Throws as
/// ArrayBuilder::text().
template <typename List, typename Projection = std::identity>
[[nodiscard]] std::string array_literal(const List& items, Projection element = {}) {
    ArrayBuilder array;
    for (const auto& item : items) {
        const auto& value = std::invoke(element, item);
        if constexpr (requires { array.integer(value); }) {
            array.integer(value);
        } else {
            array.text(static_cast<const std::string&>(value));
        }
    }
    return array.literal();
}

}  // namespace tapline::pg
