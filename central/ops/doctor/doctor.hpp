// Examines the database, the centrals and this machine (docs/reference/central-doctor.md). It
// changes nothing, and the checks of this machine also run while the database is down. Blocking.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>

#include "central/db/pg/session.hpp"
#include "central/db/pg/url.hpp"
#include "central/ingest/trust/files.hpp"
#include "central/ops/doctor/report.hpp"

namespace tapline::central_doctor {

/// An Error that one of these functions throws becomes a failed check.
struct Scope {
    std::function<pg::DatabaseUrl()> database;
    std::function<std::optional<trust::Paths>()> tls;
    std::filesystem::path page_certificate;  ///< empty if there is none that this user can read
    std::string backup_directory;
    std::string changes_directory;
    std::filesystem::path public_key_file;
    std::vector<std::string> revision_directories;
    health::Policy policy;
    bool needs_curl = false;
    bool runs_as_unit = false;  ///< this process is tapline-central.service
    /// The checks that only `serve` can make of itself. Each must be quick.
    std::vector<std::function<Check()>> own_checks;
    bool has_run_nightly = false;  ///< the report already has those results
};

void examine(const Scope& scope, Report& report);

}  // namespace tapline::central_doctor
