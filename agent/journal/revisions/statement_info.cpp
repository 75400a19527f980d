#include "agent/journal/revisions/statement_info.hpp"

#include <vector>

#include "agent/journal/schema/sql/create_parts.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

using revision::Token;

void read_alter(std::string_view sql, const std::vector<Token>& tokens, StatementInfo& info) {
    std::size_t at = tokens.size() > 3 && tokens[3].text == "." ? 4 : 2;
    const auto skip = [&](std::string_view word) {
        const bool matches = at < tokens.size() && is_word(tokens[at], word);
        at += matches ? 1 : 0;
        return matches;
    };
    const auto name = [&] {
        return at < tokens.size() ? unquoted_name(tokens[at++]) : std::string();
    };
    info.table = name();
    if (skip("ADD")) {
        skip("COLUMN");
        info.alter = StatementInfo::Alter::add_column;
        info.definition = sql.substr(at < tokens.size() ? tokens[at].offset : sql.size());
        info.column = name();
    } else if (skip("DROP")) {
        skip("COLUMN");
        info.alter = StatementInfo::Alter::drop_column;
        info.column = name();
    } else if (skip("RENAME")) {
        info.alter = StatementInfo::Alter::rename_table;
        if (!skip("TO")) {
            skip("COLUMN");
            info.alter = StatementInfo::Alter::rename_column;
            info.column = name();
            skip("TO");
        }
        info.new_name = name();
    }
    // `DROP COLUMN IF EXISTS x` must reach SQLite as a syntax error, not be skipped as done.
    if (info.alter != StatementInfo::Alter::add_column && at != tokens.size()) {
        info.alter = StatementInfo::Alter::none;
    }
}

std::string read_object(const std::vector<Token>& tokens) {
    const std::size_t type = tokens.size() > 1 && is_word(tokens[1], "UNIQUE") ? 2 : 1;
    std::size_t at = type + 1;
    for (const char* word : {"IF", "NOT", "EXISTS"}) {
        if (at < tokens.size() && is_word(tokens[at], word)) {
            ++at;
        }
    }
    if (at + 1 < tokens.size() && tokens[at + 1].text == ".") {
        at += 2;
    }
    return at < tokens.size() ? lower_case(tokens[type].text) + " " + unquoted_name(tokens[at])
                              : "";
}

}  // namespace

std::vector<Token> significant_tokens(std::string_view sql) {
    auto tokens = revision::tokenize(sql, revision::Dialect::sqlite);
    std::erase_if(tokens, [](const Token& token) { return token.is_trivia(); });
    return tokens;
}

/// SQLite also accepts a string where it expects a name.
std::string unquoted_name(const Token& token) {
    if (token.kind != revision::TokenKind::quoted_identifier &&
        token.kind != revision::TokenKind::string) {
        return lower_case(token.text);
    }
    std::string name;
    for (std::size_t i = 1; i + 1 < token.text.size(); ++i) {
        name += token.text[i];
        if (token.text[i] == token.text.back()) {
            ++i;
        }
    }
    return lower_case(name);
}

StatementInfo analyze_statement(std::string_view sql) {
    StatementInfo info;
    const auto tokens = significant_tokens(sql);
    if (tokens.empty()) {
        return info;
    }
    info.keyword = upper_case(tokens.front().text);
    for (std::size_t i = 1; i + 1 < tokens.size(); ++i) {
        if (is_word(tokens[i - 1], "OR") && is_word(tokens[i], "REPLACE") &&
            tokens[i + 1].text != "(") {
            info.replaces = true;
        }
    }
    if (info.keyword == "ALTER") {
        read_alter(sql, tokens, info);
    } else if (info.keyword == "CREATE" || info.keyword == "DROP") {
        info.object = read_object(tokens);
    }
    return info;
}

TriggerInfo analyze_trigger(std::string_view create_sql) {
    TriggerInfo info;
    const auto tokens = significant_tokens(create_sql);
    bool in_header = true;
    bool on_update = false;
    for (std::size_t i = 0; i + 2 < tokens.size(); ++i) {
        in_header = in_header && !is_word(tokens[i], "ON");
        if (in_header && is_word(tokens[i], "UPDATE")) {
            on_update = true;
            info.fires_on_status = !is_word(tokens[i + 1], "OF");
        } else if (in_header && on_update && unquoted_name(tokens[i]) == "status") {
            info.fires_on_status = true;
        } else if (is_word(tokens[i], "RAISE") && is_word(tokens[i + 2], "IGNORE")) {
            info.raises_ignore = true;
        }
    }
    return info;
}

std::string normal_column_type(std::string_view definition) {
    const auto tokens = significant_tokens(definition);
    return tokens.size() < 2 ? std::string() : normal_sql(definition.substr(tokens[1].offset));
}

std::string body_of_create(std::string_view sql) {
    const auto tokens = significant_tokens(sql);
    std::string body;
    std::size_t from = sql.size();
    for (std::size_t i = 0; i + 1 < tokens.size(); ++i) {
        if (from == sql.size() && tokens[i].text == "(") {
            from = tokens[i].offset;
        } else if (from <= tokens[i].offset && tokens[i + 1].text == "." && unquoted_name(tokens[i]) == "pours") {
            body += sql.substr(from, tokens[i].offset - from);
            from = tokens[i + 1].offset + 1;
        }
    }
    body += sql.substr(from);
    return body;
}

std::string replace_keys(std::string_view sql, std::string_view list) {
    std::string result;
    bool after_in = false;
    for (const auto& token : revision::tokenize(sql, revision::Dialect::sqlite)) {
        if (token.text != ":keys") {
            result += token.text;
        } else if (after_in) {
            result.append("(").append(list).append(")");
        } else {
            result += list;
        }
        after_in = token.is_trivia() ? after_in : is_word(token, "IN");
    }
    return result;
}

}  // namespace tapline::journal
