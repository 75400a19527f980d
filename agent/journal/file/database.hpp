// A connection to one SQLite file: the only place where SQLite's errors become ours.
//
// Rules that every connection of ours keeps: it never checkpoints by itself, not on close either
// (checkpoint.hpp says why), never maps the file into memory, writes only in BEGIN IMMEDIATE, and
// syncs by NORMAL: what the agent writes is a cache of what central knows.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/error.hpp"
#include "common/pour.hpp"

struct sqlite3;

namespace SQLite {
class Database;
class Statement;
}  // namespace SQLite

namespace tapline::journal {

/// The writer's own patience is 5 s (Python's default); ours may be as long.
inline constexpr std::chrono::milliseconds default_busy_timeout{5000};

/// Of a file without SQLite's header.
inline constexpr std::string_view not_sqlite_hint =
    "Check the path. If this is the tap's journal, its header is damaged. Leave its -wal beside "
    "it. The running agent salvages both by itself. If no agent is running, run "
    "`tapline-agent journal salvage`.";

/// storage_corrupt/"damaged": the agent salvages the file.
[[nodiscard]] Error damaged_error(const std::string& what);

/// refused/"unreadable_schema": the file may be sound, so the agent doesn't salvage it.
[[nodiscard]] Error unreadable_error(
    const std::filesystem::path& file, const std::vector<std::string>& objects
);

class Connection;
enum class FileSplit;

/// A prepared statement. Must not outlive its Database.
class Statement {
  public:
    Statement(std::shared_ptr<Connection> connection, std::string_view sql);
    ~Statement();
    Statement(Statement&&) noexcept;
    Statement& operator=(Statement&&) noexcept;

    /// Places count from 1.
    Statement& bind(int place, std::int64_t value);
    Statement& bind(int place, std::string_view text);
    Statement& bind(int place, const Blob& blob);
    /// In its own storage class; the column's affinity may still change it.
    Statement& bind(int place, const Value& value);

    [[nodiscard]] int parameter_count() const noexcept;

    /// True when there is a row to read.
    bool step();
    /// For statements without rows: runs to the end, makes ready for the next run, and tells how
    /// many rows it changed.
    std::int64_t run();
    /// Ends the read transaction that an open SELECT holds.
    void reset() noexcept;

    /// Columns count from 0; NULL reads as 0 or "".
    [[nodiscard]] std::int64_t integer(int column) const;
    [[nodiscard]] std::string text(int column) const;
    [[nodiscard]] Value value(int column) const;
    [[nodiscard]] bool is_null(int column) const;

  private:
    friend class Database;
    using Prepared = std::unique_ptr<SQLite::Statement>;
    Statement(std::shared_ptr<Connection> connection, std::string_view sql, Prepared* cache_slot);

    std::shared_ptr<Connection> connection_;
    Prepared statement_;
    Prepared* cache_slot_;  ///< takes the statement back at the end; may be nullptr
};

/// Resets a statement at the end of a scope, so that no read transaction stays open.
class ResetAtExit {
  public:
    explicit ResetAtExit(Statement& statement) noexcept : statement_(statement) {}

    ~ResetAtExit() { statement_.reset(); }

    ResetAtExit(const ResetAtExit&) = delete;
    ResetAtExit& operator=(const ResetAtExit&) = delete;

  private:
    Statement& statement_;
};

struct OpenOptions {
    bool create = false;
    std::chrono::milliseconds busy_timeout = default_busy_timeout;
    /// Errors name this file instead: a copy's own name tells a technician nothing.
    std::optional<std::filesystem::path> shown_as{};
    /// Whatever stands in the file, it counts as an empty database
    /// (SQLITE_DBCONFIG_RESET_DATABASE): the only way to open one whose header is broken. For
    /// overwrite() only.
    bool as_empty = false;
    /// On a card that takes no writes any more, without a -wal: no locks, no -shm, which can't be
    /// made there (https://sqlite.org/uri.html#uriimmutable).
    bool immutable = false;
    /// Nobody else can open it, and no -shm is needed (https://sqlite.org/wal.html#noshm).
    bool alone = false;
    /// Another program's file, read without a lock (unlocked_vfs.hpp). Every error of SQLite is
    /// storage/"sqlite" if the statement is at fault, and storage/"unreadable_file" otherwise.
    bool unlocked = false;
};

class Database {
  public:
    /// The file as it is: whoever runs must be its owner already (owner.hpp).
    explicit Database(const std::filesystem::path& file, const OpenOptions& options = {});
    /// A scratch database in memory.
    [[nodiscard]] static Database scratch();
    ~Database();
    Database(Database&&) noexcept;
    Database& operator=(Database&&) noexcept;

    /// One or several statements without parameters.
    void exec(std::string_view sql);
    [[nodiscard]] Statement prepare(std::string_view sql);
    /// Like prepare, but the connection keeps the statement for the next call. It is meant for the
    /// few constant texts that run for every pour. Bind every parameter each time.
    [[nodiscard]] Statement cached(std::string_view sql);
    /// First column of the first row; 0 or "" when there is no row.
    [[nodiscard]] std::int64_t integer(std::string_view sql);
    [[nodiscard]] std::string text(std::string_view sql);

    /// Defines an SQL function that returns its one argument, and first shows it to `see` if it is
    /// a text or a blob. `see` must not throw.
    void watch_text(const char* function, std::function<void(std::string_view)> see);

    [[nodiscard]] bool in_transaction() const noexcept;
    [[nodiscard]] const std::filesystem::path& file() const noexcept;
    /// The tap's objects that our SQLite can't parse, and that this connection therefore skips.
    [[nodiscard]] const std::vector<std::string>& unparsed_objects() const noexcept;

    /// After this point in time every running statement fails with storage_busy/"deadline".
    void set_deadline(std::optional<std::chrono::steady_clock::time_point> deadline);
    [[nodiscard]] std::optional<std::chrono::steady_clock::time_point> deadline() const noexcept;
    /// Long statements poll it, and fail as at a deadline once it is true. It must not throw.
    void set_stop_condition(std::function<bool()> should_stop);
    /// Statements that run now fail with storage_busy/"deadline". From any thread while this lives;
    /// also where a deadline isn't looked at: an integrity check is one step per b-tree in SQLite
    /// before 3.42.
    void interrupt() noexcept;
    void set_busy_timeout(std::chrono::milliseconds timeout);

    /// Puts all of `source` in place of what is here, in one transaction of SQLite's own backup:
    /// the file stays the one that the tap's program may have open, and a kill leaves the old
    /// content or the new. `go` is asked once the write lock is held; when it says no, nothing
    /// changes and this returns false. Both have the same page size. Throws storage_busy/"busy"
    /// and, when it takes longer than `limit` under the lock (nullopt: any time),
    /// storage_busy/"deadline"; nothing has changed then.
    [[nodiscard]] bool overwrite(
        Database& source,
        const std::function<bool()>& go,
        std::optional<std::chrono::milliseconds> limit
    );

    /// Whether the file still begins as SQLite's do (https://sqlite.org/fileformat2.html 1.3): an
    /// open connection reads that page no more, and others can't open it.
    [[nodiscard]] bool has_header();

    /// How long the longest Transaction so far kept other writers out.
    [[nodiscard]] std::chrono::milliseconds longest_lock() const noexcept;
    [[nodiscard]] std::chrono::milliseconds last_lock() const noexcept;

    struct WalState {
        std::int64_t pages = 0;   ///< in the WAL
        std::int64_t copied = 0;  ///< of these, back in the file
    };

    /// nullopt when somebody checkpoints. Only checkpoint.cpp calls it.
    [[nodiscard]] std::optional<WalState> checkpoint_passive();
    /// What the wal-index says (https://sqlite.org/walformat.html#the_wal_index_file_format).
    /// While a transaction of this connection is open; nullopt when there is no wal-index.
    [[nodiscard]] std::optional<WalState> wal_index();

    /// Whether another program shares only some of this connection's files
    /// (split_file_detector.hpp). The first call in WAL mode notes which files those are.
    [[nodiscard]] FileSplit split();

    /// Throws storage_busy/"reader" while another program has a read transaction open, for as long
    /// as write_deferral.hpp allows: a commit of ours now would refuse it its own write.
    void let_readers_end();
    /// The same, and stays here meanwhile: not on the storage thread.
    void wait_for_readers();

  private:
    friend class Transaction;
    friend class Fence;
    friend class TriggerWatch;
    Database() = default;
    [[nodiscard]] sqlite3* handle() const noexcept;
    void note_lock(std::chrono::steady_clock::time_point since) noexcept;
    void check_wal_index();
    std::shared_ptr<Connection> connection_;
};

enum class Manners {
    none,
    readers_first,  ///< for what is tried again a moment later; as Database::let_readers_end
};

/// BEGIN IMMEDIATE; rolled back unless committed. Its time under the lock counts for longest_lock.
/// Throws storage/"replaced" where somebody removed the -shm: who opens the file now gets another
/// one, and we would write over their frames in the -wal.
class Transaction {
  public:
    explicit Transaction(Database& database, Manners manners = Manners::none);
    ~Transaction();
    Transaction(const Transaction&) = delete;
    Transaction& operator=(const Transaction&) = delete;
    /// With readers_first it throws storage_busy/"reader" as the constructor does.
    void commit();

  private:
    Database& database_;
    Manners manners_;
    std::chrono::steady_clock::time_point locked_at_;
    bool done_ = false;
};

/// "a" -> "\"a\"": a name from the file's own schema inside SQL.
[[nodiscard]] std::string quote_name(std::string_view name);
/// The same for a text literal.
[[nodiscard]] std::string quote_text(std::string_view text);

/// While it lives, SQLite's own checks leave out CHECKs: pours that break a rule which somebody
/// added later, by an SQLite before 3.35 say, are no damage.
class RulesAside {
  public:
    explicit RulesAside(Database& database);
    ~RulesAside();
    RulesAside(const RulesAside&) = delete;
    RulesAside& operator=(const RulesAside&) = delete;

  private:
    Database& database_;
};

}  // namespace tapline::journal
