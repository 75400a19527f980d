// Finds settled pours that the bar's programs have edited or deleted since a backup. A Fingerprint
// leaves settled pours out, because each new one would change it.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "central/ops/rollback/carry.hpp"

namespace tapline::change {

inline constexpr const char* pours_table = "public.pours";

/// The keys of settled pours of the restored copy that are gone or different in the failed
/// database, at most `most`. Only columns of `base` that kept their type are compared. since: only
/// rows written after that snapshot count; empty: all, and deleted ones too.
[[nodiscard]] std::vector<std::string> edited_pours(
    pg::Session& failed,
    pg::Session& copy,
    const Columns& base,
    const std::string& since,
    std::size_t most
);

}  // namespace tapline::change
