#include "central/ingest/settle/grouping.hpp"

#include <algorithm>
#include <utility>

namespace tapline::settle {

namespace {

std::set<std::int64_t> taps_in_batch(const Prepared& batch) {
    std::set<std::int64_t> taps;
    for (const PreparedRow& row : batch.rows) {
        if (row.pour) {
            taps.insert(row.pour->tap_id);
        }
    }
    return taps;
}

}  // namespace

Reservation Grouping::reserved() {
    std::erase_if(reservations_, [](const auto& reservation) { return reservation.expired(); });
    Reservation all;
    for (const auto& reservation : reservations_) {
        if (const auto held = reservation.lock()) {
            all.journals.insert(held->journals.begin(), held->journals.end());
            all.taps.insert(held->taps.begin(), held->taps.end());
        }
    }
    return all;
}

Jobs Grouping::take(std::deque<JobPtr>& queue) {
    Jobs taken;
    if (!took_only_live_ && is_backlog(queue)) {
        taken = take_up_to(queue, 0);
    }
    took_only_live_ = !taken.empty();
    if (taken.empty()) {
        const bool stay_small = small_groups_left_ > 0;
        taken =
            take_up_to(queue, stay_small ? std::min(max_rows_, max_rows_beside_live) : max_rows_);
        small_groups_left_ -= stay_small && !taken.empty() ? 1 : 0;
    }
    const auto is_live = [](const JobPtr& job) {
        return job->batch.rows.size() <= live_batch_rows;
    };
    if (std::ranges::any_of(taken, is_live)) {
        small_groups_left_ = small_groups_after_live;
    }
    return taken;
}

Jobs Grouping::take_up_to(std::deque<JobPtr>& queue, std::int64_t max_rows) {
    Reservation blocked = reserved();
    const auto is_blocked = [&blocked](std::int64_t tap) { return blocked.taps.contains(tap); };
    const auto own = std::make_shared<Reservation>();
    Jobs taken;
    std::int64_t rows = 0;
    bool is_full = max_rows == 0;
    for (JobPtr& job : queue) {
        const Prepared& batch = job->batch;
        if (!blocked.journals.insert(batch.batch.journal_id).second) {
            continue;
        }
        is_full = is_full || (!taken.empty() && rows + std::ssize(batch.rows) > max_rows);
        if (is_full && batch.rows.size() > live_batch_rows) {
            continue;
        }
        auto taps = taps_in_batch(batch);
        if (std::any_of(taps.begin(), taps.end(), is_blocked)) {
            // Otherwise a batch of several taps might never find all of them free.
            blocked.taps.merge(taps);
            continue;
        }
        rows += std::ssize(batch.rows);
        own->journals.insert(batch.batch.journal_id);
        own->taps.merge(taps);
        job->reservation = own;
        taken.push_back(std::move(job));
    }
    std::erase(queue, nullptr);
    reservations_.emplace_back(own);
    return taken;
}

}  // namespace tapline::settle
