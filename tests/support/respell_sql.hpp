// Rewrites SQL at random without changing its meaning.
#pragma once

#include <array>
#include <random>
#include <set>
#include <string>

#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::test {

/// Changes the case of words, puts white space and misleading comments between tokens, and quotes
/// some of the `names` and of the words next to a dot.
inline std::string respell_sql(
    const std::string& sql, const std::set<std::string>& names, std::mt19937_64& random
) {
    constexpr std::array gaps{
        " ",
        "  ",
        "\n",
        "\r\n\t",
        " /* $14, $2 ( ' */ ",
        " -- INSERT INTO x (y) SELECT $14;\n",
        " /* ON CONFLICT (z) DO /* tapline.price_history */ \" */ "};
    auto tokens = revision::tokenize(sql, revision::Dialect::postgres);
    std::erase_if(tokens, [](const revision::Token& token) { return token.is_trivia(); });
    const auto is_dot = [&tokens](std::size_t i) {
        return i < tokens.size() && tokens[i].text == ".";
    };
    std::string result;
    for (std::size_t i = 0; i < tokens.size(); ++i) {
        const std::string_view text = tokens[i].text;
        const std::string folded = lower_case(text);
        result += gaps.at(random() % gaps.size());
        if (tokens[i].kind != revision::TokenKind::word) {
            result += text;
        } else if ((names.contains(folded) || is_dot(i - 1) || is_dot(i + 1)) && random() % 2 == 0) {
            result += quote_sql(folded, '"');
        } else {
            result += random() % 2 == 0 ? folded : upper_case(text);
        }
    }
    return result + (random() % 2 == 0 ? ";" : "") + gaps.at(random() % gaps.size());
}

}  // namespace tapline::test
