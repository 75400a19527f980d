// Carries out central's revision orders on one journal, one step per call
// (docs/reference/service.md).
//
//   upgrade:    record the step -> apply -> probation -> next step ... -> applied
//                                               '-> failed, and the step is reverted
//
// Each call decides from the journal's log and the attempt record, so a crash needs no recovery.
#pragma once

#include <atomic>
#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "agent/sync/attempt_record.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"
#include "common/wire/user_revisions.hpp"

namespace tapline::journal {
struct UserMigrateOptions;
struct UserRevisionState;
}  // namespace tapline::journal

namespace tapline::sync {

/// A revision that keeps killing the agent, by its memory use for example, must fail in the end.
inline constexpr int max_crashes_per_step = 20;

struct OrderSettings {
    bool accept = true;
    std::chrono::milliseconds probation{};
    std::vector<std::string> writer_statements{};
};

struct FetchedFile {
    wire::OrderStep step;
    std::string text{};
    std::string failure{};  ///< why there is no text
};

/// What central has said since the journal was opened.
struct OrderInput {
    bool answered = false;
    std::optional<wire::RevisionOrder> order{};
    std::optional<FetchedFile> file{};
};

/// The step to apply to a journal at `head`; nullptr if there is none.
[[nodiscard]] const wire::OrderStep* next_upgrade_step(
    const wire::RevisionOrder& order, const std::string& head
);

/// Blocks on the disk. The caller holds the journal's FileLock and makes one call at a time.
class OrderRunner {
  public:
    /// The time until the next call; nullopt if none is needed until the input changes.
    using Pause = std::optional<std::chrono::milliseconds>;

    OrderRunner(std::filesystem::path real_journal, OrderSettings settings);

    /// Errors aren't thrown; they become the outcome.
    [[nodiscard]] Pause advance(const OrderInput& input, MonoTime now);

    [[nodiscard]] const std::optional<wire::AttemptOutcome>& outcome() const noexcept {
        return record_.outcome;
    }

    /// Whether an attempt hasn't ended, or a revision still has to be reverted.
    [[nodiscard]] bool has_work() const;

    /// Interrupts advance() for good. Any thread may call it.
    void cancel() noexcept { cancelled_ = true; }

  private:
    [[nodiscard]] Pause run_step(const OrderInput& input, MonoTime now);
    [[nodiscard]] Pause follow_order(
        const OrderInput& input, const journal::UserRevisionState& state
    );
    void begin_attempt(const wire::RevisionOrder& order);
    [[nodiscard]] Pause upgrade(const OrderInput& input, const journal::UserRevisionState& state);
    void downgrade(const journal::UserRevisionState& state);
    void record_step();
    [[nodiscard]] Pause probe(MonoTime now);
    void revert_unproven(const journal::UserRevisionState& state);
    void finish_step(const std::string& head);
    [[nodiscard]] Pause handle_error(const Error& error, bool wrote_much);
    [[nodiscard]] journal::UserMigrateOptions migrate_options() const;
    void set_state(wire::AttemptState state, std::string code = {}, std::string message = {});
    void save();

    std::filesystem::path file_;
    OrderSettings settings_;
    AttemptRecord saved_;
    AttemptRecord record_;
    std::optional<MonoTime> probation_end_;
    std::chrono::milliseconds retry_pause_{};
    std::atomic<bool> cancelled_{false};
};

}  // namespace tapline::sync
