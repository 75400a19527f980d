#include "agent/journal/schema/added_columns.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/run_section.hpp"
#include "agent/journal/schema/sql/create_parts.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/pour.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_pours_columns =
    "SELECT name, hidden FROM pragma_table_xinfo('pours') ORDER BY cid";
/// Sections that make `pours` anew by hand, all of them released, do it between these two.
constexpr std::string_view old_pours = "tapline_old";
constexpr std::string_view sql_set_aside = "ALTER TABLE pours RENAME TO tapline_old";
constexpr std::string_view sql_drop_old = "DROP TABLE tapline_old";

constexpr std::string_view sql_fill_by_id =
    "UPDATE pours SET ({0}) = (SELECT {1} FROM tapline_old AS o WHERE o.client_tx_id = "
    "pours.client_tx_id) WHERE client_tx_id IS NOT NULL";
/// Pours without an id may get other numbers, and keep their order: those that were at j0001 before
/// (tapline_left) come first.
constexpr std::string_view sql_pair_nameless =
    "CREATE TABLE tapline_pairs (new INTEGER PRIMARY KEY, old INTEGER NOT NULL);"
    "INSERT INTO tapline_pairs (new, old) SELECT n.place, o.place FROM "
    "(SELECT rowid AS place, row_number() OVER (ORDER BY rowid) AS turn FROM pours "
    "WHERE client_tx_id IS NULL) AS n JOIN "
    "(SELECT rowid AS place, row_number() OVER (ORDER BY {0}, rowid) AS turn FROM tapline_old "
    "WHERE client_tx_id IS NULL) AS o ON o.turn = n.turn";
constexpr std::string_view was_never_there =
    "NOT EXISTS (SELECT 1 FROM tapline_left AS l WHERE l.seq = tapline_old.rowid AND "
    "l.client_tx_id IS NULL)";
constexpr std::string_view sql_fill_nameless =
    "UPDATE pours SET ({0}) = (SELECT {1} FROM tapline_pairs AS p JOIN tapline_old AS o "
    "ON o.rowid = p.old WHERE p.new = pours.rowid) WHERE client_tx_id IS NULL";
constexpr std::string_view sql_drop_pairs = "DROP TABLE tapline_pairs";

/// Takes the added columns from `tapline_old` into the new `pours`, between two statements of a
/// section.
class ColumnPreserver {
  public:
    /// numbers_anew: the section may give other rowids.
    ColumnPreserver(Database& database, std::vector<AddedColumn> added, bool numbers_anew)
        : database_(database), added_(std::move(added)), numbers_anew_(numbers_anew) {}

    void before(const std::string& statement) {
        if (added_.empty()) {
            return;
        }
        if (!made_ && has_table(database_, old_pours) && has_table(database_, "pours")) {
            add_columns(database_, "pours", added_);
            made_ = true;
        }
        if (statement == sql_drop_old) {
            fill();
        }
    }

  private:
    void fill() {
        std::vector<std::string> to;
        std::vector<std::string> from;
        for (const auto& column : added_) {
            if (column.stored) {
                to.push_back(quote_name(column.name));
                from.push_back("o." + to.back());
            }
        }
        if (to.empty()) {
            return;
        }
        const auto names = joined(to);
        const auto values = joined(from);
        const bool left = numbers_anew_ && has_table(database_, left_table.name);
        database_.exec(fmt::format(sql_fill_by_id, names, values));
        database_.exec(fmt::format(sql_pair_nameless, left ? was_never_there : "0"));
        database_.exec(fmt::format(sql_fill_nameless, names, values));
        database_.exec(sql_drop_pairs);
    }

    Database& database_;
    std::vector<AddedColumn> added_;
    bool numbers_anew_;
    bool made_ = false;
};

bool rebuilds_pours(const revision::Section& section) {
    return std::any_of(
        section.statements.begin(),
        section.statements.end(),
        [](const revision::Statement& each) { return each.text == sql_set_aside; }
    );
}

}  // namespace

std::string pours_definition(Database& database) {
    return table_sql(database, "pours");
}

std::vector<AddedColumn> added_columns(Database& database, const std::string& shape) {
    const auto known = columns_of_shape(shape);
    const auto written = columns_of_create(pours_definition(database));
    std::vector<AddedColumn> added;
    auto row = database.prepare(sql_pours_columns);
    while (row.step()) {
        const auto name = row.text(0);
        const auto text =
            std::find_if(written.begin(), written.end(), [&](const ColumnText& column) {
                return column.name == lower_case(name);
            });
        if (!known.contains(lower_case(name))) {
            // Without a definition add_columns refuses it; nothing is lost in silence.
            const auto definition = text == written.end() ? std::string() : text->definition;
            added.push_back({name, definition, row.integer(1) == 0});
        }
    }
    return added;
}

std::vector<std::string> columns_to_send(Database& database, const std::string& revision) {
    std::vector<std::string> names;
    std::vector<std::string> others;
    for (const auto& column : added_columns(database, revision)) {
        const auto& name = column.name;
        const bool fits = !name.empty() && name.size() <= wire::max_name_bytes &&
                          is_valid_utf8(name) && names.size() < wire::max_columns;
        if (column.stored) {
            (fits ? names : others).push_back(name);
        }
    }
    if (!others.empty()) {
        spdlog::warn(
            "{}: pours are sent without {} of the columns that somebody added to the table pours, "
            "starting with {}. Central accepts at most {} columns with names of at most {} bytes",
            database.file().string(),
            others.size(),
            printable(quote_name(others.front())),
            wire::max_columns,
            wire::max_name_bytes
        );
    }
    std::sort(names.begin(), names.end());
    return names;
}

void add_columns(
    Database& database, std::string_view table, const std::vector<AddedColumn>& columns
) {
    for (const auto& column : columns) {
        try {
            database.exec(fmt::format("ALTER TABLE {} ADD COLUMN {}", table, column.definition));
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::storage) {
                throw;
            }
            throw Error(
                ErrorKind::refused,
                "column_lost",
                fmt::format(
                    "{}: somebody added {} to the table pours, and that column can't be migrated: "
                    "{}",
                    database.file().string(),
                    quote_name(column.name),
                    error.what()
                ),
                "Nothing was changed. If nobody needs that column any more, drop it with ALTER "
                "TABLE pours DROP COLUMN, then run this again."
            );
        }
    }
}

void run_preserving_added_columns(
    Database& database,
    const revision::Revision& revision,
    revision::Direction direction,
    const std::function<void(std::size_t number)>& before
) {
    const auto& section = revision.section(direction);
    std::vector<AddedColumn> added;
    if (rebuilds_pours(section)) {
        const bool up = direction == revision::Direction::upgrade;
        added = added_columns(database, up ? revision.revises.front() : revision.id);
    }
    ColumnPreserver preserver(database, std::move(added), revision.id == first_journal_revision);
    run_statements(
        database,
        section,
        [&](std::size_t number) {
            if (before) {
                before(number);
            }
            preserver.before(section.statements[number - 1].text);
        },
        LostColumns::kept
    );
}

}  // namespace tapline::journal
