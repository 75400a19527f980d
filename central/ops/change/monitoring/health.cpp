#include "central/ops/change/monitoring/health.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>

#include <fmt/format.h>

#include "central/ops/webhook/curl.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view transactions_sql =
    "SELECT xact_commit + xact_rollback, xact_rollback FROM pg_stat_database "
    "WHERE datname = current_database()";
// The view of a library that the server didn't start with only raises an error.
constexpr std::string_view has_statements_sql =
    "SELECT to_regclass('pg_stat_statements') IS NOT NULL "
    "AND current_setting('pg_stat_statements.max', true) IS NOT NULL";
constexpr std::string_view statements_sql =
    "SELECT coalesce(sum(calls), 0)::bigint, coalesce(sum(total_exec_time), 0)::bigint "
    "FROM pg_stat_statements WHERE dbid = (SELECT oid FROM pg_database WHERE datname = "
    "current_database())";

std::optional<double> number(std::string_view text) {
    double value = 0;
    const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), value);
    return failure == std::errc{} ? std::optional(value) : std::nullopt;
}

/// The value of label="…" in a line of Prometheus' text format.
std::string_view label(std::string_view line, std::string_view name) {
    const std::string start = fmt::format("{}=\"", name);
    const std::size_t at = line.find(start);
    if (at == std::string_view::npos) {
        return {};
    }
    line.remove_prefix(at + start.size());
    return line.substr(0, line.find('"'));
}

}  // namespace

void read_metrics(const std::string& text, Health& health) {
    for (const std::string_view line : split_at(text, '\n')) {
        const auto value = number(line.substr(std::min(line.rfind(' ') + 1, line.size())));
        if (!value || !std::isfinite(*value)) {
            continue;
        }
        const auto count = static_cast<std::int64_t>(*value);
        if (line.starts_with("tapline_requests_total{")) {
            health.requests += count;
            health.failed_requests += label(line, "status").starts_with('5') ? count : 0;
        } else if (line.starts_with("tapline_settle_seconds_sum ")) {
            health.settling_s = *value;
        } else if (line.starts_with("tapline_settle_seconds_bucket{")) {
            if (const auto bound = number(label(line, "le")); bound && std::isfinite(*bound)) {
                health.settled_within[*bound] += count;
            }
        }
    }
}

std::int64_t batches_in(const Health& health) {
    return health.settled_within.empty() ? 0 : health.settled_within.rbegin()->second;
}

double interpolated_p99(Health from, const Health& to) {
    const double rank = 0.99 * static_cast<double>(batches_in(to) - batches_in(from));
    double lower = 0;
    double below = 0;
    for (const auto& [bound, total] : to.settled_within) {
        const auto within = static_cast<double>(total - from.settled_within[bound]);
        if (within >= rank) {
            return std::min(bound, lower + (bound - lower) * (rank - below) / (within - below));
        }
        lower = bound;
        below = within;
    }
    return lower;
}

Health measure_counters(pg::Session& session, const std::string& address) {
    Health health;
    const pg::Result transactions = session.run(transactions_sql);
    health.transactions = transactions[0].integer(0);
    health.rolled_back = transactions[0].integer(1);
    if (session.run(has_statements_sql)[0].boolean(0)) {
        const pg::Result statements = session.run(statements_sql);
        health.calls = statements[0].integer(0);
        health.calls_ms = static_cast<double>(statements[0].integer(1));
    }
    if (!address.empty()) {
        const auto metrics = webhook::fetch(fmt::format("http://{}/metrics", address));
        read_metrics(metrics.value_or(""), health);
        health.metrics_unread = !metrics;
    }
    return health;
}

void Pace::note(const Health& now) {
    constexpr std::int64_t too_few = 20;
    const std::int64_t count = batches_in(now) - batches_in(last_);
    if (count < 0) {  // central was restarted, or didn't answer
        last_ = now;
    }
    if (count < too_few || batches_in(usual_) < too_few) {
        return;
    }
    const double mean_s = (now.settling_s - last_.settling_s) / static_cast<double>(count);
    const double usual_s = usual_.settling_s / static_cast<double>(batches_in(usual_));
    const double factor = static_cast<double>(100 + slower_percent_) / 100;
    // The last bound within the limit. Wide buckets may have none between the usual p99 and the
    // limit, and then the usual p99's own bucket counts.
    constexpr std::int64_t fewest_for_a_tail = 100;
    const double usual_p99 = interpolated_p99({}, usual_);
    const double its_bound = usual_.settled_within.lower_bound(usual_p99)->first;
    if (batches_in(usual_) >= fewest_for_a_tail && now.settled_within.contains(its_bound)) {
        const double limit_s = std::max(its_bound, usual_p99 * factor);
        const auto& [bound, total] = *std::prev(now.settled_within.upper_bound(limit_s));
        const std::int64_t within = total - last_.settled_within[bound];
        tail_debt_ = std::max<std::int64_t>(0, tail_debt_ + (count - within) * 100 - count);
    }
    if (mean_s > usual_s * factor || tail_debt_ >= 100) {
        rest_percent_ = std::min<std::int64_t>(rest_percent_ * 2, 800);
        tail_debt_ = 0;
    } else if (tail_debt_ == 0) {
        rest_percent_ = std::max<std::int64_t>(rest_percent_ * 9 / 10, 25);
    }
    last_ = now;
}

}  // namespace tapline::change
