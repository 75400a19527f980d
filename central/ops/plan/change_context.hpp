// The environment and options of the change engine. The commands build them from flags and
// settings.
#pragma once

#include <filesystem>
#include <functional>
#include <string>

#include "central/ops/backup/restore.hpp"
#include "central/ops/backup/work.hpp"
#include "central/ops/plan/settings.hpp"
#include "central/schema/revision/execute.hpp"

namespace tapline {
class Error;
}

namespace tapline::change {

struct ChangeContext {
    pg::ConnectOptions connect;
    std::string named_by;  ///< what named the database: "DATABASE_URL", a file
    /// Central's own files named the database, or `setup` is about to store it there.
    bool is_service_database = false;
    Settings settings;
    std::string metrics;            ///< HOST:PORT of central's /metrics; empty: none
    std::filesystem::path backups;  ///< directory
    int restore_jobs = 2;
    revision::RunOptions run;  ///< of each runner; also how a stop is asked for
    backup::Work work;         ///< of each backup and restore
    /// Called only when a copy is needed, because it may start a private PostgreSQL.
    std::function<backup::TrialPlace()> choose_trial_place;
    std::function<void(const Error& error)>
        report_error;  ///< what ends a run, while its rest is done
};

}  // namespace tapline::change
