#include "central/schema/rekey/sql_text.hpp"

#include <algorithm>
#include <cctype>

#include "central/schema/autogenerate/name.hpp"
#include "common/error.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::rekey {

namespace {

using revision::is_word;
using revision::Token;
using revision::TokenKind;

/// The tokens without white space. Reading past either end gives an empty token.
class Words {
  public:
    explicit Words(std::string_view sql)
        : all_(revision::tokenize(sql, revision::Dialect::postgres)) {
        std::erase_if(all_, [](const Token& token) { return token.is_trivia(); });
    }

    [[nodiscard]] std::size_t size() const { return all_.size(); }

    Token operator[](std::size_t at) const { return at < all_.size() ? all_[at] : Token{}; }

    /// size() if the key word or sign isn't there.
    [[nodiscard]] std::size_t find(std::string_view text, std::size_t at = 0) const {
        while (at < size() && all_[at].text != text) {
            ++at;
        }
        return at;
    }

  private:
    std::vector<Token> all_;
};

bool is_name(const Token& token) {
    return token.kind == TokenKind::word || token.kind == TokenKind::quoted_identifier;
}

/// The column whose name is at `at`, with the table that its alias stands for.
WireColumn column_at(const Words& words, std::size_t at) {
    WireColumn found{"", bare(words[at].text)};
    if (words[at - 1].text != ".") {
        return found;
    }
    const std::string alias = bare(words[at - 2].text);
    for (std::size_t i = 0; i < words.size(); ++i) {
        if (is_word(words[i], "FROM") || is_word(words[i], "JOIN")) {
            const std::size_t table = i + (words[i + 2].text == "." ? 3 : 1);
            const std::size_t named = table + (is_word(words[table + 1], "AS") ? 2 : 1);
            if (bare(words[table].text) == alias || bare(words[named].text) == alias) {
                found.table = bare(words[table].text);
            }
        }
    }
    return found;
}

/// Of `unnest($1, $2, $3) AS i(a, b, c)`: c.
std::string name_of_third_parameter(const Words& words) {
    const std::size_t parameter = words.find("$3");
    std::size_t place = 0;
    for (std::size_t i = parameter; i > 0 && !is_word(words[i], "UNNEST"); --i) {
        place += words[i].text == "," ? 1U : 0U;
    }
    return bare(words[words.find("(", words.find(")", parameter)) + 1 + 2 * place].text);
}

}  // namespace

bool has(const Names& names, std::string_view name) {
    return has_item(names, name);
}

Names names_in(std::string_view sql) {
    Names names;
    for (const Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        if (is_name(token)) {
            names.emplace_back(token.text);
        }
    }
    return names;
}

std::string bare(std::string_view sql) {
    const Names names = names_in(sql);
    const std::string name = names.empty() ? "" : names.back();
    if (!name.starts_with('"')) {
        return lower_case(name);
    }
    std::string text;
    for (std::size_t i = 1; i + 1 < name.size(); i += name[i] == '"' ? 2U : 1U) {
        text += name[i];
    }
    return text;
}

std::string beside(const std::string& table, const std::string& name) {
    return names_in(table).at(0) + "." + name;
}

std::string clipped_name(std::string text) {
    std::size_t size = std::min(text.size(), max_name_bytes);
    while (size > 0 && (static_cast<unsigned char>(text[size]) & 0xC0U) == 0x80U) {
        --size;
    }
    text.resize(size);
    return draft::identifier(text);
}

std::string word_pattern(const Names& names) {
    Names words;
    for (const std::string& name : names) {
        std::string& word = words.emplace_back();
        for (const char c : bare(name)) {
            word += c != '_' && std::ispunct(static_cast<unsigned char>(c)) != 0 ? "\\" : "";
            word += c;
            word += c == '"' ? "+" : "";  // SQL doubles it
        }
    }
    return draft::literal("(^|[^[:alnum:]_])(" + joined(words, "|") + ")([^[:alnum:]_]|$)");
}

std::string renamed(std::string_view sql, const Renames& renames) {
    std::string text;
    for (const Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        const auto found = renames.find(token.text);
        text += found == renames.end() ? token.text : std::string_view(found->second);
    }
    return text;
}

std::string index_body(std::string_view definition) {
    const Words words(definition);
    return std::string(definition.substr(words[words.find("USING")].offset));
}

std::string in_tablespace(std::string body, const std::string& tablespace) {
    if (tablespace.empty()) {
        return body;
    }
    const Words words(body);
    const std::size_t where = words.find("WHERE");
    const std::size_t at = where < words.size() ? words[where].offset - 1 : body.size();
    return body.insert(at, " TABLESPACE " + tablespace);
}

bool suits_any_type(std::string_view body, const Renames& columns) {
    const Words words(body);
    const std::size_t where = words.find("WHERE");
    int depth = 0;
    for (std::size_t i = 0; i < words.size(); ++i) {
        depth += words[i].text == "(" ? 1 : words[i].text == ")" ? -1 : 0;
        const bool tests_null = words[i + 1].text == "IS" &&
                                (words[i + 2].text == "NULL" || words[i + 3].text == "NULL");
        if (columns.contains(words[i].text) && !tests_null && (depth != 1 || i > where)) {
            return false;
        }
    }
    return words[1].text == "btree" || words[1].text == "hash";
}

std::string replaced_trigger(std::string_view definition, std::string_view condition) {
    const Words words(definition);
    const std::size_t when = words.find("WHEN");
    const std::size_t execute = words.find("EXECUTE");
    TAPLINE_CHECK(execute < words.size());
    std::string text(definition);
    if (!condition.empty() && when < execute) {
        text.insert(words[execute].offset - 1, " AND " + std::string(condition) + ")");
        text.insert(words[when + 1].offset, "(");
    } else if (!condition.empty()) {
        text.insert(words[execute].offset, "WHEN (" + std::string(condition) + ") ");
    }
    return text.insert(words[1].offset, "OR REPLACE ");
}

std::vector<WireColumn> wire_columns(std::string_view facts) {
    const Words words(facts);
    const std::string tap = name_of_third_parameter(words);
    std::vector<WireColumn> found;
    for (std::size_t i = 1; !tap.empty() && i < words.size(); ++i) {
        if (is_word(words[i], "USING") && bare(words[i + 2].text) == tap) {
            found.push_back({"", tap});
        }
        if (words[i].text != "=") {
            continue;
        }
        const std::size_t right = i + (words[i + 2].text == "." ? 3 : 1);
        if (bare(words[right].text) == tap) {
            found.push_back(column_at(words, i - 1));
        }
        if (bare(words[i - 1].text) == tap) {
            found.push_back(column_at(words, right));
        }
    }
    return found;
}

}  // namespace tapline::rekey
