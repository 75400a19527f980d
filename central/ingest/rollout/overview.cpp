#include "central/ingest/rollout/overview.hpp"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>

#include "central/ingest/rollout/store.hpp"

namespace tapline::rollout {

namespace {

constexpr std::string_view in_use_sql = R"sql(
SELECT EXISTS (SELECT FROM tapline.user_revision) OR EXISTS (SELECT FROM tapline.journal_report WHERE head <> '')
)sql";

std::vector<RevisionCount> count_devices(
    const Plan& plan, const std::vector<JournalState>& journals
) {
    using SortedHead = std::pair<std::size_t, std::string>;
    std::map<std::string, SortedHead> lowest_by_device;
    for (const JournalState& journal : journals) {
        if (!journal.journal_id.empty() && !journal.is_replaced) {
            const SortedHead head{
                plan.ordinal_of(journal.head).value_or(plan.chain.size() + 1), journal.head};
            SortedHead& lowest = lowest_by_device.try_emplace(journal.device, head).first->second;
            lowest = std::min(lowest, head);
        }
    }
    std::map<SortedHead, std::int64_t> devices_by_head;
    for (const auto& [device, head] : lowest_by_device) {
        ++devices_by_head[head];
    }
    std::vector<RevisionCount> counts;
    counts.reserve(devices_by_head.size());
    for (const auto& [head, devices] : devices_by_head) {
        counts.push_back({display_name(head.second), devices});
    }
    return counts;
}

bool is_outstanding(const Plan& plan, const JournalStatus& status) {
    const Rollout& rollout = plan.rollouts.front();
    if (!rollout.includes(status.journal.device)) {
        return false;
    }
    if (rollout.is_rollback) {
        return status.reason == Reason::other_chain ||
               may_be_above(plan, status.journal, plan.ordinal_of(rollout.target).value_or(0));
    }
    return status.reason != Reason::at_target && status.reason != Reason::ahead &&
           status.reason != Reason::replaced;
}

Progress progress_of(const Overview& overview) {
    const Rollout& rollout = overview.plan.rollouts.front();
    if (rollout.pause) {
        return Progress::paused;
    }
    Progress progress = rollout.all_devices ? Progress::done : Progress::stage_done;
    for (const JournalStatus& status : overview.journals) {
        if (!is_outstanding(overview.plan, status)) {
            continue;
        }
        if (status.reason == Reason::migrating || status.reason == Reason::queued ||
            (status.reason == Reason::never_seen && status.journal.online)) {
            return Progress::running;
        }
        progress = Progress::waiting;
    }
    return progress;
}

}  // namespace

const char* to_string(Progress progress) noexcept {
    switch (progress) {
        case Progress::none:
            return "none";
        case Progress::running:
            return "running";
        case Progress::paused:
            return "paused";
        case Progress::waiting:
            return "waiting";
        case Progress::stage_done:
            return "stage_done";
        case Progress::done:
            return "done";
    }
    return "unknown";
}

Overview summarize(Plan plan, std::vector<JournalState> journals) {
    Overview overview{std::move(plan)};
    overview.counts = count_devices(overview.plan, journals);
    for (JournalState& journal : journals) {
        const Reason reason = decide(overview.plan, journal).reason;
        if (!journal.attempt.state || reason == Reason::at_target || reason == Reason::queued) {
            journal.attempt.code.clear();
            journal.attempt.message.clear();
        }
        overview.journals.push_back({std::move(journal), reason});
    }
    for (const Rollout& rollout : overview.plan.rollouts) {
        if (!overview.pause) {
            overview.pause = rollout.pause;
        }
    }
    if (!overview.plan.rollouts.empty()) {
        overview.target = display_name(overview.plan.rollouts.front().target);
        overview.progress = progress_of(overview);
    }
    return overview;
}

std::optional<Overview> read_overview(pg::Session& session) {
    if (!session.boolean(in_use_sql)) {
        return std::nullopt;
    }
    // In this order, a failure is never seen without the pause that it caused.
    auto journals = read_journals(session);
    return summarize(read_plan(session), std::move(journals));
}

Overview read_snapshot(pg::Session& session) {
    const pg::Transaction snapshot(session, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ");
    return read_overview(session).value_or(Overview{});
}

bool Overview::has(Reason reason) const {
    return std::ranges::count(journals, reason, &JournalStatus::reason) > 0;
}

bool Overview::is_advancing() const {
    return progress == Progress::running || (progress == Progress::waiting && has(Reason::waiting));
}

}  // namespace tapline::rollout
