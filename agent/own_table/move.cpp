#include "agent/own_table/move.hpp"

#include <algorithm>
#include <set>
#include <vector>

#include <fmt/format.h>

#include "agent/journal/file/damaged_files.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/file/wal_mode.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/revisions/sandbox.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/journal/schema/ledger.hpp"
#include "agent/journal/schema/repair/manual_triggers.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/own_table/connect.hpp"
#include "agent/own_table/location.hpp"
#include "agent/own_table/old_records.hpp"
#include "agent/own_table/snapshot.hpp"
#include "agent/own_table/table_query.hpp"
#include "common/log.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::own_table {

namespace {

namespace fs = std::filesystem;
using journal::Database;
using journal::quote_name;

/// The newest pours that show how the program treats its rows.
constexpr std::int64_t telling_pours = 8;

// Ids of test pours and refusals begin with "tapline-", and a pour entered by hand has no time
// here.
constexpr std::string_view sql_has_other_writer = R"sql(
SELECT count(*) FROM (SELECT client_tx_id AS id, recorded_at FROM pours ORDER BY seq DESC LIMIT ?2)
WHERE recorded_at IS NOT NULL AND instr(id, ?1) IS NOT 1 AND instr(id, 'tapline-') IS NOT 1)sql";
constexpr std::string_view sql_objects = R"sql(
SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE sql IS NOT NULL AND name NOT GLOB 'sqlite_*'
ORDER BY type <> 'table', type = 'trigger', rowid)sql";

struct SchemaObject {
    std::string type;
    std::string name;  ///< in lower case, as is the table
    std::string table;
    std::string sql;
};

std::vector<SchemaObject> objects_of(Database& database) {
    std::vector<SchemaObject> objects;
    for (auto row = database.prepare(sql_objects); row.step();) {
        objects.push_back(
            {row.text(0), lower_case(row.text(1)), lower_case(row.text(2)), row.text(3)}
        );
    }
    return objects;
}

void add_names(std::set<std::string>& names, const std::string& sql) {
    for (const auto& token : revision::tokenize(sql, revision::Dialect::sqlite)) {
        names.insert(lower_case(trimmed(token.text, "\"'`[]")));
    }
}

bool is_ours(const std::string& name) {
    return name == "pours" || journal::is_reserved_name(name);
}

void copy_rows(Database& from, Database& into, const std::string& table, const std::string& rest) {
    auto columns = journal::column_names(into, table);
    std::erase_if(columns, [&](const std::string& name) { return name == "seq" && !rest.empty(); });
    std::ranges::transform(columns, columns.begin(), quote_name);
    const std::string name = quote_name(table);
    auto row = from.prepare(fmt::format("SELECT {} FROM {} {}", joined(columns), name, rest));
    auto insert = into.prepare(fmt::format(
        "INSERT INTO {} ({}) VALUES ({})",
        name,
        joined(columns),
        joined(std::vector<std::string>(columns.size(), "?"))
    ));
    while (row.step()) {
        for (int i = 0; i < std::ssize(columns); ++i) {
            insert.bind(i + 1, row.value(i));
        }
        insert.run();
    }
}

/// Besides our own objects, the journal needs those that `pours` and the user's revisions name.
void copy_objects(Database& from, Database& into, const std::string& programs_table) {
    const auto objects = objects_of(from);
    std::set<std::string> named;
    for (const SchemaObject& object : objects) {
        add_names(named, object.table == "pours" ? object.sql : "");
    }
    for (const auto& entry : journal::read_ledger(from, "_tapline_user_revision")) {
        add_names(named, entry.downgrade_sql);
    }
    named.erase(programs_table);
    for (const auto& [type, name, table, sql] : objects) {
        if (name.starts_with("_tapline_source") || table.starts_with("_tapline_source") ||
            name == "_tapline_manual_trigger" || !(is_ours(table) || named.contains(table))) {
            continue;
        }
        into.exec(sql);
        if (type == "table") {
            copy_rows(from, into, name, "");
        } else if (type == "trigger" && journal::trigger_error(into, table) && !is_ours(name)) {
            into.exec("DROP TRIGGER " + quote_name(name));  // It uses the program's table.
        }
    }
}

/// The files beside the journal, with the rest of their names.
std::vector<std::pair<fs::path, std::string>> side_files(const fs::path& file) {
    std::vector<std::pair<fs::path, std::string>> found;
    for (const auto& entry : fs::directory_iterator(file.parent_path())) {
        const std::string name = entry.path().string();
        if (name.starts_with(file.string() + ".tapline")) {
            found.emplace_back(entry.path(), name.substr(file.string().size()));
        }
    }
    return found;
}

void refuse_other_writers(Database& file, const OldRecords& old) {
    const auto triggers = journal::find_manual_triggers(file);
    const bool has_other_writer =
        old.has_journal() && journal::lost_manual_triggers(file).empty() &&
        (journal::read_ledger(file).front().found != "empty" ||
         journal::first_integer(file.prepare(sql_has_other_writer)
                                    .bind(1, old.source() ? old.source()->id : "tapline-")
                                    .bind(2, telling_pours)) > 0);
    if (has_other_writer || !triggers.empty()) {
        throw Error(
            ErrorKind::refused,
            "journal_in_use",
            fmt::format(
                "{} is a journal, and {} inserts into its table pours",
                file.file().string(),
                triggers.empty() ? "a program" : "the trigger " + printable(triggers.begin()->first)
            ),
            "Nothing was changed, and those pours are still sent. A connected file has no such "
            "table, so first drop that trigger, or have the program use a file of its own."
        );
    }
}

/// The agent must be the first to open a journal in the ordinary way after a power cut.
std::optional<Source> source_in(const fs::path& file) {
    std::optional<Source> source;
    if (journal::file_exists(file)) {
        read_whole(file, [&source](Database& database) { source = read_source(database); });
    }
    return source;
}

std::optional<Source> old_source_of(const fs::path& real_file) {
    return source_in(real_file).or_else([&real_file] {
        return source_in(journal::JournalPaths(real_file).ledger());
    });
}

}  // namespace

bool holds_journal(const fs::path& real_file) {
    bool holds = journal::file_exists(journal::JournalPaths(real_file).ledger());
    read_whole(real_file, [&holds](Database& database) {
        holds |= journal::has_table(database, "tapline_journal") || read_source(database);
    });
    return holds;
}

void require_kept_rows(const fs::path& real_file, const Definition& definition) {
    Database file(real_file);
    const auto snapshot = journal::hold_snapshot(file);
    const auto pours = OldRecords(file).newest_pours(telling_pours);
    TableQuery query(file, definition);
    std::vector<Position> kept;
    for (const Record& pour : pours) {
        // An id has only the end of a long key.
        for (std::int64_t offset = -1; offset < telling_pours * 4; ++offset) {
            auto row = offset < 0 ? query.row_with_key(pour.key) : query.row_from_end(offset);
            if (!row || std::ranges::contains(kept, row->position)) {
                continue;
            }
            query.evaluate(*row);
            if (is_same_pour(row->print, pour.print) ||
                is_same_moment(row->print.time_us, pour.print.time_us)) {
                kept.push_back(row->position);
                break;
            }
        }
    }
    // Staff may have deleted a pour or two.
    if (kept.size() * 4 < pours.size() * 3 || query.is_keyed_by_tap()) {
        throw Error(
            ErrorKind::refused,
            "rows_not_kept",
            fmt::format(
                "the program seems to delete or overwrite the rows of {}, which has {} of its {} "
                "newest pours",
                printable(definition.table),
                kept.size(),
                pours.size()
            ),
            fmt::format(
                "Nothing was changed, and the file keeps its triggers. {} If it has only just "
                "pruned old rows, try again after {} more pours.",
                write_to_journal_advice,
                telling_pours
            )
        );
    }
}

std::unique_ptr<journal::FileLock> lock_journal(const fs::path& real_file) {
    auto lock = std::make_unique<journal::FileLock>(real_file);
    if (lock->left_behind()) {
        lock->keep_mark();
    }
    static_cast<void>(journal::after_last_stop(real_file, *lock));
    return lock;
}

void copy_journal(const fs::path& new_journal) {
    const fs::path real_file = program_file_of(new_journal);
    Database file(real_file);
    const auto snapshot = journal::hold_snapshot(file);
    OldRecords old(file);
    refuse_other_writers(file, old);
    for (const auto& [path, suffix] : side_files(real_file)) {
        if (suffix != ".tapline.lock" && suffix != ".tapline.reserve" &&
            !suffix.starts_with(".tapline.source")) {
            fs::copy(path, new_journal.string() + suffix, fs::copy_options::recursive);
        }
    }
    if (!old.has_journal()) {
        journal::adopt(new_journal);
    }
    Database moved(new_journal, {.create = true});
    fs::permissions(new_journal, fs::perms::owner_read | fs::perms::owner_write);
    journal::Transaction transaction(moved);
    Source source = old.source().value_or(Source());
    if (old.has_journal()) {
        copy_objects(file, moved, lower_case(source.table));
    } else if (journal::has_column(file, "pours", "legacy_status")) {
        copy_rows(file, moved, "pours", "WHERE status IN ('new', 'held') ORDER BY seq");
    }
    Records(moved).create();
    if (old.source() && !old.copy_to(moved)) {
        source.question = "the list of its sent rows was lost";
    }
    source.format = reading_format;
    source.oldest_us = Records(moved).oldest_us();
    source.has_leftovers = source.has_glass = true;
    // The first reading takes the present ones from the table.
    source.top_key = source.highest_key = source.first_top_key = unknown_key;
    store_source(moved, source);
    transaction.commit();
    journal::switch_to_wal(moved);
    test_stop_at("table.journal_copied");
}

void drop_triggers(Database& database, const std::string& pattern) {
    auto names =
        database.prepare("SELECT name FROM sqlite_schema WHERE type = 'trigger' AND name GLOB ?1");
    for (const std::string& name : journal::all_texts(names.bind(1, pattern))) {
        database.exec("DROP TRIGGER " + quote_name(name));
    }
}

void remove_leftovers(const fs::path& journal) {
    const fs::path real_file = journal::real_journal_path(program_file_of(journal));
    const journal::AsOwner as_owner(journal);
    const auto source = source_in(journal);
    const bool has_ledger = journal::file_exists(journal::JournalPaths(real_file).ledger());
    // A restore of the program's file may bring them back.
    const auto old = source_in(real_file);
    if (!source || !(source->has_leftovers || has_ledger || old)) {
        return;
    }
    test_stop_at("table.published");
    Database moved(journal);
    moved.exec("PRAGMA synchronous=FULL");
    if (!source->has_leftovers && (has_ledger || old->id != source->id)) {
        moved.exec(
            "UPDATE _tapline_source SET value = 'an older agent may have sent some of its rows' "
            "WHERE name = 'question'"
        );
    }
    Database file(real_file);
    file.exec("PRAGMA synchronous=FULL; PRAGMA secure_delete=FAST");
    journal::Transaction transaction(file);
    drop_triggers(file, "_tapline*");
    drop_triggers(file, "tapline_*");
    const auto objects = objects_of(file);
    std::set<std::string> named;
    for (const auto& [type, name, table, sql] : objects) {
        add_names(named, is_ours(name) || type == "index" ? "" : sql);
    }
    if (!journal::has_column(file, "pours", "legacy_status")) {
        named.insert("pours");
    }
    for (const auto& [type, name, table, sql] : objects) {
        if (type == "table" && is_ours(name) && !named.contains(name)) {
            file.exec("DROP TABLE " + quote_name(name));
        }
    }
    transaction.commit();
    test_stop_at("table.leftovers_dropped");
    for (const auto& [path, suffix] : side_files(real_file)) {
        fs::remove_all(path);
    }
    moved.exec("UPDATE _tapline_source SET value = '0' WHERE name = 'has_leftovers'");
}

bool has_old_connection(const fs::path& file) {
    try {
        const journal::AsOwner as_owner(file);
        const auto source = old_source_of(journal::real_journal_path(file));
        return source && source->format == trigger_format && !source->is_stopped;
    } catch (const Error&) {
        return false;  // The agent meets the same trouble, and reports it.
    }
}

void move_journal(const fs::path& file, const fs::path& state_dir) {
    const fs::path real_file = journal::real_journal_path(file);
    std::unique_ptr<journal::FileLock> lock;
    {
        const journal::AsOwner as_owner(real_file);
        const Source source = old_source_of(real_file).value();
        lock = lock_journal(real_file);
        require_kept_rows(real_file, source);
    }
    NewDirectory directory(real_file, state_dir);
    {
        const journal::AsOwner as_owner(real_file);
        copy_journal(directory.journal());
    }
    const fs::path journal = directory.publish();
    lock.reset();
    remove_leftovers(journal);
}

}  // namespace tapline::own_table
