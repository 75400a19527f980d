#include "agent/salvage/layout.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/database.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/schema/flipped.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/schema.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "common/strings.hpp"

namespace tapline::salvage {

namespace {

constexpr std::string_view sql_layout_columns =
    "SELECT lower(name), upper(type) = 'REAL' FROM pragma_table_info('pours') ORDER BY cid";

constexpr std::string_view sql_all_columns =
    "SELECT name, type || CASE WHEN \"notnull\" AND dflt_value IS NOT NULL THEN ' NOT NULL' ELSE "
    "'' END, "
    "hidden, dflt_value FROM pragma_table_xinfo('pours') "
    "WHERE hidden IN (0, 3) ORDER BY cid";
constexpr std::string_view sql_has_column =
    "SELECT 1 FROM pragma_table_xinfo('pours') WHERE lower(name) = ?1";
constexpr std::string_view sql_seq_is_key =
    "SELECT pk FROM pragma_table_info('pours') WHERE lower(name) = 'seq'";
constexpr std::string_view sql_no_checks = "PRAGMA ignore_check_constraints=ON";
constexpr std::string_view sql_usual_row = "INSERT INTO pours DEFAULT VALUES";

std::vector<PourLayout::Place> columns_at(std::string_view revision) {
    auto scratch = journal::Database::scratch();
    journal::upgrade(scratch, revision);
    std::vector<PourLayout::Place> columns;
    auto row = scratch.prepare(sql_layout_columns);
    while (row.step()) {
        columns.push_back({row.text(0), row.integer(1) != 0});
    }
    return columns;
}

bool runs(journal::Database& scratch, std::string_view sql) {
    try {
        scratch.prepare(sql).run();
        return true;
    } catch (const Error&) {
        return false;
    }
}

/// SQLite reports an expression without the parentheses that it needs, and `DEFAULT (pint)` isn't
/// `DEFAULT pint`.
std::string default_clause(const std::string& text) {
    auto scratch = journal::Database::scratch();
    const bool bare = runs(scratch, fmt::format("CREATE TABLE t (c DEFAULT {}\n)", text));
    return bare ? " DEFAULT " + text : fmt::format(" DEFAULT ({}\n)", text);
}

/// False where a bit of a name has flipped. The columns then count by their usual places.
bool names_first_columns(journal::Database& scratch, const PourLayout& layout) {
    for (std::size_t i = 0; i < layout.fewest; ++i) {
        if (!scratch.prepare(sql_has_column)
                 .bind(1, std::string_view(layout.columns[i].name))
                 .step()) {
            return false;
        }
    }
    return true;
}

/// Whether another program has migrated the table, so that only the names identify its columns.
bool is_migrated(journal::Database& scratch, const PourLayout& layout, const std::string& create) {
    const auto columns = journal::read_column_info(scratch, "pours");
    const auto same_length = [](const auto& ours, const auto& column) {
        return ours.name.size() == column.name.size();
    };
    const auto end = layout.columns.begin() + static_cast<std::ptrdiff_t>(layout.fewest);
    const bool in_place = columns.size() >= layout.fewest &&
                          std::equal(layout.columns.begin(), end, columns.begin(), same_length);
    return !columns.empty() && !in_place && !journal::flipped_bits_in_pours(create);
}

/// Where seq stands in a record: first, unless somebody has rebuilt the table.
std::size_t place_of_seq(const PourLayout& layout) {
    const auto found = std::find(layout.order.begin(), layout.order.end(), 0);
    return found == layout.order.end() ? 0 : static_cast<std::size_t>(found - layout.order.begin());
}

}  // namespace

PourLayout pour_layout() {
    static const auto newest = columns_at("head");
    static const auto fewest = columns_at(journal::first_journal_revision).size();
    PourLayout layout;
    layout.columns = newest;
    layout.fewest = fewest;
    return layout;
}

PourLayout with_added_columns(PourLayout layout, const std::string& create) {
    constexpr std::size_t most_unknown = 16;
    auto scratch = journal::Database::scratch();
    try {
        // One statement, whatever a damaged page makes of the text.
        if (lower_case(create).starts_with("create table ")) {
            scratch.prepare(create).run();
            // Of an empty pour, which rules of somebody's may forbid.
            scratch.exec(sql_no_checks);
            // It fails for a default that calls a function of the tap's own.
            runs(scratch, sql_usual_row);
        }
        const bool migrated = is_migrated(scratch, layout, create);
        const bool by_name = migrated || names_first_columns(scratch, layout);
        if (migrated) {
            layout.has_seq = scratch.integer(sql_seq_is_key) != 0;
        }
        auto row = scratch.prepare(sql_all_columns);
        while (row.step()) {
            if (!by_name && layout.order.size() < layout.fewest) {
                layout.order.push_back(layout.order.size());
                continue;
            }
            const auto name = row.text(0);
            const auto ours = std::find_if(
                layout.columns.begin(),
                layout.columns.end(),
                [&](const PourLayout::Place& place) { return place.name == lower_case(name); }
            );
            if (ours != layout.columns.end()) {
                layout.order.push_back(static_cast<std::size_t>(ours - layout.columns.begin()));
            } else if (row.integer(2) != 0) {
                layout.order.push_back(PourLayout::computed);
            } else {
                layout.order.push_back(layout.columns.size() + layout.added.size());
                const auto quoted = journal::quote_name(name);
                auto usual = scratch.prepare(fmt::format("SELECT {} FROM pours", quoted));
                layout.added.push_back(
                    {name,
                     fmt::format(
                         "{} {}{}",
                         quoted,
                         row.text(1),
                         row.is_null(3) ? "" : default_clause(row.text(3))
                     ),
                     usual.step() ? usual.value(0) : Value()}
                );
            }
        }
        if (migrated) {
            const auto own = std::ranges::count_if(layout.order, [&](std::size_t at) {
                return at < layout.fewest;
            });
            layout.fewest = static_cast<std::size_t>(own);
        }
    } catch (const Error&) {
        layout.added.clear();
        layout.order.clear();
    }
    const bool told = !create.empty() && journal::has_object(scratch, "pours");
    layout.unknown = told ? 0 : most_unknown;
    return layout;
}

std::optional<FoundPour> to_pour(const PourLayout& layout, Seq seq, std::vector<Value> values) {
    // seq is the rowid, which stands outside of the record and is NULL within it.
    const auto named = layout.columns.size() + layout.added.size();
    const auto most = std::max(named, layout.order.size()) + layout.unknown;
    const auto seq_at = place_of_seq(layout);
    if (values.size() < layout.fewest || values.size() > most || seq_at >= values.size() ||
        (layout.has_seq && !std::holds_alternative<std::monostate>(values[seq_at]))) {
        return std::nullopt;
    }
    FoundPour found;
    found.pour.seq = seq;
    const auto ours = layout.columns.size();
    std::vector<Value> own(ours);
    for (std::size_t i = 0; i < values.size(); ++i) {
        const bool told = i < layout.order.size();
        const auto place = told ? layout.order[i] : i;
        if (place < ours) {
            own[place] = std::move(values[i]);
        } else if (place - ours < layout.added.size()) {
            found.more.push_back(std::move(values[i]));
        }
    }
    for (std::size_t i = 1; i < ours; ++i) {
        const auto& place = layout.columns[i];
        auto& value = own[i];
        if (place.name == "status") {
            const auto* text = std::get_if<Text>(&value);
            found.status = text == nullptr ? std::string() : text->bytes;
            continue;
        }
        if (place.name == "attempts") {
            const auto* number = std::get_if<std::int64_t>(&value);
            found.attempts = number == nullptr ? 0 : *number;
            continue;
        }
        if (const auto* whole = std::get_if<std::int64_t>(&value); whole != nullptr && place.real) {
            value = static_cast<double>(*whole);
        }
        if (!std::holds_alternative<std::monostate>(value)) {
            found.pour.columns.push_back({place.name, std::move(value)});
        }
    }
    std::sort(
        found.pour.columns.begin(),
        found.pour.columns.end(),
        [](const Column& a, const Column& b) { return a.name < b.name; }
    );
    return found;
}

}  // namespace tapline::salvage
