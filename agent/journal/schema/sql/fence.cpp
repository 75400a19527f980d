#include "agent/journal/schema/sql/fence.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/schema/sql/extras.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_pages = "PRAGMA page_count";
/// SQLite's own default.
constexpr std::string_view sql_any_pages = "PRAGMA max_page_count=1073741823";

constexpr std::array<std::pair<int, std::string_view>, 11> action_names{{
    {SQLITE_READ, "SELECT from"},
    {SQLITE_CREATE_VTABLE, "CREATE VIRTUAL TABLE"},
    {SQLITE_INSERT, "INSERT into"},
    {SQLITE_UPDATE, "UPDATE of"},
    {SQLITE_DELETE, "DELETE from"},
    {SQLITE_ATTACH, "ATTACH"},
    {SQLITE_DETACH, "DETACH"},
    {SQLITE_PRAGMA, "PRAGMA"},
    {SQLITE_FUNCTION, "function"},
    {SQLITE_TRANSACTION, "transaction"},
    {SQLITE_SAVEPOINT, "savepoint"},
}};

std::string text_or_empty(const char* text) {
    return text == nullptr ? std::string{} : std::string(text);
}

bool writer_may(const SqlAction& action) {
    const bool by_trigger = !action.context.empty();
    switch (action.code) {
        case SQLITE_SELECT:
        case SQLITE_READ:
        case SQLITE_RECURSIVE:
            return true;
        case SQLITE_INSERT:
        case SQLITE_UPDATE:
            return by_trigger || lower_case(action.first) == "pours";
        case SQLITE_DELETE:
            return by_trigger;
        case SQLITE_FUNCTION:
            return lower_case(action.second) != "load_extension";
        default:
            return false;
    }
}

}  // namespace

std::string SqlAction::describe() const {
    for (const auto& [known, name] : action_names) {
        if (known == code) {
            return fmt::format("{} {}", name, code == SQLITE_FUNCTION ? second : first);
        }
    }
    return fmt::format("change of the schema ({})", code == SQLITE_ALTER_TABLE ? second : first);
}

Fence::Fence(Database& database, std::chrono::milliseconds time)
    : Fence(database, writer_may, database.integer(sql_pages) + fenced_pages) {
    const auto deadline = std::chrono::steady_clock::now() + time;
    database.set_deadline(std::min(deadline, deadline_before_.value_or(deadline)));
}

Fence::Fence(Database& database, SqlPolicy allows, std::int64_t max_pages)
    : database_(database), allows_(std::move(allows)), deadline_before_(database.deadline()) {
    auto* const handle = database.handle();
    database.exec(fmt::format("PRAGMA max_page_count={}", max_pages));
    value_bytes_before_ = sqlite3_limit(handle, SQLITE_LIMIT_LENGTH, fenced_value_bytes);
    sqlite3_set_authorizer(handle, &Fence::ask, this);
}

Fence::~Fence() {
    auto* const handle = database_.handle();
    sqlite3_set_authorizer(handle, nullptr, nullptr);
    database_.set_deadline(deadline_before_);
    sqlite3_limit(handle, SQLITE_LIMIT_LENGTH, value_bytes_before_);
    try {
        database_.exec(sql_any_pages);
    } catch (const Error&) {  // NOLINT(bugprone-empty-catch): the copy stays small
    }
}

int Fence::ask(
    void* fence,
    int action,
    const char* first,
    const char* second,
    const char* schema,
    const char* trigger
) {
    auto& self = *static_cast<Fence*>(fence);
    const SqlAction asked{
        action,
        text_or_empty(first),
        text_or_empty(second),
        text_or_empty(schema),
        text_or_empty(trigger)};
    if (self.allows_(asked)) {
        return SQLITE_OK;
    }
    if (self.refused_.empty()) {
        self.refused_ = asked.describe();
    }
    return SQLITE_DENY;
}

bool is_sql_error(const Error& error) {
    return error.code() == "sqlite" || error.code() == "constraint";
}

std::string reason_of(const Database& database, const Error& error) {
    std::string_view reason = error.what();
    take_prefix(reason, database.file().string() + ": ");
    return std::string(reason);
}

}  // namespace tapline::journal
