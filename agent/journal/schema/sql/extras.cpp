#include "agent/journal/schema/sql/extras.hpp"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/file/difference.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/pours/rows.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_extras =
    "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite~_%' ESCAPE "
    "'~' AND name NOT LIKE 'tapline~_%' ESCAPE '~' AND sql IS NOT NULL AND NOT (type = 'table' AND "
    "name = 'pours' COLLATE NOCASE) AND NOT (?1 AND type = 'table' AND name = 'events' COLLATE "
    "NOCASE) ORDER BY rowid";

bool is_pours(std::string_view table) {
    return lower_case(table) == "pours";
}

bool moves(const Extra& extra) {
    return extra.type == "view" || extra.type == "trigger" ||
           (extra.type == "index" && is_pours(extra.table));
}

std::optional<std::string> error_of(Database& database, const Extra& extra) {
    if (extra.type == "view") {
        return view_error(database, extra.name);
    }
    return extra.type == "trigger" ? trigger_error(database, extra.table) : std::nullopt;
}

std::string describe(const Extra& extra) {
    return extra.type == "trigger" ? fmt::format("trigger {} on {}", extra.name, extra.table)
                                   : fmt::format("{} {}", extra.type, extra.name);
}

std::vector<const Extra*> in_order(const std::vector<Extra>& extras) {
    std::vector<const Extra*> order;
    for (const auto* type : {"index", "view", "trigger"}) {
        for (const auto& extra : extras) {
            if (extra.type == type && moves(extra)) {
                order.push_back(&extra);
            }
        }
    }
    return order;
}

constexpr std::string_view sql_refers_to_key =
    "SELECT 1 FROM pragma_foreign_key_list(?1) WHERE \"table\" = 'pours' COLLATE NOCASE AND \"to\" "
    "IS NULL";
constexpr std::string_view sql_key_is_text_id =
    "SELECT count(*) FROM pragma_table_info('pours') WHERE pk > 0 AND name = 'client_tx_id'";

/// `REFERENCES pours` means the primary key, which is seq after adoption.
void refuse_references_to_key(Database& database, const std::vector<Extra>& extras) {
    if (database.integer(sql_key_is_text_id) == 0) {
        return;
    }
    for (const auto& extra : extras) {
        if (extra.type != "table" ||
            !database.prepare(sql_refers_to_key).bind(1, std::string_view(extra.name)).step()) {
            continue;
        }
        throw FileError(
            "unknown_shape",
            fmt::format(
                "{}: table {} says REFERENCES pours without a column. An adopted journal has "
                "another primary key, so this foreign key would fail and could stop the tap",
                database.file().string(),
                extra.name
            ),
            "Nothing was changed. Recreate that table with REFERENCES pours(client_tx_id), then "
            "run this again.",
            {{describe(extra), "changed", "REFERENCES pours(client_tx_id)", extra.sql}}
        );
    }
}

}  // namespace

std::vector<Extra> read_extras(Database& database, std::string_view found) {
    std::vector<Extra> extras;
    auto row = database.prepare(sql_extras);
    row.bind(1, static_cast<std::int64_t>(found.starts_with("gen2") ? 1 : 0));
    while (row.step()) {
        if (row.text(0) != "table" || !row.text(1).starts_with("_tapline_")) {
            extras.push_back({row.text(0), row.text(1), row.text(2), row.text(3), true, {}});
        }
    }
    row.reset();
    for (auto& extra : extras) {
        extra.works = !error_of(database, extra);
        if (extra.type == "trigger" && extra.works) {
            const auto work = triggers_against_pours(database, extra.table);
            const auto against = work.find(lower_case(extra.name));
            extra.against_pours = against == work.end() ? "" : against->second;
        }
    }
    return extras;
}

void refuse_against_pours(Database& database, const std::vector<Extra>& extras) {
    refuse_references_to_key(database, extras);
    std::vector<Difference> refused;
    std::string first;
    for (const auto& extra : extras) {
        if (extra.against_pours.empty()) {
            continue;
        }
        if (first.empty()) {
            first = fmt::format("{} {}", describe(extra), extra.against_pours);
        }
        refused.push_back({describe(extra), "changed", "pours stay as they are", extra.sql});
    }
    if (refused.empty()) {
        return;
    }
    throw FileError(
        "unknown_shape",
        fmt::format(
            "{}: {}. Pours in an adopted journal can't be changed, so this trigger would fail and "
            "stop the tap from pouring",
            database.file().string(),
            first
        ),
        "Nothing was changed. Drop the trigger, then run this again. The agent itself deletes old "
        "pours that central has in a verified backup.",
        std::move(refused)
    );
}

void set_aside(Database& database, const std::vector<Extra>& extras) {
    auto order = in_order(extras);
    std::reverse(order.begin(), order.end());
    for (const auto* extra : order) {
        database.exec(fmt::format("DROP {} IF EXISTS {}", extra->type, quote_name(extra->name)));
    }
}

void put_back(Database& database, const std::vector<Extra>& extras) {
    std::vector<Difference> lost;
    const auto order = in_order(extras);
    for (const auto* extra : order) {
        try {
            database.exec(extra->sql);
        } catch (const Error& error) {
            if (error.kind() == ErrorKind::storage_busy) {
                throw;
            }
            lost.push_back({describe(*extra), "changed", extra->sql, error.what()});
        }
    }
    for (const auto* extra : order) {
        const auto error = extra->works ? error_of(database, *extra) : std::nullopt;
        if (error && lost.empty()) {
            lost.push_back({describe(*extra), "changed", extra->sql, *error});
        }
    }
    if (!lost.empty()) {
        throw FileError(
            "unknown_shape",
            fmt::format(
                "{}: {} wouldn't work after the migration",
                database.file().string(),
                lost.front().object
            ),
            "Somebody added it by hand. Drop it, or rewrite it without the columns that the "
            "migration removes, and run this again.",
            std::move(lost)
        );
    }
}

/// While it lives SQLite tells it what it compiles, and for which trigger.
class TriggerWatch {
  public:
    explicit TriggerWatch(const Database& database) : handle_(database.handle()) {
        sqlite3_set_authorizer(handle_, &TriggerWatch::note, this);
    }

    ~TriggerWatch() { sqlite3_set_authorizer(handle_, nullptr, nullptr); }

    TriggerWatch(const TriggerWatch&) = delete;
    TriggerWatch& operator=(const TriggerWatch&) = delete;

    std::map<std::string, std::string> against_pours;

  private:
    static int note(
        void* watch,
        int action,
        const char* table,
        const char* column,
        const char* /*schema*/,
        const char* trigger
    ) {
        if (trigger == nullptr || table == nullptr || lower_case(table) != "pours") {
            return SQLITE_OK;
        }
        auto& found = static_cast<TriggerWatch*>(watch)->against_pours;
        if (action == SQLITE_DELETE) {
            found.emplace(lower_case(trigger), "deletes pours");
        }
        const auto changed = lower_case(action == SQLITE_UPDATE && column != nullptr ? column : "");
        if (changed == "seq" || changed == "rowid" ||
            std::ranges::contains(hashed_columns(), changed)) {
            found.emplace(lower_case(trigger), fmt::format("changes {} of pours", changed));
        }
        return SQLITE_OK;
    }

    sqlite3* handle_;
};

std::optional<std::string> compile_error(Database& database, const std::string& sql) {
    try {
        [[maybe_unused]] const auto statement = database.prepare(sql);
        return std::nullopt;
    } catch (const Error& error) {
        return error.what();
    }
}

std::optional<std::string> view_error(Database& database, const std::string& view) {
    return compile_error(database, fmt::format("SELECT 1 FROM {}", quote_name(view)));
}

std::optional<std::string> trigger_error(Database& database, const std::string& table) {
    const auto name = quote_name(table);
    std::vector<std::string> assignments;
    for (const auto& column : column_names(database, table)) {
        assignments.push_back(fmt::format("{0} = {0}", quote_name(column)));
    }
    for (const auto& sql :
         {fmt::format("INSERT INTO {} DEFAULT VALUES", name),
          fmt::format("DELETE FROM {}", name),
          fmt::format("UPDATE {} SET {}", name, joined(assignments))}) {
        if (auto error = compile_error(database, sql)) {
            return error;
        }
    }
    return std::nullopt;
}

std::map<std::string, std::string> triggers_against_pours(
    Database& database, const std::string& table
) {
    TriggerWatch watch(database);
    std::ignore = trigger_error(database, table);
    return std::move(watch.against_pours);
}

}  // namespace tapline::journal
