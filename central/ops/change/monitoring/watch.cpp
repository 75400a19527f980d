#include "central/ops/change/monitoring/watch.hpp"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "central/ops/plan/legacy_record.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/webhook/curl.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

constexpr std::chrono::seconds shortest_pause{5};
constexpr int max_polls = 200;

/// A plain change never rolls itself back. It only advises that, and fails.
constexpr RekeyMatrix plain_matrix{
    .broken = Reaction::back_all,
    .failing = Reaction::back_all,
    .much_slower = Reaction::ask,
    .slower = Reaction::warn};

const char* name_of(Reaction reaction) {
    return reaction > Reaction::ask ? "recover" : reaction_words[static_cast<int>(reaction)];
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
    : connect_(context.connect),
      metrics_(context.metrics),
      settings_(context.settings),
      record_(record),
      before_(measure()),
      usual_(Meter().read(before_)) {
    usual_.faults = read_faults(connect_);
    // The counters of a resumed run include the slowdown that the earlier runs have caused.
    Health usual = before_;
    for (const Event& event : record.events()) {
        if (event.kind() == EventKind::backup && event.data.contains("settling")) {
            event.data.at("settling").at("within").get_to(usual.settled_within);
            event.data.at("settling").at("sum_s").get_to(usual.settling_s);
            break;
        }
    }
    pace_.emplace(usual, before_, settings_.slower_warn_percent);
}

Json ChangeWatch::baseline() const {
    return {{"within", before_.settled_within}, {"sum_s", before_.settling_s}};
}

void ChangeWatch::resume() {
    // This counts only if an earlier release began the change, and so stored no figures.
    std::erase_if(usual_.faults, [this](const Fault& fault) {
        return legacy::was_reported_as_new(record_.events(), fault.object);
    });
    for (const Event& event : record_.events()) {
        if (event.kind() == EventKind::backup && event.data.value("from_the_start", false)) {
            usual_ = event.data.value("usual", usual_);
        }
    }
}

void ChangeWatch::rest_after(std::chrono::microseconds page, const std::atomic<bool>* stop) {
    constexpr std::chrono::seconds poll_interval{2};
    constexpr std::chrono::microseconds longest_rest = std::chrono::seconds(5);
    rest(std::min(page * pace_->rest_percent() / 100, longest_rest), stop);
    if (!metrics_.empty() && std::chrono::steady_clock::now() - paced_at_ >= poll_interval) {
        Health now;
        read_metrics(webhook::fetch("http://" + metrics_ + "/metrics").value_or(""), now);
        pace_->note(now);
        paced_at_ = std::chrono::steady_clock::now();
    }
}

Health ChangeWatch::measure() const {
    pg::Session session(connect_);
    return measure_counters(session, metrics_);
}

Verdict ChangeWatch::evaluate(Figures now) const {
    now.faults = read_faults(connect_);
    return compare(usual_, now, settings_, plain_matrix);
}

Verdict ChangeWatch::inspect() const {
    return evaluate({});
}

Verdict ChangeWatch::watch(std::chrono::seconds length, const std::atomic<bool>* stop) {
    Meter meter(measure());
    // A reused connection wouldn't show that the server refuses new ones.
    connect_.idle.reset();
    const auto end = std::chrono::steady_clock::now() + length;
    const auto pause = std::max(shortest_pause, length / max_polls);
    Verdict last;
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
        Verdict now;
        try {
            now = evaluate(meter.read(measure()));
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::unreachable) {
                throw;
            }
            now.add(
                is_last ? Reaction::ask : Reaction::warn,
                "the database can't be queried: ",
                error.what()
            );
        }
        if (now.reasons != last.reasons || now.reaction != last.reaction) {
            record_.add(
                EventKind::watched, {{"advice", name_of(now.reaction)}, {"reasons", now.reasons}}
            );
            for (const std::string& reason : now.reasons) {
                report_lines(fmt::format("{}: {}\n", name_of(now.reaction), reason));
            }
        }
        last = std::move(now);
        if (last.reaction >= Reaction::ask) {
            break;
        }
    }
    if (stop != nullptr && *stop) {
        // Every step is done and nothing was wrong so far: a rollback needs its own command.
        record_.add(
            EventKind::watched, {{"advice", name_of(last.reaction)}, {"stopped_early", true}}
        );
    }
    return last;
}

}  // namespace tapline::change
