#include "common/revision/foreign_markers.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/revision/syntax.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::revision {
namespace {

/// A line comment's words, in lower case and each followed by one space.
std::string comment_words(const Token& token) {
    std::string words;
    if (token.kind == TokenKind::line_comment) {
        for (const char c : lower_case(trimmed(token.text.substr(2))) + " ") {
            const bool is_space = c == ' ' || c == '\t' || c == '\r';
            if (!is_space || !words.ends_with(' ')) {
                words.push_back(is_space ? ' ' : c);
            }
        }
    }
    return words;
}

std::optional<Direction> foreign_direction(std::string_view words) {
    if (take_prefix(words, "migrate:") || take_prefix(words, "+goose ")) {
        if (words.starts_with("up ")) {
            return Direction::upgrade;
        }
        if (words.starts_with("down ")) {
            return Direction::downgrade;
        }
    }
    return std::nullopt;
}

std::optional<Direction> own_direction(std::string_view words) {
    if (take_prefix(words, "tapline:")) {
        for (const Direction direction : {Direction::upgrade, Direction::downgrade}) {
            if (trimmed(words).starts_with(to_string(direction))) {
                return direction;
            }
        }
    }
    return std::nullopt;
}

/// Spares nearly every file a second pass of the tokenizer.
bool may_have_markers(std::string_view sql) {
    const std::string text = lower_case(sql);
    return text.find("migrate:") != std::string::npos || text.find("+goose") != std::string::npos;
}

}  // namespace

std::optional<std::string> with_own_markers(const SourceFile& file, Dialect dialect) {
    if (!may_have_markers(file.bytes)) {
        return std::nullopt;
    }
    const Source source{file.name, dialect};
    const std::string sql = normalise(source, file.bytes);
    const std::vector<Token> tokens = tokenize(sql, dialect);
    // goose says this once for both directions, and dbmate after each marker.
    const bool has_no_transaction = std::ranges::any_of(tokens, [](const Token& token) {
        return comment_words(token) == "+goose no transaction ";
    });
    std::string text;
    bool has_up = false;
    for (const Token& token : tokens) {
        const std::string words = comment_words(token);
        if (words == "+goose envsub on ") {
            syntax_error(
                source, token.line, "SQL with the values written out", "found goose's ENVSUB"
            );
        }
        const std::optional<Direction> direction = foreign_direction(words);
        if (!direction) {
            text += token.text;
            continue;
        }
        has_up = has_up || direction == Direction::upgrade;
        const bool is_off =
            has_no_transaction || words.find(" transaction:false ") != std::string::npos;
        text += fmt::format(
            "-- tapline: {}{}", to_string(*direction), is_off ? " transaction=off" : ""
        );
    }
    return has_up ? std::optional(text) : std::nullopt;
}

std::string without_down_parts(std::string_view sql, Dialect dialect) {
    if (!may_have_markers(sql)) {
        return std::string(sql);
    }
    std::string text;
    Direction direction = Direction::upgrade;
    for (const Token& token : tokenize(sql, dialect)) {
        direction = foreign_direction(comment_words(token)).value_or(direction);
        if (direction == Direction::upgrade) {
            text += token.text;
        } else {
            text.append(static_cast<std::size_t>(std::ranges::count(token.text, '\n')), '\n');
        }
    }
    return text;
}

void refuse_mixed_directions(const SourceFile& file) {
    if (!may_have_markers(file.bytes)) {
        return;
    }
    std::optional<Direction> section;
    std::optional<Token> contrary;
    // The dialects differ only in rare quotes, and the caller may not know the file's.
    for (const Token& token : tokenize(file.bytes, Dialect::postgres)) {
        const std::string words = comment_words(token);
        if (const auto own = own_direction(words)) {
            section = own;
            contrary.reset();
        } else if (const auto foreign = foreign_direction(words); foreign && section) {
            contrary = foreign == section ? std::nullopt : std::optional(token);
        } else if (contrary && !token.is_trivia()) {
            syntax_error(
                {file.name},
                contrary->line,
                "only one direction's SQL in a section",
                fmt::format(
                    "what follows '{}' would run too. Move it to the other section, or delete that "
                    "comment if it should run here",
                    trimmed(contrary->text)
                )
            );
        }
    }
}

}  // namespace tapline::revision
