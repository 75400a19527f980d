#include "central/ops/alerts/sender.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include <fmt/format.h>

#include "central/ops/health/reporter.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"
#include "common/system/clock.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::alerts {

namespace {

/// Chats limit bursts of messages.
constexpr int max_messages_per_check = 3;
constexpr std::int64_t late_after_s = 600;
/// An error whose text changes at each start must not flood the chat.
constexpr std::size_t max_known_causes = 8;

std::int64_t retry_wait_s(std::int64_t first_s, std::int64_t attempts) {
    return std::min<std::int64_t>(first_s << std::clamp<std::int64_t>(attempts - 1, 0, 10), 300);
}

/// A message that the receiver keeps refusing for its content must not block the later ones.
bool is_undeliverable(const webhook::Outcome& outcome, std::int64_t attempts) {
    return attempts >= 3 && outcome.retry_after_s == 0 &&
           (outcome.status == 400 || outcome.status == 413 || outcome.status == 422);
}

}  // namespace

pg::Session connect(const std::string& database_url) {
    return health::connect_for_checks(database_url, "tapline alerts");
}

Sender::Sender(
    webhook::Receiver receiver,
    std::string database_url,
    std::filesystem::path state_directory,
    std::int64_t first_retry_s
)
    : receiver_(std::move(receiver)),
      database_url_(std::move(database_url)),
      state_directory_(std::move(state_directory)),
      first_retry_s_(first_retry_s) {}

Sender::~Sender() {
    stop_ = true;
}

// The cause is in the name, because a full disk still takes an empty file.
std::filesystem::path Sender::marker(const std::string& cause) const {
    return state_directory_ / (cause + "." + receiver_.id());
}

void Sender::read_markers() {
    if (!wait_until({})) {
        return;
    }
    std::error_code unreadable;
    for (const auto& file : std::filesystem::directory_iterator(state_directory_, unreadable)) {
        if (const std::string cause = file.path().stem(); file.path() == marker(cause)) {
            known_causes_.insert(cause);
        }
    }
}

bool Sender::wait_until(std::chrono::steady_clock::time_point deadline) {
    if (!work_.valid()) {
        return true;
    }
    if (work_.wait_until(deadline) != std::future_status::ready) {
        return false;
    }
    try {
        work_.get();
    } catch (const std::exception& error) {
        spdlog::warn(
            "an alert to {} may be repeated: {}", receiver_.host(), one_line(error.what())
        );
    }
    return true;
}

void Sender::send_queued(pg::Session& session) {
    if (!wait_until({}) || std::chrono::steady_clock::now() < quiet_until_) {
        return;
    }
    if (const auto first = claim(session, receiver_)) {
        work_ = std::async(std::launch::async, [this, first] { drain(first); });
    }
}

void Sender::report(const std::optional<Outage>& outage) {
    if (!wait_until({}) ||
        std::chrono::steady_clock::now() < std::max(report_retry_at_, quiet_until_)) {
        return;
    }
    // After any other announcement, the receiver already knows that no pour is charged.
    const std::size_t limit = outage && outage->cause == cause_stopped ? 1 : max_known_causes;
    if (outage ? known_causes_.size() < limit && !known_causes_.contains(outage->cause)
               : !known_causes_.empty()) {
        work_ = std::async(std::launch::async, [this, outage] { send_report(outage); });
    }
}

webhook::Outcome Sender::post(const webhook::Message& message) {
    webhook::Outcome outcome = webhook::send(receiver_, message, &stop_);
    quiet_until_ = std::chrono::steady_clock::now() + std::chrono::seconds(outcome.retry_after_s);
    return outcome;
}

void Sender::drain(std::optional<Queued> next) {
    for (int sent = 1; next; ++sent) {
        webhook::Message message = parse_message(next->json);
        if (next->age_s >= late_after_s) {
            message.text = fmt::format("({} minutes ago) {}", next->age_s / 60, message.text);
        }
        const auto outcome = post(message);
        pg::Session session = connect(database_url_);
        const std::string error = fmt::format("{} ({})", outcome.error, receiver_.host());
        if (outcome.error.empty()) {
            remove_message(session, next->id);
            note_delivery(session, receiver_);
        } else if (is_undeliverable(outcome, next->attempts)) {
            spdlog::error("an alert is dropped, because {} {}", receiver_.host(), outcome.error);
            drop_message(session, next->id, error);
        } else {
            log_failure(outcome.error, next->attempts);
            const std::int64_t wait_s = retry_wait_s(first_retry_s_, next->attempts);
            retry_later(session, next->id, std::max(wait_s, outcome.retry_after_s), error);
            return;
        }
        next = sent < max_messages_per_check && !stop_ ? claim(session, receiver_) : std::nullopt;
    }
}

void Sender::send_report(const std::optional<Outage>& outage) {
    const auto now_s = system_clock().now_utc().time_since_epoch() / std::chrono::seconds(1);
    const auto outcome = post(
        outage ? outage_message(*outage, health::host_name(), now_s)
               : recovery_message(known_causes_, health::host_name(), now_s)
    );
    if (!outcome.error.empty()) {
        log_failure(outcome.error, ++report_attempts_);
        report_retry_at_ = std::chrono::steady_clock::now() +
                           std::chrono::seconds(retry_wait_s(first_retry_s_, report_attempts_));
        return;
    }
    report_attempts_ = 0;
    if (outage) {
        known_causes_.insert(outage->cause);
        if (!state_directory_.empty()) {
            write_secret_file(marker(outage->cause), "");
        }
        return;
    }
    for (const std::string& cause : std::exchange(known_causes_, {})) {
        if (!state_directory_.empty()) {
            std::filesystem::remove(marker(cause));
        }
    }
}

void Sender::log_failure(const std::string& error, std::int64_t attempts) const {
    if (std::has_single_bit(static_cast<std::uint64_t>(attempts))) {
        spdlog::warn("an alert to {} failed (attempt {}): {}", receiver_.host(), attempts, error);
    }
}

}  // namespace tapline::alerts
