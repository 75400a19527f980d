// Decodes result rows into structs whose members are the statement's columns, in order.
//
//     struct Keg {
//         std::string id;
//         std::optional<std::int64_t> volume_ml;
//     };
//
//     const auto kegs = pg::decode_all<Keg>(session.query("SELECT id, volume_ml FROM kegs"));
//
// A member is a string, a string_view (valid as long as the Result), an integer, a duration, a
// bool, a double, Bytes or an array of bytes (both for bytea), an optional of one of these, or
// another such struct. NULL reads as "" in a string. A wrong number of columns, or a value that
// doesn't fit its member, is Error{bug, "result_type"}.
#pragma once

#include <array>
#include <chrono>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <boost/pfr/core.hpp>

#include "central/db/pg/session.hpp"

namespace tapline::pg {

/// The decoded value of a bytea column.
struct Bytes {
    std::string value;
};

namespace decoding {

[[noreturn]] void throw_wrong_type(const Row& row, int column, std::string_view expected);
void require_columns(const Row& row, int expected);

template <typename T>
inline constexpr bool is_struct = std::is_aggregate_v<T> && !std::is_same_v<T, Bytes>;
template <std::size_t Size>
inline constexpr bool is_struct<std::array<std::uint8_t, Size>> = false;

template <typename T>
constexpr int count_columns() {
    if constexpr (is_struct<T>) {
        const auto sum = []<std::size_t... Index>(std::index_sequence<Index...>) {
            return (count_columns<boost::pfr::tuple_element_t<Index, T>>() + ...);
        };
        return sum(std::make_index_sequence<boost::pfr::tuple_size_v<T>>{});
    } else {
        return 1;
    }
}

template <typename T>
void read_column(const Row& row, int column, T& value) {
    if constexpr (std::is_same_v<T, bool>) {
        value = row.boolean(column);
    } else if constexpr (std::is_integral_v<T>) {
        const std::int64_t number = row.integer(column);
        if (!std::in_range<T>(number)) {
            throw_wrong_type(row, column, "an integer in its member's range");
        }
        value = static_cast<T>(number);
    } else if constexpr (std::is_same_v<T, double>) {
        value = row.real(column);
    } else if constexpr (std::is_same_v<T, Bytes>) {
        value.value = row.bytes(column);
    } else {
        static_assert(std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view>);
        value = row.text(column);
    }
}

template <std::size_t Size>
void read_column(const Row& row, int column, std::array<std::uint8_t, Size>& value) {
    const std::string bytes = row.bytes(column);
    if (bytes.size() != Size) {
        throw_wrong_type(row, column, "a bytea of its member's size");
    }
    std::memcpy(value.data(), bytes.data(), Size);
}

template <typename Period>
void read_column(const Row& row, int column, std::chrono::duration<std::int64_t, Period>& value) {
    value = std::chrono::duration<std::int64_t, Period>(row.integer(column));
}

template <typename T>
void read_column(const Row& row, int column, std::optional<T>& value) {
    if (row.is_null(column)) {
        value.reset();
    } else {
        read_column(row, column, value.emplace());
    }
}

template <typename T>
void read_next(const Row& row, int& column, T& value) {
    if constexpr (is_struct<T>) {
        boost::pfr::for_each_field(value, [&](auto& member) { read_next(row, column, member); });
    } else {
        read_column(row, column++, value);
    }
}

}  // namespace decoding

template <typename T>
inline constexpr int column_count = decoding::count_columns<T>();

/// Decodes the whole row into these targets, for a struct that has other members too.
template <typename... Targets>
void decode_into(const Row& row, Targets&... targets) {
    decoding::require_columns(row, (column_count<Targets> + ...));
    int column = 0;
    (decoding::read_next(row, column, targets), ...);
}

template <typename T>
[[nodiscard]] T decode(const Row& row) {
    T value{};
    decode_into(row, value);
    return value;
}

template <typename T>
[[nodiscard]] std::vector<T> decode_all(const Result& result) {
    std::vector<T> values;
    values.reserve(static_cast<std::size_t>(result.rows()));
    for (const Row row : result) {
        values.push_back(decode<T>(row));
    }
    return values;
}

}  // namespace tapline::pg
