// Database::watch_text, apart because it is the one place that defines an SQL function.
#include <sqlite3.h>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

void Database::watch_text(const char* function, std::function<void(std::string_view)> see) {
    using See = decltype(see);
    const auto call = [](sqlite3_context* context, int, sqlite3_value** arguments) noexcept {
        sqlite3_value* const value = *arguments;
        sqlite3_result_value(context, value);
        if (const int type = sqlite3_value_type(value);
            type == SQLITE_TEXT || type == SQLITE_BLOB) {
            const auto* const text = reinterpret_cast<const char*>(sqlite3_value_text(value));
            const auto bytes = static_cast<std::size_t>(sqlite3_value_bytes(value));
            (*static_cast<See*>(sqlite3_user_data(context)))({text, bytes});
        }
    };
    const auto destroy = [](void* held) { delete static_cast<See*>(held); };
    sqlite3_create_function_v2(
        handle(), function, 1, SQLITE_UTF8, new See(std::move(see)), call, nullptr, nullptr, destroy
    );
}

}  // namespace tapline::journal
