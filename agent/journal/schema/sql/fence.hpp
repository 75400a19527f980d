// Limits what third-party SQL may do, and how long it may run.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

inline constexpr std::chrono::milliseconds fenced_time{2000};
/// The copy may grow by no more than that much for one statement.
inline constexpr std::int64_t fenced_pages = 1024;
/// No value that a statement makes is longer.
inline constexpr int fenced_value_bytes = 1 << 20;

/// The arguments of SQLite's authorizer (https://sqlite.org/c3ref/c_alter_table.html).
struct SqlAction {
    int code = 0;
    std::string first;
    std::string second;
    std::string schema;
    std::string context;  ///< the trigger, view or common table expression; else empty

    /// Returns a text such as "INSERT into notes".
    [[nodiscard]] std::string describe() const;
};

using SqlPolicy = std::function<bool(const SqlAction&)>;

/// While it stands, statements of that connection may read, write rows of `pours`, and do what
/// triggers of the file do then; nothing else: no ATTACH, PRAGMA, DDL, VACUUM, load_extension
/// (SQLite, "Compile-Time Authorization Callbacks"). Ends fenced_time after it was made.
class Fence {
  public:
    explicit Fence(Database& database, std::chrono::milliseconds time = fenced_time);
    /// With another policy and size of the file. Only the connection's own deadline applies.
    Fence(Database& database, SqlPolicy allows, std::int64_t max_pages);
    ~Fence();
    Fence(const Fence&) = delete;
    Fence& operator=(const Fence&) = delete;

    /// "PRAGMA journal_mode", "INSERT into notes"; empty when nothing was refused.
    [[nodiscard]] const std::string& refused() const noexcept { return refused_; }

  private:
    static int ask(
        void* fence,
        int action,
        const char* first,
        const char* second,
        const char* schema,
        const char* trigger
    );

    Database& database_;
    SqlPolicy allows_;
    std::optional<std::chrono::steady_clock::time_point> deadline_before_;
    std::string refused_;
    int value_bytes_before_ = 0;
};

/// Whether SQLite rejected the SQL or its data, as opposed to a problem of the disk or a lock.
[[nodiscard]] bool is_sql_error(const Error& error);
/// The error's message without the file's name.
[[nodiscard]] std::string reason_of(const Database& database, const Error& error);

}  // namespace tapline::journal
