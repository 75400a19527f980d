// Answers GET: reads what a page shows and hands it to its view. For one thread.
#pragma once

#include <functional>

#include "central/ops/health/idle_taps.hpp"
#include "central/web/forms/auth_middleware.hpp"
#include "common/system/clock.hpp"

namespace tapline::page {

struct Snapshot {
    DashboardData dashboard;
    Findings findings;
};

class Pages {
  public:
    /// Gives another session like the one that the calls get, or null if none can be had.
    using SecondSession = std::function<pg::Session*()>;

    /// options outlive this.
    Pages(const Options& options, SecondSession second)
        : options_(options), second_(std::move(second)) {}

    /// What needs no database: the style sheet and the choice of a language. Takes the address
    /// apart, so it comes before answer().
    [[nodiscard]] static std::optional<http::Response> answer_at_once(RequestContext& context);
    /// The person must have been admitted. Throws what the person is to be told.
    [[nodiscard]] http::Response answer(RequestContext& context, pg::Session& session);

    /// One reading serves everybody for a while, so its cost doesn't grow with those who look.
    [[nodiscard]] const Snapshot& snapshot(pg::Session& session);

    /// For the gauges. Somebody who opens the page gets fresh figures instead of this reading,
    /// unless the fleet is large enough to make reading costly.
    [[nodiscard]] const Snapshot& background_snapshot(pg::Session& session);

    [[nodiscard]] const Snapshot& last_snapshot() const { return snapshot_; }

    /// Reads the four weeks of pours that the first snapshot would otherwise have to wait for.
    void preload(pg::Session& session);

    /// After an action, whose effect the person expects to see.
    void forget() noexcept { fresh_until_ = {}; }

  private:
    [[nodiscard]] Page page_for(View& view, pg::Session& session);
    [[nodiscard]] Page overview(View& view, pg::Session& session);

    const Options& options_;
    SecondSession second_;
    health::IdleTapFinder idle_taps_;
    Snapshot snapshot_;
    MonoTime fresh_until_;
};

}  // namespace tapline::page
