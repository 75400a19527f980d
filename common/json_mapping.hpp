// Maps plain structs to and from JSON. In version 3.11, nlohmann's own macros support neither
// ordered_json nor std::optional.
#pragma once

#include <optional>

#include <nlohmann/json.hpp>

namespace tapline {

template <typename T>
concept NotJson = !nlohmann::detail::is_basic_json<T>::value;

}  // namespace tapline

/// Maps nullopt to null. An optional JSON value is excluded, because it could hold null itself.
template <tapline::NotJson T>
struct nlohmann::adl_serializer<std::optional<T>> {
    template <typename Json>
    static void to_json(Json& json, const std::optional<T>& value) {
        json = value ? Json(*value) : Json(nullptr);
    }

    template <typename Json>
    static void from_json(const Json& json, std::optional<T>& value) {
        value = json.is_null() ? std::nullopt : std::optional<T>(json.template get<T>());
    }
};

// Use these macros in the namespace of the struct. An ordered_json gets the members in the order
// in which they are listed. Reading ignores unknown members and throws nlohmann's exceptions.
// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are names of types and members.

/// Defines to_json().
#define TAPLINE_TO_JSON(Type, ...)                                               \
    template <typename BasicJson>                                                \
    void to_json(BasicJson& nlohmann_json_j, const Type& nlohmann_json_t) {      \
        NLOHMANN_JSON_EXPAND(NLOHMANN_JSON_PASTE(NLOHMANN_JSON_TO, __VA_ARGS__)) \
    }

/// Defines to_json() and a from_json() that requires every member.
#define TAPLINE_JSON(Type, ...)                                                    \
    TAPLINE_TO_JSON(Type, __VA_ARGS__)                                             \
    template <typename BasicJson>                                                  \
    void from_json(const BasicJson& nlohmann_json_j, Type& nlohmann_json_t) {      \
        NLOHMANN_JSON_EXPAND(NLOHMANN_JSON_PASTE(NLOHMANN_JSON_FROM, __VA_ARGS__)) \
    }

/// Defines to_json() and a from_json() that gives missing members their default values.
#define TAPLINE_JSON_WITH_DEFAULTS(Type, ...)                                                   \
    TAPLINE_TO_JSON(Type, __VA_ARGS__)                                                          \
    template <typename BasicJson>                                                               \
    void from_json(const BasicJson& nlohmann_json_j, Type& nlohmann_json_t) {                   \
        const Type nlohmann_json_default_obj{};                                                 \
        NLOHMANN_JSON_EXPAND(NLOHMANN_JSON_PASTE(NLOHMANN_JSON_FROM_WITH_DEFAULT, __VA_ARGS__)) \
    }

// NOLINTEND(bugprone-macro-parentheses)
