// The guests and kegs that a gap has lost. Pure.
#pragma once

#include <vector>

#include "central/ingest/settle/quarantine/lost_entries.hpp"
#include "central/web/views/labels.hpp"

namespace tapline::page {

/// Each links to its first pour, whose page has the form. Empty without entries.
[[nodiscard]] Html lost_section(
    const View& view, const std::vector<settle::LostEntry>& entries, const Labels& labels
);

/// The same for the entries of one pour, with their forms. The page must have keg_suggestions().
[[nodiscard]] Html lost_forms_section(
    const View& view,
    const std::vector<settle::LostEntry>& entries,
    const Labels& labels,
    std::int64_t pour_id
);

}  // namespace tapline::page
