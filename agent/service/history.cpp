#include "agent/service/history.hpp"

#include <fmt/format.h>

#include "common/json_text.hpp"
#include "common/log.hpp"

namespace tapline::service {

namespace {

constexpr int history_format = 1;

/// A repeated message differs only in its counts and delays. Digits inside a name stay.
std::string without_numbers(const std::string& text) {
    std::string rest;
    for (const char c : text) {
        const bool starts_word = rest.empty() || rest.back() == ' ' || rest.back() == '(';
        if (!starts_word || c < '0' || c > '9') {
            rest += c;
        }
    }
    return rest;
}

}  // namespace

std::optional<History> History::decode(std::string_view text) {
    try {
        const auto stored = parse_json(text);
        if (stored.at("tapline_history") != history_format) {
            return std::nullopt;
        }
        History history;
        stored.at("running_in").get_to(history.running_in_);
        for (auto& event : stored.at("events").get<std::vector<HistoryEvent>>()) {
            history.add(std::move(event));
        }
        return history;
    } catch (const nlohmann::json::exception&) {
        return std::nullopt;
    }
}

std::string History::encode() const {
    const nlohmann::json stored{
        {"tapline_history", history_format}, {"running_in", running_in_}, {"events", events_}};
    return json_text(stored) + "\n";
}

void History::add_start(UtcTime now, const std::string& boot_id, std::string_view version) {
    HistoryEvent event{format_utc(now), "start", fmt::format("agent {} started", version)};
    if (running_in_ == boot_id) {
        event.kind = "start_after_crash";
        event.text += " after it had crashed or was killed";
    } else if (running_in_) {
        event.kind = "start_after_power_loss";
        event.text += " after a power cut or a reset";
    }
    running_in_ = boot_id;
    add(std::move(event));
}

void History::add_stop(UtcTime now) {
    running_in_.reset();
    add({format_utc(now), "stop", "the agent stopped"});
}

bool History::add_problem(HistoryEvent problem, MonoTime now) {
    problem.text = printable(problem.text, max_text_bytes);
    std::erase_if(last_seen_, [now](const auto& seen) {
        return now - seen.second >= repeat_window;
    });
    const std::string key = without_numbers(problem.text);
    if (const auto known = last_seen_.find(key); known != last_seen_.end()) {
        known->second = now;
        return false;
    }
    if (!hour_start_ || now - *hour_start_ >= std::chrono::hours(1)) {
        hour_start_ = now;
        problems_this_hour_ = 0;
    }
    if (problems_this_hour_ == max_problems_per_hour || last_seen_.size() == max_events) {
        return false;
    }
    ++problems_this_hour_;
    last_seen_[key] = now;
    add(std::move(problem));
    return true;
}

void History::add(HistoryEvent event) {
    events_.push_back(std::move(event));
    if (events_.size() > max_events) {
        events_.erase(events_.begin());
    }
}

}  // namespace tapline::service
