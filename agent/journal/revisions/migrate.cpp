#include "agent/journal/revisions/migrate.hpp"

#include <algorithm>
#include <array>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/checkpoint.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/file_lock.hpp"
#include "agent/journal/file/integrity.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/wal_mode.hpp"
#include "agent/journal/revisions/chain_checks.hpp"
#include "agent/journal/revisions/probe_input.hpp"
#include "agent/journal/revisions/rehearsal_copy.hpp"
#include "agent/journal/revisions/runner.hpp"
#include "agent/journal/revisions/sandbox.hpp"
#include "agent/journal/schema/schema_run.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/spdlog.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::journal {

namespace {

namespace fs = std::filesystem;

/// The copy with its rollback journal and growth; later the backup, a shadow table and the WAL.
constexpr std::int64_t space_factor = 3;
constexpr std::int64_t spare_space_bytes = std::int64_t{2} << 20U;
constexpr std::string_view sql_used_bytes =
    "SELECT (page_count - freelist_count) * page_size "
    "FROM pragma_page_count, pragma_freelist_count, pragma_page_size";

/// Nobody visits a device after a rollout, so these backups must not pile up. The suffix tells them
/// from other backups, which may hold the only copy of a pour.
constexpr std::string_view revision_backup_suffix = "-revision";
constexpr int revision_backups_kept = 3;

constexpr std::array<std::string_view, 7> waiting_refusals{
    "unacknowledged_values",
    "column_in_use",
    "central_not_ready",
    "locked",
    "read_only",
    "cannot_open",
    "no_directory"};

void prune_revision_backups(const fs::path& journal, const fs::path& newest) {
    int kept = 1;
    for (const auto& backup : whole_backups(journal)) {
        if (backup != newest && backup.string().ends_with(revision_backup_suffix) &&
            ++kept > revision_backups_kept) {
            std::error_code ignored;
            fs::remove(backup, ignored);
        }
    }
}

/// One call's connection, backup and report.
class Migrator {
  public:
    Migrator(const fs::path& real, UserMigrateOptions options)
        : options_(std::move(options)), database_(real) {
        database_.exec(sql_small_cache);
        require_adopted(database_);
        report_.found = report_.current = state().head();
    }

    [[nodiscard]] UserRevisionState state() { return read_user_state(database_); }

    [[nodiscard]] const UserMigrateReport& report() const { return report_; }

    void apply(const revision::Revision& revision);
    void revert();

  private:
    void migrate(const Migration& migration);
    void rehearse_and_run(const Migration& migration);
    [[nodiscard]] RunContext context_of(const Migration& migration);
    void clean_up(const Error& error);

    UserMigrateOptions options_;
    Database database_;
    UserMigrateReport report_;
};

RunContext Migrator::context_of(const Migration& migration) {
    RunContext context{
        migration,
        options_,
        read_statements(options_.migrate.writer_statements),
        [this] { return database_.integer("SELECT acked_through FROM tapline_journal"); },
        options_.migrate.deadline.has_value()};
    if (migration.kind == Migration::Kind::upgrade) {
        add_shipped_statements(context.registered, options_.shipped_sql);
        return context;
    }
    // A tap that can't pour will never show that it has stopped using a column.
    database_.wait_for_readers();
    const auto may_work =
        required_probes(run_probes(database_, sampled_input(database_, {}), true));
    const bool tap_writes = may_work.contains(std::string(inferred_insert));
    context.keeps_defaults = migration.kind == Migration::Kind::downgrade && tap_writes &&
                             may_work.contains(std::string(status_change));
    if (!tap_writes) {
        context.keeps_used_columns = false;
        context.registered.clear();
    } else if (migration.kind == Migration::Kind::undo) {
        context.registered.clear();
    }
    return context;
}

void Migrator::rehearse_and_run(const Migration& migration) {
    const auto& file = database_.file();
    require_readable(database_);
    const auto context = context_of(migration);
    check_before_run(database_, context);
    RunResult rehearsal;
    if (migration.next_statement < migration.section.statements.size()) {
        const RehearsalDirectory directory(file);
        require_free_space(
            file, space_factor * database_.integer(sql_used_bytes) + spare_space_bytes
        );
        tell(options_.migrate, "rehearse " + migration.entry.revision);
        auto copy = make_rehearsal_copy(database_, directory.path());
        copy.set_stop_condition(options_.cancelled);
        rehearsal = run_on_copy(copy, context);
        test_stop_at("user_revision.rehearsed");
    }
    // The attempt that began an unfinished migration has made its backup.
    if (options_.backup && !report_.backup && !read_progress(database_)) {
        tell(options_.migrate, "backup");
        report_.backup = make_backup(database_, file, revision_backup_suffix);
        prune_revision_backups(file, *report_.backup);
        test_stop_at("user_revision.backup");
    }
    switch_to_wal(database_);
    tell(options_.migrate, "migrate " + migration.entry.revision);
    const auto result = run_on_journal(database_, context, rehearsal);
    report_.revisions.push_back(migration.entry.revision);
    test_stop_at("user_revision.committed");
    // With synchronous=NORMAL a power cut could still undo what we report as done.
    sync_file(JournalPaths(file).wal());
    Checkpointer(database_).run();
    report_.current = migration.kind == Migration::Kind::upgrade ? migration.entry.revision
                                                                 : migration.entry.revises;
    report_.steps += result.steps;
    report_.longest_lock =
        std::max({report_.longest_lock, result.longest_checkpoint, database_.longest_lock()});
}

/// Frees the space that the next attempt has no use for.
void Migrator::clean_up(const Error& error) {
    try {
        if (report_.backup && report_.revisions.empty() && !read_progress(database_)) {
            std::error_code ignored;
            fs::remove(*report_.backup, ignored);
        }
        if (!is_waiting(error) || error.kind() == ErrorKind::storage_full) {
            discard_steps(database_, options_.migrate.steps.value_or(StepLimits{}));
        }
    } catch (const Error& second) {
        spdlog::warn("could not clean up after a migration: {}", second.what());
    }
}

void Migrator::migrate(const Migration& migration) {
    try {
        database_.set_stop_condition(options_.cancelled);
        rehearse_and_run(migration);
    } catch (const Error& error) {
        database_.set_stop_condition({});
        clean_up(error);
        throw_if_cancelled(options_);
        throw Error(
            error.kind(),
            is_sql_error(error) ? "revision_failed" : error.code(),
            fmt::format(
                "{} of journal revision {}: {}",
                migration.kind == Migration::Kind::upgrade ? "upgrade" : "downgrade",
                migration.entry.revision,
                reason_of(database_, error)
            ),
            error.hint()
        );
    }
}

void Migrator::apply(const revision::Revision& revision) {
    auto migration = upgrade_of(revision);
    if (const auto progress = read_progress(database_)) {
        if (progress->kind == Migration::Kind::upgrade &&
            progress->entry.digest == migration.entry.digest) {
            migration.next_statement = progress->next_statement;
        } else if (progress->entry.revises == migration.entry.revises) {
            revert();  // an earlier version of this file, or its interrupted downgrade
        }
    }
    if (!needs_upgrade(state(), migration.entry)) {
        return;
    }
    try {
        migrate(migration);
    } catch (const Error& error) {
        if (is_waiting(error) || !read_progress(database_)) {
            throw;
        }
        try {
            revert();
        } catch (const Error& second) {
            throw Error(
                error.kind(),
                error.code(),
                fmt::format("{}; it stays half applied: {}", error.what(), second.what()),
                second.hint()
            );
        }
        throw;
    }
}

void Migrator::revert() {
    if (const auto progress = read_progress(database_)) {
        auto migration = downgrade_of(progress->entry);
        const bool resumes = progress->kind != Migration::Kind::upgrade;
        migration.kind = resumes ? progress->kind : Migration::Kind::undo;
        migration.next_statement = resumes ? progress->next_statement : 0;
        migrate(migration);
    } else if (const auto applied = state().applied; !applied.empty()) {
        migrate(downgrade_of(applied.back()));
    }
}

fs::path owned_journal(const fs::path& file) {
    auto real = real_journal_path(file);
    require_file(real);
    become_owner(real);
    return real;
}

std::size_t resolve_in(
    const std::vector<revision::Revision>& chain, std::size_t applied, std::string_view target
) {
    std::vector<std::string> ids;
    ids.reserve(chain.size());
    for (const auto& revision : chain) {
        ids.push_back(revision.id);
    }
    return revision::resolve_user_target(ids, applied, target);
}

void upgrade_to(
    Migrator& migrator,
    const std::vector<revision::Revision>& chain,
    std::string_view target,
    const CentralWord& central
) {
    const auto state = migrator.state();
    require_same_chain(state, chain);
    const auto wanted = resolve_in(chain, state.applied.size(), target);
    if (wanted < state.applied.size()) {
        throw Error(
            ErrorKind::usage,
            "wrong_direction",
            fmt::format("the journal is at {}, which is later than {}", state.head(), target),
            "Run `tapline-agent journal downgrade` to go back."
        );
    }
    for (auto i = state.applied.size(); i < wanted; ++i) {
        require_central(chain[i], central);
    }
    // apply() finishes an interrupted downgrade of the head, and then applies the head again.
    const bool redo = !state.applied.empty() && state.unfinished == state.head();
    for (auto i = state.applied.size() - (redo ? 1 : 0); i < wanted; ++i) {
        migrator.apply(chain[i]);
    }
}

void downgrade_to(Migrator& migrator, std::string_view target, const CentralWord& central) {
    const auto state = migrator.state();
    auto ids = state.ids();
    if (!state.unfinished.empty() && state.unfinished != state.head()) {
        ids.push_back(state.unfinished);
    }
    const auto wanted = revision::resolve_user_target(ids, ids.size(), target);
    for (auto i = wanted; i < state.applied.size(); ++i) {
        require_revertible(state.applied[i], central);
    }
    for (auto i = wanted; i < ids.size(); ++i) {
        migrator.revert();
    }
}

}  // namespace

bool is_waiting(const Error& error) noexcept {
    const auto kind = error.kind();
    if (kind == ErrorKind::storage) {
        return error.code() != "sqlite" && error.code() != "revision_failed";
    }
    // The agent salvages a damaged journal by itself.
    return kind == ErrorKind::storage_busy || kind == ErrorKind::storage_full ||
           kind == ErrorKind::storage_corrupt || kind == ErrorKind::unreachable ||
           std::ranges::contains(waiting_refusals, error.code());
}

UserMigrateReport apply_user_revision(
    const fs::path& file, const revision::Revision& revision, const UserMigrateOptions& options
) {
    Migrator migrator(real_journal_path(file), options);
    migrator.apply(revision);
    return migrator.report();
}

UserMigrateReport revert_user_revision(const fs::path& file, const UserMigrateOptions& options) {
    Migrator migrator(real_journal_path(file), options);
    migrator.revert();
    return migrator.report();
}

void probe_tap_writes(const fs::path& file, const std::vector<std::string>& writer_statements) {
    const auto registered = read_statements(writer_statements);
    Database database(real_journal_path(file));
    database.exec(sql_small_cache);
    const Transaction rolled_back(database, Manners::readers_first);
    database.set_deadline(std::chrono::steady_clock::now() + migration_deadline / 2);
    try {
        require_probes(database, sampled_input(database, registered), saved_probes(database));
    } catch (const Error& error) {
        // A pour that the agent can't mark closes the tap too.
        if (error.code() == "breaks_agent") {
            throw Error(error.kind(), "breaks_writer", error.what(), error.hint());
        }
        throw;
    }
}

UserMigrateReport migrate_user_file(
    const fs::path& file,
    const std::vector<revision::Revision>& chain,
    revision::Direction direction,
    std::string_view target,
    const UserMigrateOptions& options
) {
    const auto real = owned_journal(file);
    const FileLock lock(real);
    auto offline = options;
    offline.ack_wait = {};  // no agent sends while we hold its lock
    Migrator migrator(real, std::move(offline));
    if (direction == revision::Direction::upgrade) {
        upgrade_to(migrator, chain, target, read_central_word(real));
    } else {
        downgrade_to(migrator, target, read_central_word(real));
    }
    return migrator.report();
}

UserMigrateReport stamp_user_file(
    const fs::path& file, const std::vector<revision::Revision>& chain, std::string_view target
) {
    const auto real = owned_journal(file);
    const FileLock lock(real);
    Database database(real);
    require_adopted(database);
    discard_steps(database, {});
    Transaction transaction(database);
    const auto state = read_user_state(database);
    const auto wanted = resolve_in(chain, std::min(state.applied.size(), chain.size()), target);
    const auto kept = std::min(wanted, common_length(state, chain));
    UserMigrateReport report;
    report.found = state.head();
    for (auto i = state.applied.size(); i > kept; --i) {
        log_stamp(database, state.applied[i - 1], revision::Direction::downgrade);
        report.revisions.push_back(state.applied[i - 1].revision);
    }
    for (auto i = kept; i < wanted; ++i) {
        log_stamp(database, upgrade_of(chain[i]).entry, revision::Direction::upgrade);
        report.revisions.push_back(chain[i].id);
    }
    clear_progress(database);
    transaction.commit();
    sync_file(JournalPaths(real).wal());
    report.current = wanted == 0 ? "" : chain[wanted - 1].id;
    return report;
}

}  // namespace tapline::journal
