#include "common/revision/retirement.hpp"

#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

std::vector<std::string> comment_values(const Revision& file, std::string_view key) {
    std::vector<std::string> values;
    if (file.upgrade.raw.find(key) == std::string::npos) {
        return values;
    }
    for (const Token& token : tokenize(file.upgrade.raw, file.dialect)) {
        std::string_view text = trimmed(token.text, "- \t");
        if (token.kind == TokenKind::line_comment && take_prefix(text, key) &&
            take_prefix(text, ":")) {
            values.emplace_back(trimmed(text));
        }
    }
    return values;
}

std::string retired_column(const Revision& file) {
    const auto names = comment_values(file, "Retired Column");
    return names.empty() ? "" : names.front();
}

bool is_side_contract(const Lineage& lineage, const std::string& id) {
    const Revision* file = lineage.find(id);
    return file != nullptr && !file->requires_journal.empty() && !file->revises.empty() &&
           lineage.dependents(id).empty() && !retired_column(*file).empty();
}

std::vector<std::string> main_heads(const Lineage& lineage, const std::vector<std::string>& heads) {
    std::vector<std::string> others;
    for (const std::string& id : heads) {
        const auto kept = is_side_contract(lineage, id) ? lineage.needs(id) : std::vector{id};
        others.insert(others.end(), kept.begin(), kept.end());
    }
    return others == heads ? heads : lineage.heads_of(lineage.with_ancestors(others));
}

}  // namespace tapline::revision
