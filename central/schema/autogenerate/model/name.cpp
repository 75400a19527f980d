#include "central/schema/autogenerate/model/name.hpp"

#include <algorithm>
#include <array>
#include <unordered_map>

#include <fmt/format.h>

#include "central/db/sql/parse_tree.hpp"
#include "central/schema/catalog/names.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

// The longer before what it begins with.
constexpr std::array<std::string_view, 29> kinds{
    "function of access method",
    "operator of access method",
    "operator class",
    "operator family",
    "materialized view",
    "foreign table",
    "foreign-data wrapper",
    "event trigger",
    "default privileges of",
    "user mapping for",
    "table",
    "index",
    "sequence",
    "view",
    "function",
    "procedure",
    "aggregate",
    "trigger",
    "rule",
    "policy",
    "type",
    "domain",
    "collation",
    "statistics",
    "publication",
    "extension",
    "schema",
    "server",
    "operator"};

/// Of objects that live in no schema.
constexpr std::array<std::string_view, 6> without_schema{
    "extension", "schema", "publication", "event trigger", "server", "foreign-data wrapper"};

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

void take_qualified(std::string_view& text, Word& word) {
    word.schema = "public";
    word.name = catalog::take_identifier(text);
    if (take_prefix(text, ".")) {
        word.schema = std::move(word.name);
        word.name = catalog::take_identifier(text);
    }
}

/// Unreserved key words are names everywhere; the grammar itself says which these are.
bool is_free_word(const std::string& word) {
    if (has_item(newer_keywords, word)) {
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

bool has_control(std::string_view text) {
    return std::any_of(text.begin(), text.end(), [](char c) {
        return c == '\\' || (static_cast<unsigned char>(c) < 0x20 && c != '\n' && c != '\t');
    });
}

}  // namespace

std::string Word::sql() const {
    return schema.empty() ? identifier(name) : identifier(schema) + "." + identifier(name);
}

std::string Word::whole() const {
    return kind + " " + catalog::qualified(schema, name);
}

Word read_word(std::string_view object) {
    Word word;
    for (const std::string_view kind : kinds) {
        if (object.size() > kind.size() && object.starts_with(kind) && object[kind.size()] == ' ') {
            word.kind = kind;
            break;
        }
    }
    if (word.kind.empty()) {
        const std::size_t space = std::min(object.find(' '), object.size());
        word.kind = object.substr(0, space);
        word.rest = object.substr(std::min(space + 1, object.size()));
        return word;
    }
    std::string_view text = object.substr(word.kind.size() + 1);
    word.rest = text;
    if (word.kind == "trigger" || word.kind == "rule" || word.kind == "policy") {
        word.part_kind = std::move(word.kind);
        word.kind.clear();
        word.part = catalog::take_identifier(text);
        take_prefix(text, " on ");
        take_qualified(text, word);
        return word;
    }
    if (has_item(without_schema, word.kind)) {
        word.name = catalog::take_identifier(text);
        return word;
    }
    take_qualified(text, word);
    for (const char* part : {"column", "constraint"}) {
        if (take_prefix(text, fmt::format(" {} ", part))) {
            word.part_kind = part;
            word.part = catalog::take_identifier(text);
        }
    }
    if (text.starts_with('(') && text.ends_with(')')) {
        word.arguments = text.substr(1, text.size() - 2);
    }
    return word;
}

std::string identifier(std::string_view name) {
    const std::string plain = catalog::quoted(name);
    return plain == name && !is_free_word(plain) ? quote_sql(plain, '"') : plain;
}

std::string literal(std::string_view text) {
    const bool escaped = has_control(text);
    std::string body;
    for (const char c : text) {
        if (escaped && static_cast<unsigned char>(c) < 0x20 && c != '\n') {
            body += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
        } else {
            body.append(c == '\\' ? 2 : 1, c);
        }
    }
    return (escaped ? "E" : "") + quote_sql(body, '\'');
}

std::string body_literal(std::string_view text) {
    if (text.find('\r') != std::string_view::npos) {
        return literal(text);
    }
    // The first closing tag must be the one that we write.
    std::string tag = "$$";
    for (int i = 1; (std::string(text) + tag).find(tag) != text.size(); ++i) {
        tag = i == 1 ? std::string("$body$") : fmt::format("$body{}$", i);
    }
    return tag + std::string(text) + tag;
}

}  // namespace tapline::draft
