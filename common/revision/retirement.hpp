// A retired column stays in the journals. Its contract stands on a side branch, so that later
// revisions don't wait for it (docs/reference/added-values.md). Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/revision/lineage.hpp"

namespace tapline::revision {

/// A few pours without a value may be chance, so it takes this many to show that a tap has stopped
/// writing a column.
inline constexpr int pours_until_unused = 20;

/// The values of the section's comments of the form `-- KEY: VALUE`.
[[nodiscard]] std::vector<std::string> comment_values(const Revision& file, std::string_view key);

/// The column that `-- Retired Column:` names in the upgrade, or "". It is a comment and not a
/// header, so that earlier releases can read the file.
[[nodiscard]] std::string retired_column(const Revision& file);

/// Whether it is a contract that retires a column, and that no other revision needs.
[[nodiscard]] bool is_side_contract(const Lineage& lineage, const std::string& id);

/// A target like `heads`, but without the side contracts. No id or label can have this name.
inline constexpr const char* main_heads_target = "main+heads";

/// What these heads would be without the side contracts.
[[nodiscard]] std::vector<std::string> main_heads(
    const Lineage& lineage, const std::vector<std::string>& heads
);

}  // namespace tapline::revision
