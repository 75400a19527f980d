#include "agent/sync/order_follower.hpp"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include <malloc.h>

#include "agent/journal/file/owner.hpp"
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

asio::awaitable<void> OrderFollower::start() {
    if (!context_.options.orders) {
        co_return;
    }
    auto load = [this] {
        return std::make_unique<OrderRunner>(
            journal::real_journal_path(context_.options.file), *context_.options.orders
        );
    };
    runner_ = co_await run_on(context_.store.executor(), load);
    input_ = {};
    context_.status.revision_order = runner_->outcome();
    wake();
}

/// A migration must not outlive the journal's lock, or meet the checks of the next opening.
asio::awaitable<void> OrderFollower::stop() {
    due_ = MonoTime::max();
    const auto runner = std::move(runner_);
    if (runner) {
        runner->cancel();
    }
    while (running_) {
        context_.progress.step("interrupt a revision", maintenance_limit);
        static_cast<void>(co_await ended_.wait(forever));
    }
}

void OrderFollower::interrupt() {
    changed_.notify();
    if (runner_) {
        runner_->cancel();
    }
}

void OrderFollower::wake() {
    due_ = context_.clock.now_mono();
    changed_.notify();
}

asio::awaitable<void> OrderFollower::take_order(std::optional<wire::RevisionOrder> order) {
    if (!runner_) {
        co_return;
    }
    if (!context_.options.orders->accept) {
        order.reset();
    }
    const auto& outcome = context_.status.revision_order;
    const bool failed = order && outcome && outcome->attempt == order->attempt &&
                        outcome->state == wire::AttemptState::failed;
    const auto* step = order && !failed ? next_upgrade_step(*order, reported_head_) : nullptr;
    bool changed = !input_.answered || order != input_.order;
    const auto& known = input_.file;
    if (step == nullptr) {
        input_.file.reset();
    } else if (changed || !known || known->step != *step || !known->failure.empty()) {
        auto fetching = fetch_step(*step);
        FetchedFile fetched = co_await std::move(fetching);
        input_.file = std::move(fetched);
        changed = true;
    }
    input_.answered = true;
    input_.order = std::move(order);
    if (changed) {
        wake();
    }
}

/// A failure isn't thrown, because pours must still be sent. The next hello tries again.
asio::awaitable<FetchedFile> OrderFollower::fetch_step(wire::OrderStep step) {
    context_.progress.step("fetch a revision", context_.loop.request_limit());
    FetchedFile file{std::move(step)};
    try {
        file.text = co_await client_.revision_file(file.step.id, context_.options.request_deadline);
        test_stop_at("order.fetched");
    } catch (const Error& failure) {
        file.failure = printable(failure.what());
    }
    co_return file;
}

asio::awaitable<void> OrderFollower::run() {
    while (context_.states.running()) {
        const auto now = context_.clock.now_mono();
        if (!runner_ || due_ == MonoTime::max()) {
            static_cast<void>(co_await changed_.wait(forever));
        } else if (now < due_) {
            static_cast<void>(co_await changed_.wait(due_ - now));
        } else if (!input_.order && !runner_->has_work()) {
            due_ = MonoTime::max();
        } else {
            due_ = MonoTime::max();
            running_ = true;
            const OrderRunner::Pause rest = co_await advance();
            running_ = false;
            ended_.notify();
            if (rest) {
                due_ = std::min(due_, context_.clock.now_mono() + *rest);
            }
        }
    }
}

asio::awaitable<OrderRunner::Pause> OrderFollower::advance() {
    OrderRunner& runner = *runner_;
    // The runner opens the path, which has to name the file that we serve.
    auto ask = [](journal::Journal& journal) { return journal.is_displaced(); };
    const bool displaced = co_await context_.store.with(ask);
    if (displaced) {
        co_return context_.options.reopen_pause;
    }
    const bool had_work = runner.has_work();
    auto job = [this, &runner, input = input_] {
        const auto rest = runner.advance(input, context_.clock.now_mono());
        ::malloc_trim(0);
        return rest;
    };
    const OrderRunner::Pause rest = co_await run_on(context_.maintenance.thread(), std::move(job));
    const auto& outcome = runner.outcome();
    const bool changed = outcome_key(outcome) != outcome_key(context_.status.revision_order);
    context_.status.revision_order = outcome;
    if (changed && outcome) {
        const auto level = outcome->message.empty() ? spdlog::level::info : spdlog::level::warn;
        spdlog::log(level, "{}: revision order: {}", context_.options.file, describe(*outcome));
    }
    if (changed || had_work != runner.has_work()) {
        outcome_unreported_ = true;
        context_.loop.request_hello();
    }
    context_.loop.status_changed();
    co_return rest;
}

}  // namespace tapline::sync
