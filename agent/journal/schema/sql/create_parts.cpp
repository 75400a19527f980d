#include "agent/journal/schema/sql/create_parts.hpp"

#include <algorithm>
#include <cstddef>
#include <span>
#include <vector>

#include "agent/journal/schema/sql/extras.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

using revision::is_word;
using revision::Token;
using revision::TokenKind;
using Tokens = std::span<const Token>;

std::vector<Token> tokens_of(std::string_view sql) {
    auto tokens = revision::tokenize(sql, revision::Dialect::sqlite);
    std::erase_if(tokens, [](const Token& token) { return token.is_trivia(); });
    return tokens;
}

std::string text_of(Tokens tokens) {
    std::string text;
    for (const Token& token : tokens) {
        text.append(text.empty() ? "" : " ").append(token.text);
    }
    return text;
}

std::string normal(Tokens tokens) {
    return normal_sql(text_of(tokens));
}

/// From an opening bracket to the one that closes it, both included.
Tokens bracket(Tokens tokens, std::size_t open) {
    int depth = 0;
    for (std::size_t i = open; i < tokens.size(); ++i) {
        depth += tokens[i].text == "(" ? 1 : 0;
        depth -= tokens[i].text == ")" ? 1 : 0;
        if (depth == 0) {
            return tokens.subspan(open, i + 1 - open);
        }
    }
    return tokens.subspan(open);
}

/// Columns and table constraints, as the commas of the body part them.
std::vector<Tokens> pieces_of(Tokens tokens) {
    const auto open = std::find_if(tokens.begin(), tokens.end(), [](const Token& token) {
        return token.text == "(";
    });
    std::vector<Tokens> pieces;
    if (open == tokens.end()) {
        return pieces;
    }
    const Tokens body = bracket(tokens, static_cast<std::size_t>(open - tokens.begin()));
    int depth = 0;
    std::size_t start = 1;
    for (std::size_t i = 1; i < body.size(); ++i) {
        const std::string_view text = body[i].text;
        const bool ends = depth == 0 && (text == "," || i + 1 == body.size());
        if (ends && i > start) {
            pieces.push_back(body.subspan(start, i - start));
        }
        start = ends ? i + 1 : start;
        depth += text == "(" ? 1 : 0;
        depth -= text == ")" ? 1 : 0;
    }
    return pieces;
}

bool is_table_constraint(Tokens piece) {
    constexpr std::string_view words[] = {"CONSTRAINT", "PRIMARY", "UNIQUE", "CHECK", "FOREIGN"};
    return std::any_of(std::begin(words), std::end(words), [&piece](std::string_view word) {
        return is_word(piece.front(), word);
    });
}

/// One column or table constraint, word by word outside its brackets.
class Piece {
  public:
    Piece(Tokens tokens, CreateParts& parts)
        : tokens_(tokens),
          parts_(parts),
          column_(is_table_constraint(tokens) ? "" : normal(tokens.first(1))) {}

    void read() {
        for (std::size_t i = 0; i < tokens_.size(); ++i) {
            read_word(i);
            if (tokens_[i].text == "(") {
                i += bracket(tokens_, i).size() - 1;
            }
        }
    }

  private:
    [[nodiscard]] bool is(std::size_t at, std::string_view word) const {
        return at < tokens_.size() && is_word(tokens_[at], word);
    }

    [[nodiscard]] bool opens(std::size_t at) const {
        return at < tokens_.size() && tokens_[at].text == "(";
    }

    void read_word(std::size_t at) {
        if (is(at, "CONSTRAINT") && at + 1 < tokens_.size()) {
            name_ = normal(tokens_.subspan(at + 1, 1));
        } else if (is(at, "CHECK") && opens(at + 1)) {
            add_check(bracket(tokens_, at + 1));
        } else if (is(at, "FOREIGN") && opens(at + 2)) {
            const Tokens list = bracket(tokens_, at + 2);
            foreign_ = list.size() > 2 ? normal(list.subspan(1, list.size() - 2)) : "";
        } else if (is(at, "INITIALLY") && is(at + 1, "DEFERRED")) {
            parts_.deferred.insert(column_.empty() ? foreign_ : column_);
        } else if (is(at, "ON") && is(at + 1, "CONFLICT") && at + 2 < tokens_.size()) {
            const std::string text = "on conflict " + normal(tokens_.subspan(at + 2, 1)) + " in " +
                                     (column_.empty() ? normal(tokens_) : column_);
            parts_.constraints.emplace(text, text);
        } else if (is(at, "AUTOINCREMENT")) {
            parts_.autoincrement = true;
        } else if (!column_.empty()) {
            read_column_word(at);
        }
    }

    void read_column_word(std::size_t at) {
        if (is(at, "COLLATE") && at + 1 < tokens_.size()) {
            const std::string collation = normal(tokens_.subspan(at + 1, 1));
            if (collation != "binary") {
                add_to_column("collate " + collation);
                parts_.collations[column_] = collation;
            }
        } else if (is(at, "AS") && opens(at + 1)) {
            add_to_column("as " + normal(bracket(tokens_, at + 1)));
        }
    }

    void add_check(Tokens condition) {
        const auto rules = rules_of_create("CHECK " + text_of(condition));
        const std::string text = rules.empty() ? normal(condition) : *rules.rbegin();
        parts_.constraints.emplace(name_.empty() ? text : name_, text);
        name_.clear();
    }

    void add_to_column(const std::string& text) {
        std::string& all = parts_.columns[column_];
        all += (all.empty() ? "" : " ") + text;
    }

    Tokens tokens_;
    CreateParts& parts_;
    std::string column_;   ///< empty: a table constraint
    std::string name_;     ///< of the constraint that comes next
    std::string foreign_;  ///< columns of a table's foreign key
};

/// Empty for anything that isn't CREATE TABLE.
std::vector<Token> tokens_of_table(std::string_view create_sql) {
    auto tokens = tokens_of(create_sql);
    if (tokens.size() < 3 || !is_word(tokens[0], "CREATE") || !is_word(tokens[1], "TABLE")) {
        tokens.clear();
    }
    return tokens;
}

/// As SQLite has it: "a ""b""" is a "b".
std::string column_name(const Token& token) {
    const std::string_view text = token.text;
    const char quote = text.front();
    if (quote == '[' && text.size() > 1) {
        return lower_case(text.substr(1, text.size() - 2));
    }
    if ((quote != '"' && quote != '`' && quote != '\'') || text.size() < 2) {
        return lower_case(text);
    }
    std::string name;
    for (std::size_t i = 1; i + 1 < text.size(); ++i) {
        name.push_back(text[i]);
        if (text[i] == quote) {
            ++i;
        }
    }
    return lower_case(name);
}

/// With whatever stands between the words: `> =` isn't `>=`.
std::string written_text(std::string_view create_sql, Tokens piece) {
    const std::size_t end = piece.back().offset + piece.back().text.size();
    return std::string(create_sql.substr(piece.front().offset, end - piece.front().offset));
}

std::string spell(const Token& token) {
    std::string text(token.text);
    if (token.kind == TokenKind::string || token.kind == TokenKind::number) {
        return text;
    }
    if (token.kind == TokenKind::quoted_identifier && text.size() >= 2) {
        text = text.substr(1, text.size() - 2);
    }
    return lower_case(text);
}

bool is_glue(std::string_view word) {
    return word == "(" || word == ")" || word == "," || word == "." || word == ";";
}

std::string join(const std::vector<std::string>& words) {
    std::string text;
    for (const auto& word : words) {
        if (!text.empty() && !is_glue(word) && !is_glue(text.substr(text.size() - 1))) {
            text += ' ';
        }
        text += word;
    }
    return text;
}

/// The words up to the bracket that closes the one at `open`; literals of an IN list in order.
std::vector<std::string> words_in_bracket(const std::vector<Token>& tokens, std::size_t open) {
    std::vector<std::string> words;
    std::vector<std::size_t> list_starts;
    int depth = 0;
    for (std::size_t i = open; i < tokens.size(); ++i) {
        words.push_back(spell(tokens[i]));
        if (words.back() == "(") {
            ++depth;
            list_starts.push_back(words.size());
        } else if (words.back() == ")") {
            const auto start = list_starts.back();
            list_starts.pop_back();
            const bool is_list = start >= 2 && words[start - 2] == "in";
            const bool plain = std::none_of(
                words.begin() + static_cast<std::ptrdiff_t>(start),
                words.end() - 1,
                [](const std::string& word) { return word != "," && word.front() != '\''; }
            );
            if (is_list && plain) {
                std::vector<std::string> items;
                std::copy_if(
                    words.begin() + static_cast<std::ptrdiff_t>(start),
                    words.end() - 1,
                    std::back_inserter(items),
                    [](const std::string& word) { return word != ","; }
                );
                std::sort(items.begin(), items.end());
                for (std::size_t item = 0; item < items.size(); ++item) {
                    words[start + 2 * item] = items[item];
                }
            }
            if (--depth == 0) {
                break;
            }
        }
    }
    return words;
}

}  // namespace

CreateParts parts_of_create(std::string_view create_sql) {
    const auto tokens = tokens_of_table(create_sql);
    CreateParts parts;
    for (const Tokens piece : pieces_of(tokens)) {
        Piece(piece, parts).read();
    }
    return parts;
}

std::vector<ColumnText> columns_of_create(std::string_view create_sql) {
    const auto tokens = tokens_of_table(create_sql);
    std::vector<ColumnText> columns;
    for (const Tokens piece : pieces_of(tokens)) {
        if (!is_table_constraint(piece)) {
            columns.push_back({column_name(piece.front()), written_text(create_sql, piece)});
        }
    }
    return columns;
}

std::string without_columns(std::string_view create_sql, const std::set<std::string>& names) {
    const auto tokens = tokens_of_table(create_sql);
    std::vector<std::string> kept;
    for (const Tokens piece : pieces_of(tokens)) {
        if (is_table_constraint(piece) || !names.contains(column_name(piece.front()))) {
            kept.push_back(written_text(create_sql, piece));
        }
    }
    return "CREATE TABLE t (" + joined(kept) + ")";
}

std::set<std::string> rules_of_create(std::string_view create_sql) {
    std::set<std::string> rules;
    const auto tokens = tokens_of(create_sql);
    for (std::size_t i = 0; i + 1 < tokens.size(); ++i) {
        const auto& next = tokens[i + 1];
        if (is_word(tokens[i], "CHECK") && next.text == "(") {
            rules.insert("check " + join(words_in_bracket(tokens, i + 1)));
        } else if (is_word(tokens[i], "COLLATE") && spell(next) != "binary") {
            rules.insert("collate " + spell(next));
        } else if (is_word(tokens[i], "REFERENCES")) {
            rules.insert("references " + spell(next));
        } else if (is_word(tokens[i], "ON") && is_word(next, "CONFLICT") && i + 2 < tokens.size()) {
            rules.insert("on conflict " + spell(tokens[i + 2]));
        }
    }
    return rules;
}

std::string normal_sql(std::string_view sql) {
    std::vector<std::string> words;
    for (const auto& token : tokens_of(sql)) {
        words.push_back(spell(token));
    }
    return join(words);
}

}  // namespace tapline::journal
