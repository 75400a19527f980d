#include "central/ops/alerts/monitor.hpp"

#include <algorithm>

#include "central/db/pg/connect_options.hpp"
#include "central/ops/health/read.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace tapline::alerts {

namespace {

constexpr std::chrono::seconds longest_request{12};
/// The timer's unit has a time limit, so a longer delay_s doesn't apply to it.
constexpr std::int64_t longest_restart_s = 60;

Outage database_outage(const Error& error, const std::string& database_url) {
    if (error.code() != "connect_failed" || !pg::accepts_connections({.url = database_url})) {
        return {cause_database_lost};
    }
    return {
        cause_database_lost,
        printable_message(error.what(), 300),
        "PostgreSQL runs, but refuses central. If the password has changed, correct "
        "/etc/tapline/database_url, and run `sudo systemctl restart tapline-central`"};
}

}  // namespace

Monitor::Monitor(Settings settings, std::string database_url)
    : settings_(std::move(settings)),
      database_url_(std::move(database_url)),
      lock_(settings_.state_directory) {
    if (!database_url_.empty()) {
        lock_.create();
    }
    for (const webhook::Receiver& receiver : settings_.receivers) {
        senders_.emplace_back(
            receiver, database_url_, settings_.state_directory, settings_.check_s
        );
    }
}

Monitor::~Monitor() {
    wait_for_senders(std::chrono::seconds(2));
}

/// The lock isn't taken at the start, so that a central that keeps crashing counts as stopped.
void Monitor::take_lock() {
    if (!has_lock_ && lock_.try_lock_for_serving()) {
        has_lock_ = true;
        for (Sender& sender : senders_) {
            sender.read_markers();
        }
    }
}

void Monitor::report_wait(const Error& obstacle) {
    take_lock();
    Outage outage = failed_start(obstacle);
    outage.cause = cause_waiting;
    if (!std::ranges::contains(settings_.ignore, outage_kind(outage.cause))) {
        for (Sender& sender : senders_) {
            sender.report(outage);
        }
    }
}

void Monitor::check(std::optional<std::int64_t> server_certificate_end_s) {
    take_lock();
    if (senders_.empty()) {
        return;
    }
    try {
        look(server_certificate_end_s);
        note_database(std::nullopt);
    } catch (const Error& error) {
        log_failure(error.what() + (error.hint().empty() ? "" : "; " + error.hint()));
        const bool is_lost = error.kind() == ErrorKind::unreachable ||
                             error.code() == "disk_full" || error.code() == "read_only";
        note_database(
            is_lost ? std::optional(database_outage(error, database_url_)) : std::nullopt
        );
    } catch (const std::exception& error) {
        // No failure of alerts may end the process that settles.
        log_failure(error.what());
    }
}

void Monitor::look(std::optional<std::int64_t> server_certificate_end_s) {
    pg::Session session = connect(database_url_);
    Situation situation;
    situation.state = health::read_state(session, idle_taps_);
    situation.state.server_certificate_ends.utc_s = server_certificate_end_s.value_or(0);
    situation.state.policy = settings_.policy;
    situation.problems = health::find_problems(situation.state);
    if (const std::int64_t expired = record(session, std::move(situation), settings_)) {
        spdlog::error("dropped {} that found no receiver for a day", counted(expired, "alert"));
    }
    for (Sender& sender : senders_) {
        sender.send_queued(session);
    }
}

void Monitor::note_database(const std::optional<Outage>& outage) {
    const bool lost = outage.has_value();
    const auto now = std::chrono::steady_clock::now();
    if (lost != database_lost_) {
        database_lost_ = lost;
        database_changed_at_ = now;
    }
    if (now - database_changed_at_ >= std::chrono::seconds(settings_.delay_s) &&
        !(lost && std::ranges::contains(settings_.ignore, "database"))) {
        for (Sender& sender : senders_) {
            sender.report(outage);
        }
    }
}

void Monitor::announce(const Outage& outage) {
    if (senders_.empty() || std::ranges::contains(settings_.ignore, outage_kind(outage.cause)) ||
        !lock_.try_lock_for_announcing()) {
        return;
    }
    for (Sender& sender : senders_) {
        sender.read_markers();
        sender.report(outage);
    }
    wait_for_senders(longest_request);
}

void Monitor::announce_if_stopped() {
    // A central takes the lock at its first check.
    const std::chrono::seconds patience(
        std::min(settings_.delay_s, longest_restart_s) + settings_.check_s + 2
    );
    if (!senders_.empty() && lock_.stays_free_for(patience)) {
        announce({cause_stopped});
    }
}

void Monitor::log_failure(const std::string& text) {
    if (const auto now = std::chrono::steady_clock::now(); now >= next_log_at_) {
        next_log_at_ = now + std::chrono::minutes(15);
        spdlog::warn("can't look for problems: {}", one_line(text));
    }
}

void Monitor::wait_for_senders(std::chrono::seconds limit) {
    const auto deadline = std::chrono::steady_clock::now() + limit;
    for (Sender& sender : senders_) {
        sender.wait_until(deadline);
    }
}

}  // namespace tapline::alerts
