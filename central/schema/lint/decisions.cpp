#include "central/schema/lint/decisions.hpp"

#include <algorithm>
#include <span>
#include <string>
#include <string_view>

#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

constexpr std::string_view decision_marker = "-- DECIDE:";

/// Takes the tokens after the marker. A proposal ends at a blank line or at the next marker.
bool is_decided(std::span<const revision::Token> tokens) {
    bool has_sql = false;
    for (const revision::Token& token : tokens) {
        if (token.text.starts_with("-- |")) {
            return false;
        }
        const bool is_blank_line = token.kind == revision::TokenKind::whitespace &&
                                   std::ranges::count(token.text, '\n') > 1;
        if (is_blank_line || token.text.starts_with(decision_marker)) {
            break;
        }
        has_sql = has_sql || !token.is_trivia();
    }
    return has_sql;
}

/// Matches the block that autogenerate/files.cpp writes, but not the guards of imports.
bool is_draft_guard(const revision::Statement& statement) {
    return statement.text.starts_with("DO $guard$") &&
           statement.text.find("'this draft has open decisions") != std::string::npos;
}

}  // namespace

std::vector<Finding> open_decisions(
    const revision::Section& section, const SectionContext& context
) {
    std::vector<Finding> findings;
    const auto tokens = revision::tokenize(section.raw, revision::Dialect::postgres);
    for (std::size_t i = 0; i < tokens.size(); ++i) {
        std::string_view text = tokens[i].text;
        if (!take_prefix(text, decision_marker) || is_decided(std::span(tokens).subspan(i + 1))) {
            continue;
        }
        const std::string object(trimmed(text.substr(0, text.find(": "))));
        findings.push_back(
            {.file = context.file,
             .line = section.line + tokens[i].line - 1,
             .direction = context.direction,
             .hazard = Hazard::cannot_be_checked,
             .severity = Severity::block,
             .object = object,
             .message = "the draft is incomplete: DECIDE is still open for " + object,
             .safe_way =
                 "uncomment the proposed SQL, or write your own and delete the DECIDE comment",
             .open_decision = true}
        );
    }
    const auto guard = std::ranges::find_if(section.statements, is_draft_guard);
    if (findings.empty() && guard != section.statements.end()) {
        findings.push_back(
            {.file = context.file,
             .line = guard->line,
             .direction = context.direction,
             .hazard = Hazard::cannot_be_checked,
             .severity = Severity::block,
             .object = "the draft",
             .message = "the draft is incomplete: its guard is still there, and always fails",
             .safe_way = "delete the DO $guard$ block once every decision is made",
             .open_decision = true}
        );
    }
    return findings;
}

}  // namespace tapline::lint
