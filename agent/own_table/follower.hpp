// Follows a connected table for the agent. After each change of the file it reads the table's end
// at once, and then sweeps the whole table in slices, for rows that were written elsewhere.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <thread>

#include "agent/own_table/copier.hpp"
#include "agent/own_table/snapshot.hpp"
#include "common/system/clock.hpp"

namespace tapline::own_table {

inline constexpr std::chrono::milliseconds poll_period{200};
/// A changed row at the table's end is sent once it has stayed the same for so long.
inline constexpr std::chrono::milliseconds settle_time{2'000};
/// A reading may fail for so long before that is a problem.
inline constexpr std::chrono::milliseconds failure_patience{3'000};

/// It writes to the journal as a tap's program would, through a connection of its own.
class Follower {
  public:
    /// The process must be the journal's owner. The clock must outlive this.
    Follower(std::filesystem::path journal, const Clock& clock);

    /// Call it every poll_period. It stores a failure in the journal instead of throwing it.
    void poll(const std::stop_token& stop = {}) noexcept;
    /// Reads the whole table now. Throws why it can't.
    void catch_up();
    /// Stores until when the table was read, which dates the rows that come before the next start.
    void finish() noexcept;

  private:
    struct Changing {
        std::int64_t stored = 0;
        MonoTime since;
        bool is_restless = false;
    };

    struct Sweep {
        MonoTime began;
        UtcTime began_utc;
        Position position{};
        std::int64_t doubtful_rows = 0;
    };

    using Work = std::function<void(Source&, TableQuery&)>;

    void follow(const std::stop_token& stop);
    /// Runs `work` on one snapshot and in one transaction, perhaps several times. Returns false if
    /// the table isn't to be read.
    bool in_slice(const Work& work);
    void read_end(const std::stop_token& stop);
    [[nodiscard]] Position find_known_end(TableQuery& query);
    [[nodiscard]] Sighting follow_keys(Source& source, TableQuery& query, bool is_prompt);
    void sweep_slice();
    void update(const std::function<void(Source&)>& change) noexcept;
    void report(const Error& failure);
    [[nodiscard]] journal::Database& journal();

    std::filesystem::path journal_file_;
    const Clock& clock_;
    std::optional<journal::Database> journal_;  ///< closed while the table is idle
    std::optional<FileState> state_;
    MonoTime changed_at_;
    int end_readings_due_ = 0;
    std::int64_t slice_rows_ = rows_per_slice;
    std::int64_t known_rows_ = 0;
    std::map<std::string, Changing> changing_;  ///< by key
    std::optional<Sweep> sweep_;
    bool is_sweep_due_ = true;
    MonoTime next_sweep_at_;
    /// Until when the table's end, and all of it, is known to have had no other rows.
    std::optional<MonoTime> end_read_at_;
    std::optional<MonoTime> all_read_at_;
    std::int64_t all_read_ms_ = 0;
    std::optional<MonoTime> failing_since_;
    MonoTime retry_at_;
};

/// Polls until the thread is destroyed.
[[nodiscard]] std::jthread start_following(const std::filesystem::path& journal);

}  // namespace tapline::own_table
