// Backup location and options, shared by `backup` and `change`.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "central/cli/support/context.hpp"
#include "central/ops/backup/store.hpp"
#include "central/ops/backup/trial_server.hpp"
#include "central/ops/backup/work.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

/// Flags over the table [backup] of the configuration file.
struct BackupOptions {
    std::string directory;
    std::string scratch_url;
    int keep_days = 0;
    int job_count = 0;

    void add_to(Command& verb);
    void add_directory_to(Command& verb);
    [[nodiscard]] backup::Store store(const Context& context) const;
    [[nodiscard]] std::chrono::hours keep(const Context& context) const;
    [[nodiscard]] int jobs(const Context& context) const;
    /// For copies of backups of the verb's database.
    [[nodiscard]] backup::TrialPlace trial_place(const Context& context) const;
};

/// On the verb's database; lines for people go where progress goes, and Ctrl-C ends it cleanly.
[[nodiscard]] backup::Work backup_work(const Context& context);

}  // namespace tapline::cli
