#include "agent/journal/schema/compiles.hpp"

#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/schema/extras.hpp"
#include "common/error.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_column_names = "SELECT name FROM pragma_table_info(?1)";

}  // namespace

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
        if (trigger == nullptr || table == nullptr || normal_name(table) != "pours") {
            return SQLITE_OK;
        }
        auto& found = static_cast<TriggerWatch*>(watch)->against_pours;
        if (action == SQLITE_DELETE) {
            found.emplace(normal_name(trigger), "deletes pours");
        }
        const auto changed =
            normal_name(action == SQLITE_UPDATE && column != nullptr ? column : "");
        if (!changed.empty() && changed != "status" && changed != "attempts") {
            found.emplace(normal_name(trigger), fmt::format("changes {} of pours", changed));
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
    std::string assignments;
    auto columns = database.prepare(sql_column_names);
    columns.bind(1, table);
    while (columns.step()) {
        const auto column = quote_name(columns.text(0));
        assignments += fmt::format("{}{} = {}", assignments.empty() ? "" : ", ", column, column);
    }
    columns.reset();
    for (const auto& sql :
         {fmt::format("INSERT INTO {} DEFAULT VALUES", name),
          fmt::format("DELETE FROM {}", name),
          fmt::format("UPDATE {} SET {}", name, assignments)}) {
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
