// Plans the next key conversion of a database, and writes its revision files.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "central/schema/rekey/files.hpp"
#include "central/schema/rekey/phases.hpp"

namespace tapline::rekey {

struct ConversionRequest {
    Names tables;      ///< as typed; none selects every table with an integer key
    std::string type;  ///< "uuid" or "bigint"
    bool early_promotion = false;
};

/// Throws Error{refused, "conversion_open"}.
void require_no_open_conversion(pg::Session& session);

/// Throws Error{usage, "early_promotion"}, and as require_no_open_conversion, find_table and
/// make_plan.
[[nodiscard]] Plan plan_conversion(
    pg::Session& session, const Schema& schema, const ConversionRequest& request
);

/// Returns the phases before the contract. Also throws "no_tables" and "key_refused".
[[nodiscard]] std::vector<revision::NewRevision> first_phases(
    pg::Session& session, const ConversionRequest& request, const Paging& paging
);

/// Throws Error{refused, "not_at_head"}.
void require_at_head(pg::Session& session, const revision::Lineage& lineage);

/// Returns the new files in the order of the phases.
[[nodiscard]] std::vector<revision::SourceFile> write_phases(
    const std::vector<revision::NewRevision>& phases,
    const revision::Lineage& lineage,
    const std::filesystem::path& directory
);

}  // namespace tapline::rekey
