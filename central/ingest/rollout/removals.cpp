#include "central/ingest/rollout/removals.hpp"

#include <cstddef>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::rollout {

namespace {

struct NameChange {
    std::string removed{};
    std::string added_to_pours{};
};

/// Central has no SQLite, but SQLite's DROP and ALTER TABLE have only one action, which their first
/// tokens give.
NameChange name_change_of(std::string_view sql) {
    auto tokens = revision::tokenize(sql, revision::Dialect::sqlite);
    std::erase_if(tokens, [](const revision::Token& token) { return token.is_trivia(); });
    std::size_t next = 0;
    const auto take_word = [&](std::string_view word) {
        const bool found = next < tokens.size() && revision::is_word(tokens[next], word);
        next += found ? 1U : 0U;
        return found;
    };
    const auto take_name = [&] {
        if (next + 2 < tokens.size() && tokens[next + 1].text == ".") {
            next += 2;
        }
        return next < tokens.size() ? std::string(tokens[next++].text) : std::string();
    };
    if (take_word("DROP") && (take_word("TABLE") || take_word("VIEW"))) {
        if (take_word("IF")) {
            take_word("EXISTS");
        }
        return {take_name()};
    }
    if (!take_word("ALTER") || !take_word("TABLE")) {
        return {};
    }
    std::string table = take_name();
    if (take_word("ADD")) {
        take_word("COLUMN");
        const bool is_pours = lower_case(trimmed(table, "\"`[]")) == "pours";
        return {"", is_pours ? std::string(trimmed(take_name(), "\"`[]")) : ""};
    }
    if (!take_word("DROP") && !take_word("RENAME")) {
        return {};
    }
    if (take_word("TO")) {
        return {table};
    }
    take_word("COLUMN");
    return {fmt::format("{}.{}", table, take_name())};
}

}  // namespace

std::vector<std::string> removed_names(const revision::Section& section) {
    std::vector<std::string> names;
    for (const revision::Statement& statement : section.statements) {
        if (std::string name = name_change_of(statement.text).removed; !name.empty()) {
            names.push_back(std::move(name));
        }
    }
    for (const revision::Rebuild& rebuild : section.rebuilds) {
        for (const std::string& column : rebuild.drops) {
            names.push_back(fmt::format("{}.{}", rebuild.table, column));
        }
    }
    return names;
}

std::vector<std::string> added_columns(const revision::Section& section) {
    std::vector<std::string> names;
    for (const revision::Statement& statement : section.statements) {
        if (std::string name = name_change_of(statement.text).added_to_pours; !name.empty()) {
            names.push_back(std::move(name));
        }
    }
    return names;
}

}  // namespace tapline::rollout
