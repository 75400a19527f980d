#include "central/ops/change/monitoring/watch.hpp"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "central/ops/plan/reporter.hpp"
#include "central/ops/webhook/curl.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

constexpr std::chrono::seconds shortest_pause{5};
constexpr int max_polls = 200;

const char* name_of(Advice advice) {
    constexpr const char* names[] = {"fine", "warn", "ask", "recover"};
    return names[static_cast<std::size_t>(advice)];
}

/// Ends early when stop is set.
void rest(std::chrono::microseconds length, const std::atomic<bool>* stop) {
    const auto end = std::chrono::steady_clock::now() + length;
    while (std::chrono::steady_clock::now() < end && (stop == nullptr || !*stop)) {
        std::this_thread::sleep_until(
            std::min(end, std::chrono::steady_clock::now() + std::chrono::milliseconds(200))
        );
    }
}

}  // namespace

ChangeWatch::ChangeWatch(const ChangeContext& context, Record& record)
    : connect_(context.connect), record_(record) {
    metrics_ = context.metrics.empty() ? "" : fmt::format("http://{}/metrics", context.metrics);
    policy_ = {
        context.settings.failing_percent,
        context.settings.slower_ask_percent,
        context.settings.slower_warn_percent};
    before_ = measure();
    // The counters of a resumed run include the slowdown that the earlier runs have caused.
    Health usual = before_;
    for (const Event& event : record.events()) {
        if (event.kind() == EventKind::backup && event.data.contains("settling")) {
            event.data.at("settling").at("within").get_to(usual.settled_within);
            event.data.at("settling").at("sum_s").get_to(usual.settling_s);
            break;
        }
    }
    pace_.emplace(usual, before_, policy_.slower_warn);
}

Json ChangeWatch::baseline() const {
    return {{"within", before_.settled_within}, {"sum_s", before_.settling_s}};
}

void ChangeWatch::rest_after(std::chrono::microseconds page, const std::atomic<bool>* stop) {
    constexpr std::chrono::seconds poll_interval{2};
    constexpr std::chrono::microseconds longest_rest = std::chrono::seconds(5);
    rest(std::min(page * pace_->rest_percent() / 100, longest_rest), stop);
    if (!metrics_.empty() && std::chrono::steady_clock::now() - paced_at_ >= poll_interval) {
        Health now;
        read_metrics(webhook::fetch(metrics_).value_or(""), now);
        pace_->note(now);
        paced_at_ = std::chrono::steady_clock::now();
    }
}

Health ChangeWatch::measure() const {
    pg::Session session(connect_);
    const auto metrics = metrics_.empty() ? std::nullopt : webhook::fetch(metrics_);
    Health health = measure_health(session, metrics.value_or(""));
    health.metrics_unread = !metrics_.empty() && !metrics;
    return health;
}

Judgement ChangeWatch::inspect() {
    const Health now = measure();
    return judge({}, before_, now, now, policy_);
}

Judgement ChangeWatch::watch(std::chrono::seconds length, const std::atomic<bool>* stop) {
    const Health released = measure();
    // A reused connection wouldn't show that the server refuses new ones.
    connect_.idle.reset();
    const auto end = std::chrono::steady_clock::now() + length;
    const auto pause = std::max(shortest_pause, length / max_polls);
    Judgement last;
    for (bool is_last = false; !is_last && (stop == nullptr || !*stop);) {
        const auto left = std::max(
            std::chrono::seconds(0),
            std::chrono::ceil<std::chrono::seconds>(end - std::chrono::steady_clock::now())
        );
        report_lines(fmt::format(
            "monitoring the bar, {} min {} s left; Ctrl-C closes the change now\n",
            left.count() / 60,
            left.count() % 60
        ));
        rest(std::min(pause, left), stop);
        // A later poll covers the time of one that fails, so only the last one must succeed.
        is_last = std::chrono::steady_clock::now() >= end;
        Judgement now;
        try {
            now = judge({}, before_, released, measure(), policy_);
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::unreachable) {
                throw;
            }
            now = {
                is_last ? Advice::ask : Advice::warn,
                {std::string("the database can't be queried: ") + error.what()}};
        }
        if (now.reasons != last.reasons || now.advice != last.advice) {
            record_.add(
                EventKind::watched, {{"advice", name_of(now.advice)}, {"reasons", now.reasons}}
            );
            for (const std::string& reason : now.reasons) {
                report_lines(fmt::format("{}: {}\n", name_of(now.advice), reason));
            }
        }
        last = std::move(now);
        if (last.advice >= Advice::ask) {
            break;
        }
    }
    if (stop != nullptr && *stop) {
        // Every step is done and nothing was wrong so far: a rollback needs its own command.
        record_.add(
            EventKind::watched, {{"advice", name_of(last.advice)}, {"stopped_early", true}}
        );
    }
    return last;
}

}  // namespace tapline::change
