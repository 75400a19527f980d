// The runner's options and progress reporting.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"
#include "central/schema/revision/notices.hpp"
#include "common/reporter.hpp"
#include "common/revision/plan.hpp"
#include "common/revision/revision.hpp"

namespace tapline::revision {

/// Before each statement of a revision and right after it, not committed yet; each page of a batch
/// step is a statement. Once more before the version moves (statement == statements).
struct StatementProgress {
    const Revision& revision;
    Direction direction = Direction::upgrade;
    std::size_t statement = 0;
    std::size_t statements = 0;
    bool executed = false;
};

/// For a caller that keeps writers away from some statements and lets them work beside others.
/// Each call comes outside a transaction and may throw to stop the run.
class Company {
  public:
    virtual ~Company() = default;
    /// Before the statements that commit together, from this one on. -> writers work beside them
    virtual bool before_piece(const std::string& step, std::size_t statement) = 0;
    /// After a page of a batch step that ran beside writers; may wait.
    virtual void after_page(std::chrono::microseconds took) = 0;
    /// Only the rows that writers have just added are left. Writers must stop for it to end.
    virtual void before_last_pages() = 0;
};

struct RunOptions {
    pg::ConnectOptions connect;
    std::chrono::milliseconds lock_wait{60'000};    ///< for another runner to finish
    std::chrono::milliseconds lock_timeout{2'000};  ///< of one try; a section may say otherwise
    std::chrono::milliseconds table_lock_wait{120'000};  ///< all tries of one statement together
    /// After so long without a word from this program in a transaction the server takes it back: a
    /// frozen one would keep tables locked.
    std::chrono::milliseconds silence_limit{60'000};
    bool discard_rows = false;                ///< a downgrade may drop tables that hold rows
    const std::atomic<bool>* stop = nullptr;  ///< set: end after the page or statement that runs
    Company* company = nullptr;               ///< may be null
    /// Asked under the runner's lock, before the first step of what will run; throws to refuse.
    std::function<void(const AppliedHeads&, const std::vector<PartStep>&)> gate{};
    /// In the transaction of each step that is one: before its first statement, and once more
    /// (done) before it commits; throws to take the step back.
    std::function<void(pg::Session& session, const std::string& step, bool done)> inside{};
    Reporter reporter{};
    std::function<void(const StatementProgress&)> progress{};  ///< may be empty
    /// If set, this gets the line that announces each step, and the reporter does not.
    std::function<void(const std::string& line)> announce_step{};
    /// Gets each notice that the reporter gets, while its statement runs. It must not use the
    /// session.
    std::function<void(const Notice&)> on_notice{};
    /// Gets the version rows after each step has committed, under the runner's lock.
    std::function<void(const AppliedHeads&)> after_step{};
    bool guards_exclusions = false;     ///< see exclusion_guard.hpp
    bool skips_failing_writes = false;  ///< see ScratchRun::run()
};

}  // namespace tapline::revision
