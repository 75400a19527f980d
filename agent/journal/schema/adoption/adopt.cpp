#include "agent/journal/schema/adoption/adopt.hpp"

#include <system_error>

#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/checkpoint.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/file_lock.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/wal_mode.hpp"
#include "agent/journal/schema/adoption/inspect.hpp"
#include "agent/journal/schema/adoption/raise.hpp"
#include "agent/journal/schema/adoption/rehearse.hpp"
#include "agent/journal/schema/schema_run.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::journal {

namespace {

namespace fs = std::filesystem;

constexpr std::string_view sql_adopted_through = "SELECT adopted_through FROM tapline_journal";
/// 32 MiB while a table is rebuilt: ids are random, so the new index is written all over.
constexpr std::string_view sql_migration_cache = "PRAGMA cache_size=-32768";
/// Copy, rehearsal, backup and the migration's own pages.
constexpr std::int64_t copies_needed = 5;
constexpr std::int64_t spare_bytes = std::int64_t{1} << 20U;

void check_room(const fs::path& file) {
    std::error_code error;
    const auto size = fs::exists(file, error) ? fs::file_size(file, error) : 0;
    if (!error) {  // otherwise the copy itself will say what is wrong
        require_free_space(file, copies_needed * static_cast<std::int64_t>(size) + spare_bytes);
    }
}

fs::path prepare(const fs::path& file) {
    const auto real = real_journal_path(file);
    become_owner(real);
    check_room(real);
    return real;
}

fs::path prepare_existing(const fs::path& file) {
    const auto real = prepare(file);
    require_file(real);
    return real;
}

struct Job {
    revision::Direction direction = revision::Direction::upgrade;
    std::string target;
    bool fresh = false;  ///< no file, or an empty one: there is nothing to keep a backup of
};

/// Whether the journal is what its backup holds no more.
bool has_swapped(Database& database) {
    const auto state = step_state(database);
    return state && state->swapped;
}

/// The part that touches the live file.
MigrateReport run_live(Database& database, const Job& job, const MigrateOptions& options) {
    MigrateReport report;
    if (!job.fresh) {
        tell(options, "backup");
        test_stop_at("adopt.backup");
        report.backup = make_backup(database);
    }
    database.exec(sql_migration_cache);
    tell(options, "switch to WAL");
    switch_to_wal(database);
    test_stop_at("adopt.begin");
    try {
        report.result = job.direction == revision::Direction::upgrade
                            ? upgrade(database, job.target, options)
                            : downgrade(database, job.target, options);
    } catch (const Error&) {
        // Rolled back: the journal is what the backup holds. An agent that tries again every hour
        // would fill the card with them.
        std::error_code ignored;
        if (report.backup && !has_swapped(database)) {
            fs::remove(*report.backup, ignored);
        }
        throw;
    }
    test_stop_at("adopt.committed");
    // The commit isn't on the disk yet (synchronous=NORMAL); what is reported as done must be. And
    // whoever copies the file without its -wal should find the new table in it.
    tell(options, "make durable");
    sync_file(JournalPaths(database.file()).wal());
    tell(options, "checkpoint");
    Checkpointer(database).run();
    return report;
}

Database open_live(const fs::path& file, bool fresh) {
    OpenOptions options;
    options.create = fresh;
    return Database(file, options);
}

}  // namespace

AdoptReport adopt(const fs::path& file, const MigrateOptions& options) {
    const auto real = prepare(file);
    tell(options, "inspect");
    const auto word = read_central_word(real);
    Rehearse wanted{Rehearsal::always};
    wanted.central = word.revision;
    wanted.allow_other_tables = options.allow_other_tables;
    wanted.statements = read_statements(options.writer_statements);
    auto inspection = inspect(real, wanted);
    const bool ours = inspection.shape.kind == Recognised::Kind::revision && inspection.adopted;
    if (!ours) {
        refuse_mounted_alone(real);
    }
    const std::string from = ours ? inspection.shape.name : std::string(first_journal_revision);
    const std::string head = highest_for(journal_lineage(), from, word.revision);
    AdoptReport report{
        inspection.shape.name,
        head,
        inspection.adopted_through,
        inspection.totals.per_status,
        std::nullopt,
        inspection.extras,
        false,
        0,
        std::chrono::milliseconds(0),
        std::move(inspection.findings)};
    if (inspection.shape.name == head && !inspection.unfinished) {
        return report;
    }
    const FileLock lock(real);
    const Job job{
        revision::Direction::upgrade,
        head,
        inspection.shape.kind == Recognised::Kind::empty && inspection.extras.empty()};
    auto database = open_live(real, job.fresh);
    if (inspection.shape.name == head) {
        discard_steps(database, options.steps.value_or(StepLimits{}));
        return report;
    }
    auto run = run_live(database, job, options);
    report.recognised = run.result.found;
    report.rows = run.result.rows;
    report.kept = run.result.kept;
    report.backup = run.backup;
    report.adopted_through = database.integer(sql_adopted_through);
    report.changed = run.result.changed;
    report.steps = run.result.steps;
    report.longest_lock = run.result.longest_lock;
    return report;
}

MigrateReport migrate_file(
    const fs::path& file,
    revision::Direction direction,
    std::string_view target,
    const MigrateOptions& options
) {
    const auto real = prepare_existing(file);
    tell(options, "inspect");
    const Job job{direction, std::string(target), false};
    const auto registered = read_statements(options.writer_statements);
    bool adopted = false;
    std::vector<Difference> findings;
    if (direction == revision::Direction::upgrade) {
        // A file that isn't ours yet isn't opened before that, and left as it is when refused.
        Rehearse wanted{Rehearsal::unless_adopted, job.target};
        wanted.statements = registered;
        auto inspection = inspect(real, wanted);
        adopted = inspection.adopted;
        findings = std::move(inspection.findings);
    }
    const FileLock lock(real);
    auto database = open_live(real, false);
    MigrateOptions checked = options;
    checked.check = [word = read_central_word(real),
                     direction](const auto& lineage, const auto& plan) {
        if (direction == revision::Direction::upgrade) {
            refuse_early(lineage, plan, word);
        } else {
            refuse_below_minimum(lineage, plan, word);
        }
    };
    if (const auto seen = preview(database, direction, target, checked)) {
        discard_steps(database, options.steps.value_or(StepLimits{}));
        return {*seen, std::nullopt, std::move(findings)};
    }
    if (adopted) {
        tell(options, "rehearse");
        findings = rehearse_open(database, target, registered);
    }
    auto report = run_live(database, job, checked);
    report.findings = std::move(findings);
    return report;
}

MigrateReport lower_file(const fs::path& file, const MigrateOptions& options) {
    const auto real = prepare_existing(file);
    std::string target;
    {
        auto database = open_live(real, false);
        target = highest_known(database);
    }
    return migrate_file(real, revision::Direction::downgrade, target, options);
}

MigrateResult stamp_file(const fs::path& file, std::string_view target) {
    const auto real = prepare_existing(file);
    const FileLock lock(real);
    auto database = open_live(real, false);
    auto result = stamp(database, target);
    if (file_exists(JournalPaths(real).wal())) {
        sync_file(JournalPaths(real).wal());
    }
    return result;
}

}  // namespace tapline::journal
