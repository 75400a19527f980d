#include "central/schema/catalog/names.hpp"

#include <algorithm>
#include <array>
#include <unordered_map>

#include <fmt/format.h>

#include "central/db/sql/parse_tree.hpp"
#include "common/strings.hpp"

namespace tapline::catalog {

namespace {

/// Our parser accepts these as names, as PostgreSQL 15 does, but later servers may not.
constexpr std::array<std::string_view, 13> newer_keywords{
    "json",
    "json_array",
    "json_arrayagg",
    "json_exists",
    "json_object",
    "json_objectagg",
    "json_query",
    "json_scalar",
    "json_serialize",
    "json_table",
    "json_value",
    "merge_action",
    "system_user"};

/// Unreserved key words are names everywhere; the grammar itself says which these are.
bool is_free_word(const std::string& word) {
    if (std::ranges::contains(newer_keywords, word)) {
        return false;
    }
    thread_local std::unordered_map<std::string, bool> known;  // schemas repeat their names a lot
    const auto found = known.find(word);
    if (found != known.end()) {
        return found->second;
    }
    const std::string sql = fmt::format(
        "CREATE TABLE {0} (); CREATE FUNCTION {0}() RETURNS int LANGUAGE sql AS ''", word
    );
    return known[word] = !sql::Tree::parse(sql).problem();
}

bool is_plain(std::string_view name) noexcept {
    const auto letter = [](char c) { return (c >= 'a' && c <= 'z') || c == '_'; };
    return !name.empty() && letter(name.front()) &&
           std::all_of(name.begin(), name.end(), [letter](char c) {
               return letter(c) || (c >= '0' && c <= '9') || c == '$';
           });
}

}  // namespace

std::string quoted(std::string_view name) {
    return is_plain(name) ? std::string(name) : quote_sql(name, '"');
}

std::string identifier(std::string_view name) {
    const std::string plain = quoted(name);
    return plain == name && !is_free_word(plain) ? quote_sql(plain, '"') : plain;
}

std::string qualified(std::string_view schema, std::string_view name) {
    if (schema.empty() || schema == "public") {
        return quoted(name);
    }
    return quoted(schema) + "." + quoted(name);
}

std::string take_identifier(std::string_view& text, std::string_view ends) {
    std::string name;
    if (!text.starts_with('"')) {
        const std::size_t end = text.find_first_of(ends);
        name = text.substr(0, end);
        text.remove_prefix(std::min(end, text.size()));
        return name;
    }
    text.remove_prefix(1);
    while (!text.empty()) {
        const char c = text.front();
        text.remove_prefix(1);
        if (c == '"' && !take_prefix(text, "\"")) {
            break;
        }
        name += c;
    }
    return name;
}

std::string without_public(std::string_view types) {
    std::string text;
    while (!types.empty()) {
        const bool starts_a_name = text.empty() || text.back() == ' ' || text.back() == '(';
        if (starts_a_name) {
            take_prefix(types, "public.");
        }
        if (!types.empty()) {
            text += types.front();
            types.remove_prefix(1);
        }
    }
    return text;
}

}  // namespace tapline::catalog
