#include "agent/journal/schema/repair/damage_check.hpp"

#include <string_view>
#include <thread>

#include <fmt/format.h>

#include "agent/journal/file/database.hpp"
#include "agent/journal/file/integrity.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/schema/flipped.hpp"
#include "agent/journal/schema/repair/altered_table.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/row_hash.hpp"

namespace tapline::journal {

namespace {

/// The first count is the index's, which is smaller.
constexpr std::string_view sql_difference =
    "SELECT abs((SELECT count(*) FROM pours) - (SELECT count(*) FROM pours NOT INDEXED))";
constexpr std::string_view sql_has_cursor =
    "SELECT (SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = 'tapline_journal') "
    "+ (SELECT count(*) FROM pragma_table_info('pours') WHERE name = 'seq')";
constexpr std::string_view sql_lost_end =
    "SELECT count(*) FROM tapline_journal WHERE acked_through > (SELECT COALESCE(max(seq), 0) FROM "
    "pours)";
constexpr std::string_view sql_last_acked_is_new =
    "SELECT count(*) FROM pours WHERE seq = (SELECT acked_through FROM tapline_journal) AND status "
    "= 'new'";
/// In KiB: it reads every page once, and the agent's memory is bounded.
constexpr std::string_view sql_small_cache = "PRAGMA cache_size=-256";
/// An interrupt is lost on a statement that is about to begin, so it is repeated.
constexpr std::chrono::milliseconds between_interrupts{20};

/// Whether later pours have taken the numbers of deleted ones, up to the cursor. A salvage leaves
/// gaps that change the hash too, so the hash is checked only if there is another sign.
bool has_reused_numbers(Database& database) {
    const bool unguarded = !has_object(database, "tapline_pour_is_kept");
    const bool unmarked = database.integer(sql_last_acked_is_new) != 0;
    if (!unguarded && !unmarked) {
        return false;
    }
    Cursor cursor(database);
    const auto identity = cursor.read();
    if (identity.acked_through == 0) {
        return false;
    }
    auto point = cursor.nearest(identity.acked_through - 1);
    if (point.seq < identity.pruned_through) {
        return unguarded && unmarked;  // the pruned rows are missing from the hash
    }
    Rows(database).read(point.seq, identity.acked_through, [&](RawPour&& pour) {
        point.hash = next_hash(point.hash, pour);
        return true;
    });
    return point.hash != identity.acked_hash;
}

}  // namespace

std::string lost_end(Database& database) {
    const auto snapshot = hold_snapshot(database);
    if (database.integer(sql_has_cursor) != 2 || has_step_leftovers(database) ||
        is_altered(database)) {
        return {};
    }
    if (database.integer(sql_lost_end) != 0) {
        return "its newest pours are gone";
    }
    return has_reused_numbers(database) ? "pours that central already has were deleted or replaced"
                                        : "";
}

std::string silent_damage(Database& database) {
    for (const auto look : {flipped_schema, flipped_rows, lost_end}) {
        if (auto found = look(database); !found.empty()) {
            return found;
        }
    }
    return {};
}

std::string quick_finding(Database& database) {
    if (const auto errors = integrity_errors(database, CheckDepth::quick); !errors.empty()) {
        return errors.front();
    }
    if (auto silent = silent_damage(database); !silent.empty()) {
        return silent;
    }
    const auto rows = database.integer(sql_difference);
    return rows == 0 ? std::string()
                     : fmt::format("table pours and its index differ by {}", counted(rows, "row"));
}

/// Interrupts the connection from the end of the time, or the stop, on until it is destroyed.
class DamageCheck::Watcher {
  public:
    Watcher(DamageCheck& check, Database& database, std::chrono::milliseconds limit)
        : check_(check), thread_([this, &database, limit] { watch(database, limit); }) {}

    ~Watcher() {
        {
            const std::lock_guard lock(check_.mutex_);
            done_ = true;
        }
        check_.changed_.notify_all();
        thread_.join();
    }

    Watcher(const Watcher&) = delete;
    Watcher& operator=(const Watcher&) = delete;

    [[nodiscard]] bool cut() {
        const std::lock_guard lock(check_.mutex_);
        return cut_ || check_.stopped_;
    }

  private:
    void watch(Database& database, std::chrono::milliseconds limit) {
        std::unique_lock lock(check_.mutex_);
        check_.changed_.wait_for(lock, limit, [this] { return done_ || check_.stopped_; });
        while (!done_) {
            cut_ = true;
            database.interrupt();
            check_.changed_.wait_for(lock, between_interrupts, [this] { return done_; });
        }
    }

    DamageCheck& check_;
    bool done_ = false;
    bool cut_ = false;
    std::thread thread_;
};

std::optional<std::string> DamageCheck::run(
    const std::filesystem::path& file, std::chrono::milliseconds limit
) {
    try {
        Database database(file);
        database.exec(sql_small_cache);
        Watcher watcher(*this, database, limit);
        auto found = quick_finding(database);
        // What was cut may call the pages that it didn't come to unused.
        return watcher.cut() ? std::nullopt : std::optional(found);
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::storage_busy) {
            return std::nullopt;
        }
        if (error.kind() != ErrorKind::storage_corrupt) {
            throw;
        }
        return error.what();
    }
}

void DamageCheck::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
    }
    changed_.notify_all();
}

}  // namespace tapline::journal
