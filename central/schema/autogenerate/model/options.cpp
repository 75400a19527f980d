#include "central/schema/autogenerate/model/options.hpp"

#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

/// Where the bracket at the front closes; names in quotes may hold brackets.
std::string take_brackets(std::string_view& text) {
    int depth = 0;
    bool quoted = false;
    for (std::size_t i = 0; i < text.size(); ++i) {
        quoted = quoted != (text[i] == '"');
        if (!quoted && text[i] == '(') {
            ++depth;
        } else if (!quoted && text[i] == ')' && --depth == 0) {
            const std::string inside(text.substr(0, i + 1));
            text.remove_prefix(i + 1);
            return inside;
        }
    }
    return {};
}

}  // namespace

std::size_t find_keyword(std::string_view definition, std::string_view keyword) {
    for (const revision::Token& token :
         revision::tokenize(definition, revision::Dialect::postgres)) {
        if (revision::is_word(token, keyword)) {
            return token.offset;
        }
    }
    return std::string_view::npos;
}

std::vector<std::string> split_list(std::string_view text) {
    std::vector<std::string> parts;
    std::string part;
    int depth = 0;
    char quote = 0;
    for (const char c : text) {
        if (quote != 0) {
            quote = c == quote ? '\0' : quote;
        } else if (c == '\'' || c == '"') {
            quote = c;
        } else if (c == '(' || c == '[') {
            ++depth;
        } else if (c == ')' || c == ']') {
            --depth;
        } else if (c == ',' && depth == 0) {
            parts.emplace_back(trimmed(part, " "));
            part.clear();
            continue;
        }
        part += c;
    }
    if (!trimmed(part, " ").empty()) {
        parts.emplace_back(trimmed(part, " "));
    }
    return parts;
}

bool read_key(std::string_view definition, KeyText& key) {
    key.primary = take_prefix(definition, "PRIMARY KEY ");
    if (!key.primary && !take_prefix(definition, "UNIQUE ")) {
        return false;
    }
    key.nulls_not_distinct = take_prefix(definition, "NULLS NOT DISTINCT ");
    key.columns = take_brackets(definition);
    if (take_prefix(definition, " INCLUDE ")) {
        key.include = " INCLUDE " + take_brackets(definition);
    }
    key.timing = definition;
    return !key.columns.empty();
}

}  // namespace tapline::draft
