#include "central/ingest/settle/turn.hpp"

#include <algorithm>

namespace tapline::settle {

void TurnQueue::suspend_overlap(std::chrono::milliseconds duration) {
    const std::lock_guard lock(mutex_);
    suspended_until_ = std::chrono::steady_clock::now() + duration;
}

bool TurnQueue::empty() {
    const std::lock_guard lock(mutex_);
    return tickets_.empty();
}

Ticket::Ticket(TurnQueue& queue, Mode mode) : queue_(queue), mode_(mode) {
    std::unique_lock lock(queue_.mutex_);
    const auto now = std::chrono::steady_clock::now();
    if (now < queue_.suspended_until_) {
        mode_ = Mode::exclusive;
    }
    // A round's time counts from its first overlap, so that slow transactions overlap too.
    const auto& tickets = queue_.tickets_;
    const bool has_overlap = std::any_of(tickets.begin(), tickets.end(), [](const Ticket* other) {
        return other->overlapped_;
    });
    starts_round_ = has_overlap && now - queue_.round_start_ >= queue_.round_length_;
    if (starts_round_ || !has_overlap) {
        queue_.round_start_ = now;
    }
    queue_.tickets_.push_back(this);
    queue_.changed_.wait(lock, [this] { return may_begin(); });
    for (Ticket* other : queue_.tickets_) {
        if (other->state_ != State::queued) {
            other->overlapped_ = true;
            overlapped_ = true;
        }
    }
    state_ = State::running;
}

Ticket::~Ticket() {
    const std::lock_guard lock(queue_.mutex_);
    std::erase(queue_.tickets_, this);
    for (Ticket* other : queue_.tickets_) {
        if (state_ == State::has_turn && other->state_ != State::queued) {
            other->stale_.payers.insert(changes_.payers.begin(), changes_.payers.end());
            other->stale_.kegs.insert(changes_.kegs.begin(), changes_.kegs.end());
        }
    }
    queue_.changed_.notify_all();
}

bool Ticket::has_overlapped() {
    const std::lock_guard lock(queue_.mutex_);
    return overlapped_;
}

bool Ticket::take_turn(std::chrono::milliseconds limit) {
    std::unique_lock lock(queue_.mutex_);
    state_ = State::wants_turn;
    const bool granted = queue_.changed_.wait_for(lock, limit, [this] { return is_next(); });
    state_ = granted ? State::has_turn : State::running;
    return granted;
}

void Ticket::will_change(const std::string& payer, const std::string& keg) {
    changes_.payers.insert(payer);
    changes_.kegs.insert(keg);
}

bool Ticket::may_begin() const {
    const auto& tickets = queue_.tickets_;
    const auto own = std::find(tickets.begin(), tickets.end(), this);
    return std::none_of(tickets.begin(), own, [&](const Ticket* older) {
        const bool awaits_round = older->starts_round_ && older != tickets.front();
        return starts_round_ || awaits_round || is_exclusive() || older->is_exclusive();
    });
}

bool Ticket::is_next() const {
    bool is_older = true;
    for (const Ticket* other : queue_.tickets_) {
        is_older = is_older && other != this;
        if (other->state_ == State::has_turn || (is_older && other->state_ == State::wants_turn)) {
            return false;
        }
    }
    return true;
}

}  // namespace tapline::settle
