#include "central/metrics/metrics.hpp"

#include <algorithm>
#include <map>
#include <sstream>

#include <prometheus/counter.h>
#include <prometheus/histogram.h>
#include <prometheus/registry.h>
#include <prometheus/text_serializer.h>

#include "central/metrics/exposition.hpp"

namespace tapline::metrics {

namespace {

/// Seconds. Settling takes a few milliseconds on a disk with a cache, agents give up after 30 s.
const prometheus::Histogram::BucketBoundaries bounds{
    0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30};

/// A change has to see settling's p99 rise by 20 %, so up to a second these bounds are about 10 %
/// apart. They include all of `bounds`, which dashboards may name.
prometheus::Histogram::BucketBoundaries settling_bounds() {
    prometheus::Histogram::BucketBoundaries fine;
    for (const double per_second : {10'000.0, 1'000.0, 100.0}) {
        for (const int step : {10, 11, 12, 13, 14, 15, 17, 19, 21, 23, 25, 27,
                               30, 33, 36, 40, 45, 50, 55, 60, 66, 73, 81, 90}) {
            fine.push_back(step / per_second);
        }
    }
    fine.insert(fine.end(), std::ranges::upper_bound(bounds, fine.back()), bounds.end());
    return fine;
}

double seconds(std::chrono::nanoseconds took) {
    return std::chrono::duration<double>(took).count();
}

}  // namespace

class Metrics::Impl {
  public:
    prometheus::Family<prometheus::Counter>& add_counter(const char* name, const char* help) {
        return prometheus::BuildCounter().Name(name).Help(help).Register(registry);
    }

    prometheus::Registry registry;
    prometheus::Family<prometheus::Counter>& pours = add_counter(
        "tapline_pours_total",
        "Pours in answered batches. A pour that is sent again is counted again."
    );
    prometheus::Counter& settled = pours.Add({{"outcome", "settled"}});
    prometheus::Counter& quarantined = pours.Add({{"outcome", "quarantined"}});
    prometheus::Family<prometheus::Counter>& by_code =
        add_counter("tapline_pours_quarantined_total", "Pours that went to quarantine, by code.");
    prometheus::Family<prometheus::Counter>& batches =
        add_counter("tapline_batches_total", "Batches that reached the settler, by outcome.");
    prometheus::Family<prometheus::Counter>& requests =
        add_counter("tapline_requests_total", "Requests answered by a route.");
    prometheus::Family<prometheus::Histogram>& request_seconds =
        prometheus::BuildHistogram()
            .Name("tapline_request_seconds")
            .Help("Time from receiving the whole request to answering it.")
            .Register(registry);
    prometheus::Histogram& settle_seconds =
        prometheus::BuildHistogram()
            .Name("tapline_settle_seconds")
            .Help("Time from the decoded batch to its outcome, waiting included.")
            .Register(registry)
            .Add({}, settling_bounds());
};

Metrics::Metrics() : impl_(std::make_unique<Impl>()) {}

Metrics::~Metrics() = default;

void Metrics::request(std::string_view route, int status, std::chrono::nanoseconds took) {
    const std::string name(route);
    impl_->request_seconds.Add({{"route", name}}, bounds).Observe(seconds(took));
    impl_->requests.Add({{"route", name}, {"status", std::to_string(status)}}).Increment();
}

void Metrics::batch(
    std::size_t rows, const settle::Outcome& outcome, std::chrono::nanoseconds took
) {
    impl_->settle_seconds.Observe(seconds(took));
    impl_->batches.Add({{"outcome", outcome ? "ok" : outcome.error().code}}).Increment();
    if (!outcome) {
        return;
    }
    const auto& waiting = outcome->quarantined;
    const std::size_t quarantined_rows = std::min(waiting.size(), rows);
    impl_->settled.Increment(static_cast<double>(rows - quarantined_rows));
    impl_->quarantined.Increment(static_cast<double>(quarantined_rows));
    for (const auto& one : waiting) {
        impl_->by_code.Add({{"code", one.code}}).Increment();
    }
}

std::string Metrics::text(const Moment& moment) const {
    auto families = impl_->registry.Collect();
    for (auto& family : families_of(moment)) {
        families.push_back(std::move(family));
    }
    std::ostringstream out;
    prometheus::TextSerializer().Serialize(out, families);
    return out.str();
}

}  // namespace tapline::metrics
