#include "central/db/sql/newer_syntax.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/revision/tokens.hpp"

namespace tapline::sql {

namespace {

/// The tokens of a statement, indexed from the one that the parser refused.
class ErrorContext {
  public:
    ErrorContext(std::string_view sql, std::size_t offset)
        : tokens_(revision::tokenize(sql, revision::Dialect::postgres)) {
        std::erase_if(tokens_, [](const revision::Token& token) { return token.is_trivia(); });
        error_index_ = std::ranges::count_if(tokens_, [offset](const revision::Token& token) {
            return token.offset < offset;
        });
        end_.offset = sql.size();
    }

    /// Returns an empty token outside the statement.
    [[nodiscard]] const revision::Token& at(std::ptrdiff_t index) const {
        const auto position = static_cast<std::size_t>(error_index_ + index);
        return position < tokens_.size() ? tokens_[position] : end_;
    }

    [[nodiscard]] bool is(std::ptrdiff_t index, std::string_view text) const {
        return at(index).text == text || revision::is_word(at(index), text);
    }

    [[nodiscard]] bool is_command(std::string_view word) const { return is(-error_index_, word); }

    [[nodiscard]] SyntaxRewrite replace(
        std::ptrdiff_t first, std::ptrdiff_t last, std::string text, std::string_view flag = {}
    ) const {
        return {at(first).offset, at(last + 1).offset - at(first).offset, std::move(text), flag};
    }

  private:
    std::vector<revision::Token> tokens_;
    std::ptrdiff_t error_index_ = 0;
    revision::Token end_;
};

bool follows_generation_expression(const ErrorContext& error) {
    std::ptrdiff_t index = -1;
    int depth = 0;
    do {
        depth += error.is(index, ")") ? 1 : error.is(index, "(") ? -1 : 0;
        --index;
    } while (depth > 0 && !error.at(index).text.empty());
    return error.is(-1, ")") && error.is(index, "AS") && error.is(index - 1, "ALWAYS");
}

SyntaxRewrite rewrite_enforced(const ErrorContext& error) {
    const bool is_negated = error.is(-1, "NOT");
    const std::ptrdiff_t first = is_negated ? -1 : 0;
    // In ALTER CONSTRAINT, up to four words such as NOT DEFERRABLE may follow the name.
    for (std::ptrdiff_t name = first - 1; name >= first - 5 && !error.is(name, ","); --name) {
        if (error.is(name - 2, "ALTER") && error.is(name - 1, "CONSTRAINT")) {
            // These subcommands have the same effect on locks and rows.
            std::string text = is_negated ? ", DROP CONSTRAINT " : ", VALIDATE CONSTRAINT ";
            text.append(error.at(name).text).append(", ALTER CONSTRAINT ");
            return error.replace(first, 0, text.append(error.at(name).text).append(" "));
        }
    }
    return error.replace(first, 0, " ", is_negated ? "not_enforced" : "");
}

}  // namespace

std::optional<SyntaxRewrite> rewrite_newer_syntax(std::string_view sql, std::size_t error_offset) {
    const ErrorContext error(sql, error_offset);
    if (error.is(0, "ONLY") && (error.is_command("VACUUM") || error.is_command("ANALYZE"))) {
        return error.replace(0, 0, " ");
    }
    if (!error.is_command("CREATE") && !error.is_command("ALTER")) {
        return std::nullopt;
    }
    if (follows_generation_expression(error)) {
        return error.replace(0, error.is(0, "VIRTUAL") ? 0 : -1, " STORED ", "is_virtual");
    }
    if (error.is(0, "NOT") && error.is(1, "NULL")) {
        const std::string column(error.at(2).text);
        return error.replace(0, 2, "CHECK (" + column + " IS NOT NULL) ", "is_not_null");
    }
    if (error.is(-1, "NULL") && error.is(0, "NO") && error.is(1, "INHERIT")) {
        return error.replace(0, 1, " ", "is_no_inherit");
    }
    if (error.is(0, "ENFORCED")) {
        return rewrite_enforced(error);
    }
    if (error.is(0, "WITHOUT") && error.is(1, "OVERLAPS")) {
        return error.replace(0, 1, " ", "is_temporal");
    }
    if (error.is(-2, ",") && error.is(-1, "PERIOD") && error.is(1, ")")) {
        return error.replace(-1, -1, " ", "is_temporal");
    }
    return std::nullopt;
}

}  // namespace tapline::sql
