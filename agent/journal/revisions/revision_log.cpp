#include "agent/journal/revisions/revision_log.hpp"

#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/version.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view progress_table = "_tapline_user_progress";
constexpr std::string_view sql_create_progress =
    "CREATE TABLE IF NOT EXISTS _tapline_user_progress (id INTEGER PRIMARY KEY, "
    "revision TEXT NOT NULL, revises TEXT NOT NULL, digest TEXT NOT NULL, "
    "downgrade_sql TEXT NOT NULL, kind TEXT NOT NULL, next_statement INTEGER NOT NULL)";
constexpr std::string_view sql_save_progress =
    "INSERT OR REPLACE INTO _tapline_user_progress (id, revision, revises, digest, downgrade_sql, "
    "kind, next_statement) VALUES (1, ?1, ?2, ?3, ?4, ?5, ?6)";
constexpr std::string_view sql_read_progress =
    "SELECT revision, revises, digest, downgrade_sql, kind, next_statement "
    "FROM _tapline_user_progress";

std::string_view kind_name(Migration::Kind kind) {
    switch (kind) {
        case Migration::Kind::upgrade:
            return "upgrade";
        case Migration::Kind::downgrade:
            return "downgrade";
        case Migration::Kind::undo:
            break;
    }
    return "undo";
}

void append_user_log(Database& database, LogEntry entry, bool applies) {
    entry.found = applies ? entry.revises : entry.revision;
    entry.current_after = applies ? entry.revision : entry.revises;
    entry.first_seq = database.integer("SELECT max(seq) FROM pours") + 1;
    entry.agent_version = version;
    if (!applies) {
        entry.downgrade_sql.clear();
    }
    append_ledger(database, entry, user_log_table);
}

}  // namespace

std::string UserRevisionState::head() const {
    return applied.empty() ? std::string() : applied.back().revision;
}

std::vector<std::string> UserRevisionState::ids() const {
    std::vector<std::string> result;
    result.reserve(applied.size());
    for (const auto& entry : applied) {
        result.push_back(entry.revision);
    }
    return result;
}

std::string UserRevisionState::chain_digest() const {
    std::string digest;
    for (const auto& entry : applied) {
        digest = revision::chain_digest(digest, entry.digest);
    }
    return digest;
}

std::string UserRevisionState::revision_at(Seq seq) const {
    std::string id;
    for (const auto& entry : applied) {
        if (entry.first_seq <= seq) {
            id = entry.revision;
        }
    }
    return id;
}

UserRevisionState read_user_state(Database& database) {
    UserRevisionState state;
    const auto snapshot = hold_snapshot(database);
    state.log = read_ledger(database, user_log_table);
    for (const auto& entry : state.log) {
        if (entry.current_after == entry.revision) {
            state.applied.push_back(entry);
        } else if (!state.applied.empty()) {
            state.applied.pop_back();
        }
    }
    if (const auto progress = read_progress(database)) {
        state.unfinished = progress->entry.revision;
    }
    return state;
}

UserRevisionState read_user_state(const std::filesystem::path& file) {
    const auto real = real_journal_path(file);
    require_file(real);
    become_owner(real);
    Database database(real);
    return read_user_state(database);
}

Migration upgrade_of(const revision::Revision& revision) {
    Migration migration;
    migration.entry.revision = revision.id;
    migration.entry.revises = revision.revises.empty() ? "" : revision.revises.front();
    migration.entry.digest = revision::digest(revision);
    migration.entry.downgrade_sql = revision.irreversible ? "" : revision.downgrade.raw;
    migration.section = revision.upgrade;
    migration.file = revision.file;
    return migration;
}

Migration downgrade_of(const LogEntry& entry) {
    if (entry.downgrade_sql.empty()) {
        throw Error(
            ErrorKind::refused,
            "irreversible",
            fmt::format("journal revision {} is irreversible", entry.revision),
            "Write a new revision that makes the change you need, or change the journal by hand "
            "and run `tapline-agent journal stamp`."
        );
    }
    return {
        Migration::Kind::downgrade,
        entry,
        revision::parse_section(
            entry.downgrade_sql,
            revision::Dialect::sqlite,
            revision::Direction::downgrade,
            "the stored downgrade of " + entry.revision
        )};
}

std::optional<Migration> read_progress(Database& database) {
    if (!has_table(database, progress_table)) {
        return std::nullopt;
    }
    auto row = database.prepare(sql_read_progress);
    if (!row.step()) {
        return std::nullopt;
    }
    Migration migration;
    migration.entry.revision = row.text(0);
    migration.entry.revises = row.text(1);
    migration.entry.digest = row.text(2);
    migration.entry.downgrade_sql = row.text(3);
    for (const auto kind : {Migration::Kind::downgrade, Migration::Kind::undo}) {
        if (row.text(4) == kind_name(kind)) {
            migration.kind = kind;
        }
    }
    migration.next_statement = static_cast<std::size_t>(row.integer(5));
    return migration;
}

void save_progress(Database& database, const Migration& migration, std::size_t next_statement) {
    database.exec(sql_create_progress);
    database.prepare(sql_save_progress)
        .bind(1, migration.entry.revision)
        .bind(2, migration.entry.revises)
        .bind(3, migration.entry.digest)
        .bind(4, migration.entry.downgrade_sql)
        .bind(5, kind_name(migration.kind))
        .bind(6, static_cast<std::int64_t>(next_statement))
        .run();
}

void clear_progress(Database& database) {
    if (has_table(database, progress_table)) {
        database.exec("DELETE FROM _tapline_user_progress");
    }
}

void log_migration(Database& database, const Migration& migration, std::chrono::milliseconds took) {
    clear_progress(database);
    if (migration.kind != Migration::Kind::undo) {
        LogEntry entry = migration.entry;
        entry.direction = kind_name(migration.kind);
        entry.duration_ms = took.count();
        append_user_log(database, std::move(entry), migration.kind == Migration::Kind::upgrade);
    }
}

void log_stamp(Database& database, const LogEntry& entry, revision::Direction direction) {
    LogEntry stamped = entry;
    stamped.direction = "stamp";
    stamped.duration_ms = 0;
    append_user_log(database, std::move(stamped), direction == revision::Direction::upgrade);
}

}  // namespace tapline::journal
