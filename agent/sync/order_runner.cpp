#include "agent/sync/order_runner.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/disk_use.hpp"
#include "agent/journal/revisions/migrate.hpp"
#include "agent/journal/revisions/revision_log.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/log.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/tap_statements.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/spdlog.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::sync {

namespace {

using wire::AttemptState;

constexpr std::chrono::milliseconds no_pause{0};
constexpr std::chrono::milliseconds probe_period = std::chrono::seconds(1);
constexpr std::chrono::milliseconds first_order_retry = std::chrono::seconds(1);
constexpr std::chrono::milliseconds longest_order_retry = std::chrono::minutes(1);
/// A try that copies the journal before it has to wait would wear out the SD card.
constexpr std::chrono::milliseconds longest_costly_retry = std::chrono::hours(6);
constexpr std::int64_t costly_try_bytes = std::int64_t{256} * 1024;
constexpr std::size_t max_order_message_bytes = 900;

revision::Revision parse_fetched(const FetchedFile& file) {
    auto parsed = revision::parse_user_revision({file.step.id + ".sql", file.text});
    if (revision::digest(parsed) != file.step.digest) {
        throw Error(
            ErrorKind::refused,
            "digest_mismatch",
            fmt::format("the file that central sent for {} isn't the published one", file.step.id),
            "Nothing was changed. Resume the rollout to fetch it again."
        );
    }
    return parsed;
}

Error unusable_order(const std::string& head, const std::string& target) {
    return {
        ErrorKind::refused,
        "bad_order",
        fmt::format("central's order doesn't lead from \"{}\" to \"{}\"", head, target),
        "Compare `tapline-agent journal history` with the published revisions."};
}

std::vector<std::string> backup_names(const std::filesystem::path& file) {
    std::vector<std::string> names;
    for (const auto& backup : journal::whole_backups(file)) {
        names.push_back(backup.filename().string());
    }
    return names;
}

}  // namespace

const wire::OrderStep* next_upgrade_step(
    const wire::RevisionOrder& order, const std::string& head
) {
    if (order.downgrade || head == order.target) {
        return nullptr;
    }
    // The journal may have taken some steps since central gave the order.
    const auto done = std::ranges::find(order.steps, head, &wire::OrderStep::id);
    const auto next = done == order.steps.end() ? order.steps.begin() : done + 1;
    return next == order.steps.end() ? nullptr : &*next;
}

OrderRunner::OrderRunner(std::filesystem::path real_journal, OrderSettings settings)
    : file_(std::move(real_journal)),
      settings_(std::move(settings)),
      saved_(read_attempt(file_)),
      record_(saved_) {}

bool OrderRunner::has_work() const {
    return record_.is(AttemptState::running) || record_.is(AttemptState::waiting) ||
           !record_.unproven.empty();
}

OrderRunner::Pause OrderRunner::advance(const OrderInput& input, MonoTime now) {
    if (cancelled_ || (!input.order && !has_work())) {
        return std::nullopt;
    }
    const auto bytes_before = journal::disk_use().written_bytes;
    Pause pause;
    try {
        pause = run_step(input, now);
        retry_pause_ = {};
    } catch (const Error& error) {
        pause = handle_error(
            error, journal::disk_use().written_bytes - bytes_before > costly_try_bytes
        );
    }
    try {
        save();
    } catch (const Error& error) {
        // Central still gets the outcome. After a restart, the last step is decided again.
        spdlog::debug("{}: {}", file_.string(), printable(error.what()));
    }
    return pause;
}

OrderRunner::Pause OrderRunner::run_step(const OrderInput& input, MonoTime now) {
    if (input.order && (!record_.outcome || record_.outcome->attempt != input.order->attempt)) {
        begin_attempt(*input.order);
        return no_pause;
    }
    const auto state = journal::read_user_state(file_);
    if (record_.is(AttemptState::failed)) {
        revert_unproven(state);
        return std::nullopt;
    }
    const bool downgrading =
        input.order && input.order->downgrade && input.order->target != state.head();
    if (!record_.unproven.empty() && record_.unproven == state.head() && !downgrading) {
        return probe(now);
    }
    if (input.order) {
        return follow_order(input, state);
    }
    if (input.answered && state.head() == record_.target && state.unfinished.empty()) {
        finish_step(state.head());
    } else if (input.answered) {
        // Central has withdrawn the order. Nobody would finish an interrupted revision now.
        revert_unproven(state);
        journal::Database database(file_);
        journal::discard_steps(database, {});
        record_ = {};
    }
    return std::nullopt;
}

/// It keeps `unproven`, so a new order doesn't cut a probation short.
void OrderRunner::begin_attempt(const wire::RevisionOrder& order) {
    record_.outcome = wire::AttemptOutcome{order.attempt, AttemptState::running, order.target};
    record_.target = order.target;
    record_.crashes = 0;
    record_.earlier_backups = backup_names(file_);
    probation_end_.reset();
}

OrderRunner::Pause OrderRunner::follow_order(
    const OrderInput& input, const journal::UserRevisionState& state
) {
    record_.target = input.order->target;
    if (state.head() == record_.target && state.unfinished.empty()) {
        finish_step(state.head());
        return std::nullopt;
    }
    if (record_.is(AttemptState::applied)) {
        begin_attempt(*input.order);  // Somebody has put an older copy of the journal back.
        return no_pause;
    }
    if (record_.crashes >= max_crashes_per_step) {
        throw Error(
            ErrorKind::refused,
            "keeps_crashing",
            fmt::format("the agent was killed {} times during this revision", record_.crashes),
            "Check the device's power and memory, then resume the rollout."
        );
    }
    if (input.order->downgrade) {
        downgrade(state);
        return no_pause;
    }
    return upgrade(input, state);
}

OrderRunner::Pause OrderRunner::upgrade(
    const OrderInput& input, const journal::UserRevisionState& state
) {
    const wire::OrderStep* step = next_upgrade_step(*input.order, state.head());
    if (!state.unfinished.empty() && (step == nullptr || step->id != state.unfinished)) {
        journal::revert_user_revision(file_, migrate_options());
        return no_pause;
    }
    if (step == nullptr) {
        throw unusable_order(state.head(), record_.target);
    }
    record_.outcome->revision = step->id;
    if (!input.file || input.file->step != *step) {
        return std::nullopt;  // The next hello fetches it.
    }
    if (!input.file->failure.empty()) {
        set_state(AttemptState::waiting, "fetch_failed", input.file->failure);
        return std::nullopt;
    }
    const auto parsed = parse_fetched(*input.file);
    record_.unproven = step->id;
    record_step();
    auto options = migrate_options();
    options.shipped_sql = revision::attached_tap_statements(input.file->text);
    journal::apply_user_revision(file_, parsed, options);
    test_stop_at("order.migrated");
    set_state(AttemptState::running, "probation");
    return no_pause;
}

void OrderRunner::downgrade(const journal::UserRevisionState& state) {
    if (!record_.target.empty() && !std::ranges::contains(state.ids(), record_.target)) {
        throw unusable_order(state.head(), record_.target);
    }
    record_.outcome->revision = state.unfinished.empty() ? state.head() : state.unfinished;
    record_step();
    const auto report = journal::revert_user_revision(file_, migrate_options());
    test_stop_at("order.migrated");
    finish_step(report.current);
}

/// The step counts as a crash until it returns. Repeated tries of a waiting step write nothing.
void OrderRunner::record_step() {
    if (retry_pause_ == no_pause) {
        ++record_.crashes;
    }
    save();
    test_stop_at("order.recorded");
    test_slow_at("order.recorded");
}

OrderRunner::Pause OrderRunner::probe(MonoTime now) {
    test_stop_at("order.probation");
    probation_end_ = probation_end_.value_or(now + settings_.probation);
    const std::string head = record_.unproven;
    record_.outcome->revision = head;
    try {
        journal::probe_tap_writes(file_, settings_.writer_statements);
    } catch (const Error& error) {
        // Other errors say nothing about the tap, and count only if they persist.
        if (error.code() == "breaks_writer" || now >= *probation_end_ + longest_order_retry) {
            throw;
        }
        set_state(AttemptState::running, "probation", printable(error.what()));
        return probe_period;
    }
    if (now < *probation_end_) {
        set_state(AttemptState::running, "probation");
        return probe_period;
    }
    finish_step(head);
    return no_pause;
}

/// It makes no backup: the attempt has one, and the tap may be unable to pour meanwhile.
void OrderRunner::revert_unproven(const journal::UserRevisionState& state) {
    const std::string newest = state.unfinished.empty() ? state.head() : state.unfinished;
    if (!record_.unproven.empty() && record_.unproven == newest) {
        test_stop_at("order.revert");
        auto options = migrate_options();
        options.backup = false;
        journal::revert_user_revision(file_, options);
        spdlog::warn("{}: reverted the revision {}", file_.string(), newest);
    }
    record_.unproven.clear();
}

void OrderRunner::finish_step(const std::string& head) {
    record_.unproven.clear();
    record_.crashes = 0;
    record_.outcome->revision = head;
    probation_end_.reset();
    set_state(head == record_.target ? AttemptState::applied : AttemptState::running);
}

OrderRunner::Pause OrderRunner::handle_error(const Error& error, bool wrote_much) {
    record_.crashes = 0;
    std::string message = printable(
        error.what() + (error.hint().empty() ? "" : " (" + error.hint() + ")"),
        max_order_message_bytes
    );
    if (record_.is(AttemptState::failed)) {
        spdlog::error("{}: can't revert {}: {}", file_.string(), record_.unproven, message);
    } else if (error.kind() == ErrorKind::storage_full) {
        set_state(AttemptState::waiting, "disk_full", std::move(message));
    } else if (journal::is_waiting(error)) {
        set_state(AttemptState::waiting, error.code(), std::move(message));
    } else {
        set_state(AttemptState::failed, error.code(), std::move(message));
        return no_pause;
    }
    const auto longest = wrote_much ? longest_costly_retry : longest_order_retry;
    retry_pause_ = std::clamp(retry_pause_ * (wrote_much ? 4 : 2), first_order_retry, longest);
    return retry_pause_;
}

journal::UserMigrateOptions OrderRunner::migrate_options() const {
    journal::UserMigrateOptions options;
    options.migrate.writer_statements = settings_.writer_statements;
    const auto backups = backup_names(file_);
    options.backup = std::all_of(backups.begin(), backups.end(), [this](const std::string& name) {
        return std::ranges::contains(record_.earlier_backups, name);
    });
    options.cancelled = [this] { return cancelled_.load(); };
    return options;
}

void OrderRunner::set_state(AttemptState state, std::string code, std::string message) {
    record_.outcome->state = state;
    record_.outcome->code = std::move(code);
    record_.outcome->message = std::move(message);
}

/// A message can differ with each try, by a count for example, and isn't worth a write.
void OrderRunner::save() {
    if (saved_.outcome && record_.outcome) {
        saved_.outcome->message = record_.outcome->message;
    }
    if (saved_ != record_) {
        write_attempt(file_, record_);
        saved_ = record_;
    }
}

}  // namespace tapline::sync
