// Generates SQL, for review, that would make a live schema match its revisions. Pure.
#pragma once

#include <string>
#include <vector>

#include "central/schema/autogenerate/draft.hpp"

namespace tapline::draft {

/// Of a draft from the live catalog to the expected one, those items that are about these findings,
/// in order; also the parts of what is missing as a whole.
[[nodiscard]] std::vector<Item> repair_items(
    const std::vector<catalog::Finding>& findings, catalog::Catalog expected, catalog::Catalog live
);

/// For psql: what only adds as it is, everything else behind `-- DECIDE: …` as comments. "" for
/// none.
[[nodiscard]] std::string script_of(const std::vector<Item>& items);

}  // namespace tapline::draft
