#include "agent/own_table/expression.hpp"

#include <algorithm>
#include <span>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::own_table {

namespace {

using revision::Token;
using revision::TokenKind;

constexpr std::string_view arithmetic_operators = " + - * / % & | << >> ~ ";
/// With the arithmetic ones, these are all that bind less tightly than || and ->>.
constexpr std::string_view other_operators =
    " , = == != <> < <= > >= and or not is in like glob between escape isnull notnull when then "
    "else as ";
constexpr std::string_view numeric_functions = " round abs ceil ceiling floor trunc ";
constexpr std::string_view text_types = " text char varchar character clob blob ";
constexpr std::string_view present_times = " 'now' current_time current_date current_timestamp ";

bool is_among(const Token& token, std::string_view words) {
    return words.contains(" " + lower_case(token.text) + " ");
}

enum class Group { parentheses, numeric_arguments, case_end };

/// Takes the tokens up to the end of the group, and returns their checked text.
// NOLINTNEXTLINE(misc-no-recursion): max_expression_bytes limits the depth
std::string check_group(std::span<const Token>& tokens, Group group) {
    std::string text;
    std::string operand;
    bool is_number = group == Group::numeric_arguments;
    const auto end_operand = [&](bool precedes_arithmetic) {
        const bool is_checked = !operand.empty() && (is_number || precedes_arithmetic);
        text += is_checked ? fmt::format("{}({})", number_function, operand) : operand;
        operand.clear();
    };
    const Token* previous = nullptr;
    while (!tokens.empty()) {
        const Token& token = tokens.front();
        tokens = tokens.subspan(1);
        const std::string spaced = fmt::format("{} ", token.text);
        // END may also be the name of a column.
        if (group == Group::case_end ? !operand.empty() && revision::is_word(token, "END")
                                     : token.text == ")") {
            end_operand(false);
            return text + spaced;
        }
        if (token.text == "(") {
            const bool is_numeric = previous != nullptr && is_among(*previous, numeric_functions);
            operand +=
                "(" +
                check_group(tokens, is_numeric ? Group::numeric_arguments : Group::parentheses);
        } else if (revision::is_word(token, "CASE")) {
            operand += spaced + check_group(tokens, Group::case_end);
        } else if (const bool is_arithmetic = is_among(token, arithmetic_operators);
                   is_arithmetic || is_among(token, other_operators)) {
            const bool is_cast = revision::is_word(token, "AS") && !tokens.empty() &&
                                 !is_among(tokens.front(), text_types);
            end_operand(is_arithmetic || is_cast);
            text += spaced;
            is_number = is_arithmetic;
        } else {
            operand += spaced;
        }
        previous = &token;
    }
    end_operand(false);
    return text;
}

}  // namespace

std::string expression_fault(const std::string& expression) {
    if (expression.size() > max_expression_bytes) {
        return fmt::format("it has more than {} bytes", max_expression_bytes);
    }
    int depth = 0;
    for (const Token& token : revision::tokenize(expression, revision::Dialect::sqlite)) {
        depth += token.text == "(" ? 1 : token.text == ")" ? -1 : 0;
        if (depth < 0 || !token.terminated || token.kind == TokenKind::semicolon ||
            token.kind == TokenKind::parameter || revision::is_word(token, "SELECT") ||
            (token.is_trivia() && token.kind != TokenKind::whitespace)) {
            return "it must be one expression, without comments, parameters or SELECT";
        }
        if (is_among(token, present_times)) {
            return "it would depend on when the agent reads the row";
        }
    }
    return {};
}

std::string with_checked_numbers(const std::string& expression) {
    std::vector<Token> tokens = revision::tokenize(expression, revision::Dialect::sqlite);
    std::erase_if(tokens, [](const Token& token) { return token.is_trivia(); });
    std::span<const Token> left = tokens;
    return check_group(left, Group::parentheses);
}

}  // namespace tapline::own_table
