#include "agent/salvage/added.hpp"

#include <functional>
#include <optional>
#include <string_view>

#include <fmt/format.h>

#include "agent/journal/file/database.hpp"
#include "agent/journal/pours/evidence_tables.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::salvage {

namespace {

/// A statement that fails must be undone, which journal_mode=OFF doesn't do.
constexpr std::string_view sql_undoable = "PRAGMA journal_mode=MEMORY; PRAGMA synchronous=OFF";
constexpr std::string_view sql_added_columns = "SELECT name FROM pragma_table_info(?1)";
/// A virtual table has made and filled its own.
constexpr std::string_view sql_is_shadow =
    "SELECT 1 FROM pragma_table_list WHERE name = ?1 AND type = 'shadow'";

constexpr std::string_view sql_has_counters =
    "SELECT count(*) FROM sqlite_schema WHERE name = 'sqlite_sequence'";
constexpr std::string_view sql_counter = "SELECT seq FROM sqlite_sequence WHERE name = ?1";
constexpr std::string_view sql_drop_lower_counter =
    "DELETE FROM sqlite_sequence WHERE name = ?1 AND seq < ?2";
constexpr std::string_view sql_add_counter =
    "INSERT INTO sqlite_sequence (name, seq) SELECT ?1, ?2 WHERE NOT EXISTS (SELECT 1 FROM "
    "sqlite_sequence WHERE name = ?1)";

/// Damage in an added object must not stop the salvage of the pours. A failing disk does.
bool succeeds(const std::function<void()>& work) {
    try {
        work();
        return true;
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::storage_full || error.code() == "io_error") {
            throw;
        }
        return false;
    }
}

void copy_table_rows(journal::Database& into, journal::Database& from, const std::string& table) {
    std::vector<std::string> names;
    auto column = into.prepare(sql_added_columns);
    column.bind(1, std::string_view(table));
    while (column.step()) {
        // SQLite takes an unknown name in double quotes for a text, unless it is qualified.
        names.push_back("t." + journal::quote_name(column.text(0)));
    }
    const auto places = joined(std::vector<std::string>(names.size(), "?"));
    const auto name = journal::quote_name(table);
    auto read =
        from.prepare(fmt::format("SELECT {} FROM {} AS t NOT INDEXED", joined(names), name));
    auto write = into.prepare(fmt::format("INSERT OR ABORT INTO {} VALUES ({})", name, places));
    while (read.step()) {
        for (int i = 0; i < static_cast<int>(names.size()); ++i) {
            write.bind(i + 1, read.value(i));
        }
        write.run();
    }
}

/// AUTOINCREMENT never gives a key twice, and a tap may build its pours' ids from those keys.
void copy_counter(journal::Database& into, journal::Database& from, std::string_view table) {
    if (into.integer(sql_has_counters) == 0) {
        return;
    }
    auto counter = from.prepare(sql_counter);
    if (counter.bind(1, table).step()) {
        for (const auto sql : {sql_drop_lower_counter, sql_add_counter}) {
            into.prepare(sql).bind(1, table).bind(2, counter.integer(0)).run();
        }
    }
}

bool is_shadow(journal::Database& into, std::string_view table) {
    return into.prepare(sql_is_shadow).bind(1, table).step();
}

bool create_added(journal::Database& into, const AddedObject& object) {
    // Only the first statement of the text is run.
    if (!object.sql.starts_with("CREATE ") || !succeeds([&] { into.prepare(object.sql).run(); })) {
        return false;
    }
    // A trigger that no longer compiles would refuse every pour.
    if (object.type == "trigger" && journal::trigger_error(into, "pours")) {
        into.exec("DROP TRIGGER IF EXISTS " + journal::quote_name(object.name));
        return false;
    }
    return true;
}

/// Copies each table up to its first damaged page. A journal works without the rest.
void copy_evidence(journal::Database& into, journal::Database& from) {
    if (!journal::has_evidence_tables(from)) {
        return;
    }
    journal::create_evidence_tables(into);
    for (const auto table : {journal::boot_evidence_table, journal::pour_evidence_table}) {
        succeeds([&] { copy_table_rows(into, from, std::string(table)); });
    }
    // From the report's row on, the numbers belong to other pours than in the damaged file.
    into.exec(R"sql(
DELETE FROM _tapline_pour WHERE seq >= (SELECT max(seq) FROM tapline_salvage);
UPDATE _tapline_boot
SET seen_through = min(seen_through, (SELECT max(seq) - 1 FROM tapline_salvage)))sql");
}

}  // namespace

std::vector<std::string> copy_added(
    const std::filesystem::path& into,
    const std::filesystem::path& damaged,
    const std::vector<AddedObject>& objects
) {
    journal::Database target(into);
    target.exec(sql_undoable);
    std::optional<journal::Database> source;
    succeeds([&] {
        source.emplace(damaged);
        for (const std::string pragma : {"PRAGMA user_version", "PRAGMA application_id"}) {
            target.exec(fmt::format("{}={}", pragma, source->integer(pragma)));
        }
    });
    std::vector<std::string> left;
    journal::Transaction transaction(target);
    if (source) {
        succeeds([&] { copy_evidence(target, *source); });
    }
    // Triggers come last, so that the copied rows don't fire them.
    for (const std::string_view type : {"table", "index", "view", "trigger"}) {
        for (const auto& object : objects) {
            if (object.type != type || (type == "table" && is_shadow(target, object.name))) {
                continue;
            }
            const auto copy_rows = [&] { copy_table_rows(target, *source, object.name); };
            const auto copy_key = [&] { copy_counter(target, *source, object.name); };
            bool whole = create_added(target, object);
            if (whole && type == "table") {
                const bool rows = source && succeeds(copy_rows);
                whole = source && succeeds(copy_key) && rows;
            }
            if (!whole) {
                left.push_back(object.title());
            }
        }
    }
    transaction.commit();
    return left;
}

}  // namespace tapline::salvage
