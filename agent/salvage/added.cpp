#include "agent/salvage/added.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "agent/journal/file/database.hpp"
#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/pours/evidence_tables.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/salvage/btree.hpp"
#include "agent/salvage/record.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/pour.hpp"
#include "common/strings.hpp"

namespace tapline::salvage {

namespace {

/// Calls `take` for each row on the readable pages below `root`, in no order. It gets the rowid, or
/// all values of a table WITHOUT ROWID, which begin with its primary key.
void for_each_key(
    Pages& pages, PageNumber root, const std::function<void(const std::vector<Value>&)>& take
) {
    std::vector<PageNumber> left{root};
    std::set<PageNumber> visited;
    std::vector<std::uint8_t> page;
    while (!left.empty()) {
        const PageNumber number = left.back();
        left.pop_back();
        if (number > pages.last_real() || !visited.insert(number).second ||
            !pages.read(number, page)) {
            continue;
        }
        const auto children = children_of(page, number);
        left.insert(left.end(), children.rbegin(), children.rend());
        const PageKind kind = kind_of(page, number);
        if (kind == PageKind::other || kind == PageKind::table_interior) {
            continue;
        }
        for (const CellPlace& place : cells_of(page, number, kind)) {
            const auto cell = place.counted
                                  ? read_cell(pages, page, kind, place.at, Overflow::follow)
                                  : std::nullopt;
            if (cell && kind == PageKind::table_leaf) {
                take({cell->rowid});
            } else if (const auto values = cell ? decode_record(cell->payload) : std::nullopt) {
                take(*values);
            }
        }
    }
}

/// A statement that fails must be undone, which journal_mode=OFF doesn't do.
constexpr std::string_view sql_undoable =
    "PRAGMA journal_mode=MEMORY; PRAGMA synchronous=OFF; PRAGMA ignore_check_constraints=ON";
constexpr std::string_view sql_key_without_rowid = R"sql(
SELECT c.name FROM pragma_table_list(?1) AS t, pragma_table_info(?1) AS c WHERE t.wr AND c.pk ORDER BY c.pk)sql";
constexpr std::string_view sql_root_page =
    "SELECT rootpage FROM sqlite_schema WHERE type = 'table' AND name = ?1";
/// A virtual table has made and filled its own.
constexpr std::string_view sql_is_shadow =
    "SELECT 1 FROM pragma_table_list WHERE name = ?1 AND type = 'shadow'";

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

class RowCopier {
  public:
    RowCopier(journal::Database& into, journal::Database& from, const std::string& table)
        : into_(into), from_(from), table_(table), name_(journal::quote_name(table)) {
        for (const auto& name : journal::column_names(into, table)) {
            // SQLite takes an unknown name in double quotes for a text, unless it is qualified.
            columns_.push_back("t." + journal::quote_name(name));
        }
    }

    /// Ends with an error at the first damaged page.
    void copy_in_order() {
        auto read = select("");
        auto write = insert();
        copy(read, write);
    }

    /// Starts again and fetches each row by its key, which passes no other row's page.
    void copy_by_key(Pages& pages) {
        auto key = all_texts(from_.prepare(sql_key_without_rowid).bind(1, table_));
        for (std::string& column : key) {
            column = "t." + journal::quote_name(column) + " = ?";
        }
        auto read = select("WHERE " + (key.empty() ? "t._rowid_ = ?" : joined(key, " AND ")));
        auto write = insert();
        const auto root = first_integer(from_.prepare(sql_root_page).bind(1, table_));
        into_.exec("DELETE FROM " + name_);
        for_each_key(pages, static_cast<PageNumber>(root), [&](const std::vector<Value>& values) {
            succeeds([&] {
                const journal::ResetAtExit reset_read(read);
                const journal::ResetAtExit reset_write(write);
                for (int i = 0; i < read.parameter_count(); ++i) {
                    const auto place = static_cast<std::size_t>(i);
                    read.bind(i + 1, place < values.size() ? values[place] : Value());
                }
                copy(read, write);
            });
        });
    }

    /// Whether a row could be read, but broke a rule of its table as our SQLite evaluates it.
    [[nodiscard]] bool has_refused_row() const { return has_refused_row_; }

  private:
    journal::Statement select(const std::string& condition) {
        return from_.prepare(
            fmt::format("SELECT {} FROM {} AS t NOT INDEXED {}", joined(columns_), name_, condition)
        );
    }

    journal::Statement insert() {
        const auto places = joined(std::vector<std::string>(columns_.size(), "?"));
        // Only damage makes a key appear twice. A virtual table takes no such clause.
        const bool is_virtual = journal::table_sql(into_, table_).starts_with("CREATE VIRTUAL");
        return into_.prepare(fmt::format(
            "INSERT OR ABORT INTO {} VALUES ({}) {}",
            name_,
            places,
            is_virtual ? "" : "ON CONFLICT DO NOTHING"
        ));
    }

    void copy(journal::Statement& read, journal::Statement& write) {
        while (read.step()) {
            for (int i = 0; i < static_cast<int>(columns_.size()); ++i) {
                write.bind(i + 1, read.value(i));
            }
            has_refused_row_ |= !succeeds([&write] { write.run(); });
        }
    }

    journal::Database& into_;
    journal::Database& from_;
    std::string table_;
    std::string name_;
    std::vector<std::string> columns_;
    bool has_refused_row_ = false;
};

enum class Copied { all, all_readable, not_all_readable };

Copied copy_table_rows(
    journal::Database& into, journal::Database& from, Pages& pages, const std::string& table
) {
    RowCopier copier(into, from, table);
    const bool is_sound = succeeds([&] { copier.copy_in_order(); });
    if (!is_sound) {
        succeeds([&] { copier.copy_by_key(pages); });
    }
    return copier.has_refused_row() ? Copied::not_all_readable
           : is_sound               ? Copied::all
                                    : Copied::all_readable;
}

[[noreturn]] void refuse_lost_rows(const AddedObject& table) {
    throw Error(
        ErrorKind::refused,
        "would_lose_rows",
        fmt::format(
            "the journal is damaged, but a salvage would lose readable rows of the {}, which "
            "break its rules in the agent's SQLite",
            printable(table.title())
        ),
        "Nothing was changed. Save that table with the tap's own SQLite. Then stop the agent, and "
        "run `sudo tapline-agent journal salvage FILE --drop-unreadable`."
    );
}

/// AUTOINCREMENT never gives a key twice, and a tap may build its pours' ids from those keys.
void copy_counter(journal::Database& into, journal::Database& from, std::string_view table) {
    if (!journal::has_table(into, "sqlite_sequence")) {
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

/// A journal works without the rows that are lost.
void copy_evidence(journal::Database& into, journal::Database& from, Pages& pages) {
    if (!journal::has_evidence_tables(from)) {
        return;
    }
    journal::create_evidence_tables(into);
    for (const auto table : {journal::boot_evidence_table, journal::pour_evidence_table}) {
        copy_table_rows(into, from, pages, std::string(table));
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
    Pages& pages,
    const std::vector<AddedObject>& objects,
    bool may_lose_rows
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
        succeeds([&] { copy_evidence(target, *source, pages); });
    }
    const auto copy_whole_table = [&](const AddedObject& table) {
        const Copied rows =
            source ? copy_table_rows(target, *source, pages, table.name) : Copied::all_readable;
        if (rows == Copied::not_all_readable && !may_lose_rows) {
            refuse_lost_rows(table);
        }
        return source && succeeds([&] { copy_counter(target, *source, table.name); }) &&
               rows == Copied::all;
    };
    // Triggers come last, so that the copied rows don't fire them.
    for (const std::string_view type : {"table", "index", "view", "trigger"}) {
        for (const auto& object : objects) {
            if (object.type != type || (type == "table" && is_shadow(target, object.name))) {
                continue;
            }
            if (!create_added(target, object) || (type == "table" && !copy_whole_table(object))) {
                left.push_back(object.title());
            }
        }
    }
    // Without their records, rows of a program's own table would be sent again.
    if (std::ranges::contains(left, "table _tapline_row")) {
        succeeds([&] {
            target.exec(
                "UPDATE _tapline_source SET value = 'the list of its sent rows was damaged' WHERE "
                "name = 'question'"
            );
        });
    }
    transaction.commit();
    return left;
}

}  // namespace tapline::salvage
