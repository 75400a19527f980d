#include "central/cli/ops/backup_work.hpp"

#include "central/cli/ops/backup_sources.hpp"
#include "central/cli/support/interrupt.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/pg/url.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

void BackupOptions::add_directory_to(Command& verb) {
    verb.add_option("--backups", directory, "the backup directory")
        ->type_name("DIR")
        ->show_default(default_backup_directory);
}

void BackupOptions::add_to(Command& verb) {
    constexpr int most_jobs = 32;
    constexpr int most_days = 3'650;
    add_directory_to(verb);
    verb.add_option(
            "--keep-days",
            keep_days,
            "remove older backups, but keep the newest three verified ones"
    )
        ->duration(std::chrono::days(1))
        ->in_range(1, most_days)
        ->show_default("30");
    verb.add_option("--jobs", job_count, "number of parallel restore connections")
        ->in_range(1, most_jobs)
        ->show_default("2");
    verb.add_option("--scratch-url", scratch_url, "another server on which to verify the backup")
        ->type_name("URL");
}

backup::Store BackupOptions::store(const Context& context) const {
    return backup::Store(directory.empty() ? context.settings().backup.directory : directory);
}

std::chrono::hours BackupOptions::keep(const Context& context) const {
    return std::chrono::hours(24) *
           (keep_days > 0 ? keep_days : context.settings().backup.keep_days);
}

int BackupOptions::jobs(const Context& context) const {
    return job_count > 0 ? job_count : static_cast<int>(context.settings().backup.jobs);
}

backup::TrialPlace BackupOptions::trial_place(const Context& context) const {
    std::string url;
    if (!scratch_url.empty()) {
        url = pg::database_url_from_flag(scratch_url, "--scratch-url").url;
    } else if (const auto& set = context.settings().backup.scratch_url; !set.empty()) {
        url = pg::parse_database_url(set, "scratch_url in the configuration file").url;
    }
    return backup::choose_trial_place(backup_work(context), url);
}

backup::Work backup_work(const Context& context) {
    backup::Work work;
    work.connect = pg::at_one_host(context.connect_options());
    work.connect.application_name = "tapline backup";
    work.reporter = run_options(context).reporter;
    work.stop = &stop_requested();
    work.find_sources = [context](backup::Sources& sources) { sources = backup_sources(context); };
    return work;
}

}  // namespace tapline::cli
