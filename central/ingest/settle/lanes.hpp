// The two lanes' work: groups that must not wait, and batches that others must not wait for.
// Private to central/ingest/settle.
#pragma once

#include <functional>
#include <map>
#include <utility>

#include "central/ingest/settle/core/ladder.hpp"
#include "central/ingest/settle/group.hpp"
#include "central/ingest/settle/grouping.hpp"
#include "central/ingest/settle/lane.hpp"
#include "central/ingest/settle/turn.hpp"

namespace tapline::settle {

/// Raw rows for a look at what revisions really hold (tapline.sample); at most one per revision and
/// second, after the acks, and never a reason to fail.
class Sampler {
  public:
    /// Throws what the session throws.
    void offer(pg::Session& session, const Prepared& batch);

  private:
    SystemClock clock_;
    std::mutex mutex_;
    std::map<std::string, MonoTime> next_;
};

/// All waiting batches of distinct journals in one transaction; when that fails, one by one with
/// little patience; the ones that fail again go to the slow lane. Several threads may run
/// groups at once (overlap.hpp).
class FastWork final : public LaneWork {
  public:
    using PushJob = std::function<void(JobPtr)>;

    /// The options and the penalties outlive the fast lane.
    FastWork(const SettleOptions& options, Penalties& penalties, PushJob to_slow_lane)
        : options_(options),
          penalties_(penalties),
          to_slow_lane_(std::move(to_slow_lane)),
          grouping_(options.max_group_rows) {}

    Jobs take(std::deque<JobPtr>& queue) override;
    bool run(pg::Session& session, Jobs jobs) override;

  private:
    std::optional<Fault> run_group(pg::Session& session, const Jobs& jobs);
    bool run_each(pg::Session& session, Jobs jobs);

    const SettleOptions& options_;
    Penalties& penalties_;
    PushJob to_slow_lane_;
    Grouping grouping_;
    TurnQueue turns_;
    Sampler sampler_;
};

/// One batch at a time: whole, then row by row.
class SlowWork final : public LaneWork {
  public:
    explicit SlowWork(const SettleOptions& options) : options_(options) {}

    Jobs take(std::deque<JobPtr>& queue) override;
    bool run(pg::Session& session, Jobs jobs) override;
    /// Ends authorisations that no pour comes for.
    bool idle(pg::Session& session) override;

  private:
    const SettleOptions& options_;
    SystemClock clock_;
    MonoTime looked_at_{};
};

}  // namespace tapline::settle
