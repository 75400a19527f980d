// The part of the syncer that takes revision orders from central and gives them to the OrderRunner.
// The runner works on the maintenance thread, so pours are marked and sent during a migration.
#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include <malloc.h>

#include "agent/journal/file/owner.hpp"
#include "agent/sync/syncer.hpp"
#include "agent/sync/waits.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/system/test_hook.hpp"

namespace asio = boost::asio;

namespace tapline::sync {

namespace {

auto outcome_key(const std::optional<wire::AttemptOutcome>& outcome) {
    const auto value = outcome.value_or(wire::AttemptOutcome{});
    return std::make_tuple(value.attempt, value.state, value.revision, value.code);
}

}  // namespace

asio::awaitable<void> Syncer::start_orders() {
    if (!options_.orders) {
        co_return;
    }
    auto load = [this] {
        return std::make_unique<OrderRunner>(
            journal::real_journal_path(options_.file), *options_.orders
        );
    };
    order_runner_ = co_await run_on(store_.executor(), load);
    order_input_ = {};
    status_.revision_order = order_runner_->outcome();
    wake_orders();
}

/// A migration must not outlive the journal's lock, or meet the checks of the next opening.
asio::awaitable<void> Syncer::stop_orders() {
    order_due_ = MonoTime::max();
    const auto runner = std::move(order_runner_);
    if (runner) {
        runner->cancel();
    }
    while (order_running_) {
        progress_.step("interrupt a revision", options_.raising.limit);
        static_cast<void>(co_await order_ended_.wait(forever));
    }
}

void Syncer::wake_orders() {
    order_due_ = clock_.now_mono();
    order_changed_.notify();
}

asio::awaitable<void> Syncer::take_order(std::optional<wire::RevisionOrder> order) {
    if (!order_runner_) {
        co_return;
    }
    if (!options_.orders->accept) {
        order.reset();
    }
    const auto& outcome = status_.revision_order;
    const bool failed = order && outcome && outcome->attempt == order->attempt &&
                        outcome->state == wire::AttemptState::failed;
    const auto* step = order && !failed ? next_upgrade_step(*order, reported_head_) : nullptr;
    bool changed = !order_input_.answered || order != order_input_.order;
    const auto& known = order_input_.file;
    if (step == nullptr) {
        order_input_.file.reset();
    } else if (changed || !known || known->step != *step || !known->failure.empty()) {
        auto fetching = fetch_step(*step);
        FetchedFile fetched = co_await std::move(fetching);
        order_input_.file = std::move(fetched);
        changed = true;
    }
    order_input_.answered = true;
    order_input_.order = std::move(order);
    if (changed) {
        wake_orders();
    }
}

/// A failure isn't thrown, because pours must still be sent. The next hello tries again.
asio::awaitable<FetchedFile> Syncer::fetch_step(wire::OrderStep step) {
    progress_.step("fetch a revision", request_limit());
    FetchedFile file{std::move(step)};
    try {
        file.text = co_await client_.revision_file(file.step.id, options_.request_deadline);
        test_stop_at("order.fetched");
    } catch (const Error& failure) {
        file.failure = printable(failure.what());
    }
    co_return file;
}

asio::awaitable<void> Syncer::run_orders() {
    while (states_.running()) {
        const auto now = clock_.now_mono();
        if (!order_runner_ || order_due_ == MonoTime::max()) {
            static_cast<void>(co_await order_changed_.wait(forever));
        } else if (now < order_due_) {
            static_cast<void>(co_await order_changed_.wait(order_due_ - now));
        } else if (!order_input_.order && !order_runner_->has_work()) {
            order_due_ = MonoTime::max();
        } else {
            order_due_ = MonoTime::max();
            order_running_ = true;
            const OrderRunner::Pause rest = co_await advance_order();
            order_running_ = false;
            order_ended_.notify();
            if (rest) {
                order_due_ = std::min(order_due_, clock_.now_mono() + *rest);
            }
        }
    }
}

asio::awaitable<OrderRunner::Pause> Syncer::advance_order() {
    OrderRunner& runner = *order_runner_;
    // The runner opens the path, which has to name the file that we serve.
    auto ask = [](journal::Journal& journal) { return journal.is_displaced(); };
    const bool displaced = co_await store_.with(ask);
    if (displaced) {
        co_return options_.reopen_pause;
    }
    const bool had_work = runner.has_work();
    auto job = [this, &runner, input = order_input_] {
        const auto rest = runner.advance(input, clock_.now_mono());
        ::malloc_trim(0);
        return rest;
    };
    const OrderRunner::Pause rest = co_await run_on(options_.raising.thread, std::move(job));
    const auto& outcome = runner.outcome();
    const bool changed = outcome_key(outcome) != outcome_key(status_.revision_order);
    status_.revision_order = outcome;
    if (changed && outcome) {
        const auto level = outcome->message.empty() ? spdlog::level::info : spdlog::level::warn;
        spdlog::log(level, "{}: revision order: {}", options_.file, describe(*outcome));
    }
    if (changed || had_work != runner.has_work()) {
        outcome_unreported_ = true;
        heartbeat_at_ = clock_.now_mono();
        rows_.notify();
    }
    on_change_();
    co_return rest;
}

}  // namespace tapline::sync
