// What the stages do differently for a plain change and for a key conversion
// (docs/reference/rekey.md).
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "central/ops/backup/sums.hpp"
#include "central/ops/change/monitoring/watch.hpp"
#include "central/ops/rollback/rollback_strategy.hpp"
#include "common/error.hpp"

namespace tapline::change {

/// Monitors the bar during one run of a change.
class RunMonitor {
  public:
    RunMonitor() = default;
    RunMonitor(const RunMonitor&) = delete;
    RunMonitor& operator=(const RunMonitor&) = delete;
    virtual ~RunMonitor() = default;

    /// Set by Ctrl-C, or by a verdict that ends the run.
    [[nodiscard]] virtual const std::atomic<bool>& halt() const = 0;

    /// Monitors until the result is destroyed. It may write to the record from another thread, so
    /// the steps are recorded through record_step().
    [[nodiscard]] virtual std::jthread beside_steps() { return {}; }

    virtual void record_step(const Json& step) = 0;

    virtual void on_statement(const revision::StatementProgress& /*progress*/) {}

    /// Checks what the steps have done, beyond the checks of every change. Throws the objection.
    virtual void verify() {}

    /// Returns false if it has recorded a failure. It may also throw the objection.
    [[nodiscard]] virtual bool watch(std::chrono::seconds length) = 0;

    /// Error{data, "decide" or "taken_back"} once a verdict has ended the run.
    [[nodiscard]] virtual std::optional<Error> objection() const { return std::nullopt; }

    /// Rolls back what the verdict names, if anything. It waits for up to `patience` if the server
    /// refuses connections.
    virtual void react(std::chrono::seconds /*patience*/) {}
};

struct DowngradeRequest {
    const Change& change;
    Record& record;
    Losses& losses;
    HoldTimes hold;
    const std::vector<std::string>& lose;  ///< the losses that the operator accepts
};

class ChangeKind {
  public:
    ChangeKind() = default;
    ChangeKind(const ChangeKind&) = delete;
    ChangeKind& operator=(const ChangeKind&) = delete;
    virtual ~ChangeKind() = default;

    /// The checksums of the rows that a downgrade must bring back, read in one snapshot.
    [[nodiscard]] virtual backup::TableSums rehearsal_sums(const pg::ConnectOptions& copy
    ) const = 0;

    /// The arguments outlive the result.
    [[nodiscard]] virtual std::unique_ptr<RunMonitor> monitor(
        const ChangeContext& context, Record& record, ChangeWatch& watch
    ) const = 0;

    /// Reports what would be lost, and returns the names of the losses that aren't accepted.
    [[nodiscard]] virtual std::vector<std::string> preview_downgrade(
        const ChangeContext& context, const DowngradeRequest& request
    ) const = 0;

    virtual void downgrade(const ChangeContext& context, const DowngradeRequest& request) const = 0;

  protected:
    /// Leaves out tapline's tables, because the rehearsal itself writes to them.
    [[nodiscard]] static backup::TableSums read_bar_sums(pg::Session& session) {
        return backup::read_sums(session, [](const std::string& table) {
            return !table.starts_with("tapline.") && table != "public.alembic_version";
        });
    }
};

[[nodiscard]] const ChangeKind& plain_change();
[[nodiscard]] const ChangeKind& key_conversion();

[[nodiscard]] inline const ChangeKind& kind_of(const Plan& plan) {
    return plan.conversion.empty() ? plain_change() : key_conversion();
}

}  // namespace tapline::change
