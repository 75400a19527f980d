// Runs one revision in one direction: as a whole in one transaction, or in the pieces that it
// commits in, each with its line in the ledger, so that a killed run goes on from there.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/schema/revision/alone.hpp"
#include "central/schema/revision/batch_run.hpp"
#include "central/schema/revision/blockers.hpp"
#include "central/schema/revision/fleet_gate.hpp"
#include "central/schema/revision/half_done.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lock_retry.hpp"
#include "central/schema/revision/run_options.hpp"
#include "central/schema/revision/scratch_run.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/revision/plan.hpp"

namespace tapline::revision {

/// What the steps of one connection share.
struct RunState {
    /// connect: for the watch's own connection. session must outlive it.
    RunState(const pg::ConnectOptions& connect, pg::Session& session)
        : watch(connect, session.backend_pid()) {}

    /// Lineages whose tables of the ledger are known to be there: a step has made sure and
    /// committed.
    std::set<LineageName> ready;
    BlockerWatch watch;
    std::optional<ScratchRun> scratch;  ///< Set by the first step of the lineage app.
    NoticeList notices;                 ///< Those of the latest step.
};

/// Throws Error{refused, "half_done_changed"} unless the file can go on from there.
void require_resumable(const HalfDone& begun, const Revision& revision);

class StepRunner {
  public:
    /// All must outlive it. heads: of the version table before the step.
    StepRunner(
        pg::Session& session,
        const RunOptions& options,
        const DatabaseLineage& lineage,
        const Step& step,
        const std::vector<std::string>& heads,
        RunState& state
    );

    /// Throws what execute.hpp lists; then everything but finished pieces was rolled back.
    void run();

  private:
    [[nodiscard]] std::set<std::string> attempt_whole(const std::set<std::string>& may_drop);
    void run_whole();
    void run_pieces();
    void run_piece(const Piece& piece, HalfDone& at);
    void forget_if_untouched(HalfDone& at);
    [[nodiscard]] HalfDone begin_or_resume();
    void run_together(const Piece& piece, HalfDone& at);
    void run_alone(const Piece& piece, HalfDone& at);
    void execute_alone(const Piece& piece, const std::string& sql, bool builds_index);
    void run_batch(const Piece& piece, HalfDone& at, bool beside_writers);
    /// Company::before_piece
    bool announce(const Piece& piece) const;
    /// One page in its transaction; the rows it had.
    [[nodiscard]] std::int64_t run_page(
        BatchPages& pages, std::size_t index, HalfDone& at, bool may_end
    );
    void finish(const HalfDone& at);

    /// SET LOCAL … of every transaction of this step.
    [[nodiscard]] std::string settings() const;
    void bootstrap();
    void create_early_tables();
    void write_version_and_log();
    void advance(HalfDone& at);
    /// Runs `work` in the open transaction, with the settings and the role that the section has
    /// before the statement `first`. Ours are back afterwards.
    void as_user(std::size_t first, const std::function<void()>& work);
    /// Reports the server's notices during `work` as those of this line.
    void with_notices(int line, const std::function<void()>& work);
    void report(int line, std::string_view severity, std::string message);
    void run_sql(const Statement& statement);
    void run_statements(const Piece& piece);
    void tell(std::size_t index, bool executed = false) const;

    void say(const std::string& line) const { options_.reporter.say(line); }

    pg::Session& session_;
    const RunOptions& options_;
    const DatabaseLineage& lineage_;
    const Step& step_;
    const std::vector<std::string>& heads_;
    RunState& state_;
    const Revision& revision_;
    const Section& section_;
    std::vector<Piece> pieces_;
    std::optional<compat::Contract> contract_;  ///< it waits for the fleet
    SqlSettings sql_settings_;
    std::vector<std::size_t> session_statements_;
    Ledger ledger_;
    HalfDoneLedger half_done_;
    LockRetry retry_;
    std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
};

}  // namespace tapline::revision
