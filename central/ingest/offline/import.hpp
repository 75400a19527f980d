// Settles a file of pours as if its device had sent them (docs/reference/diagnostics.md, Import).
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <string>

#include "central/db/pg/session.hpp"
#include "central/ingest/offline/export_reader.hpp"

namespace tapline::offline {

struct ImportOptions {
    std::string database_url;
    std::string controller;  ///< whose journal it is; empty: central knows it
    std::string who;         ///< the operator, for the log
    bool price_from_journal = false;
    bool guess_uncertain = false;
    bool dry_run = false;
    /// Gets the name of a revoked device before anything is settled, and may throw.
    std::function<void(const std::string&)> on_revoked{};
};

struct ImportResult {
    Verified file;
    std::string controller;
    bool new_journal = false;
    Seq cursor = 0;               ///< of the journal at central, before
    std::int64_t known_rows = 0;  ///< central had them, whoever brought them, also meanwhile
    std::int64_t fresh_rows = 0;  ///< settled or quarantined now; dry_run: would be, by their ids
    std::int64_t completed_rows = 0;  ///< known rows whose missing added values were stored
    Seq acked_through = 0;            ///< afterwards
    std::map<std::string, std::int64_t> quarantined;  ///< by code: wait there now
};

/// By the cursor, batch by batch, through settle::Settler: one that was killed or lost its database
/// is run again and goes on, and the device's own sending goes on behind it. The file is verified
/// whole before the first pour is settled. Throws as verify_export does; Error{usage,
/// "unknown_controller"}; Error{refused, "unknown_journal" | "not_yours" | "unknown_epoch" |
/// "epoch_closed" | "two_alive" | "hold"}; Error{data, "gap" | "fork" | the code of a refusal of
/// settling}; Error{unreachable}.
[[nodiscard]] ImportResult import_pours(
    const std::filesystem::path& file, const ImportOptions& options
);

}  // namespace tapline::offline
