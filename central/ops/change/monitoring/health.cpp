#include "central/ops/change/monitoring/health.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>

#include <fmt/format.h>

#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/texts.hpp"
#include "common/counted.hpp"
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
constexpr std::string_view invalid_sql = R"sql(
SELECT format('index %I.%I isn''t valid', n.nspname, c.relname)
FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE NOT i.indisvalid AND i.indrelid <> ALL ($1::oid[]) AND n.nspname !~ '^pg_toast'
    -- Not while one is being built there. pg_stat_progress_create_index hides others' from most roles.
    AND NOT EXISTS (SELECT FROM pg_locks l WHERE l.relation = i.indrelid AND l.mode = 'ShareUpdateExclusiveLock'
        AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database()))
)sql";
constexpr std::string_view unproven_sql = R"sql(
SELECT format('constraint %I of %s isn''t validated', conname, conrelid::regclass)
FROM pg_constraint k WHERE NOT convalidated AND conrelid <> 0 AND NOT to_jsonb(k) @> '{"conenforced": false}'
UNION ALL
SELECT format('sequence %I.%I has used %s %%', schemaname, sequencename, last_value * 100 / max_value)
FROM pg_sequences WHERE last_value > max_value / 5 * 4 AND NOT cycle
)sql";
// PostgreSQL sees to the others itself: a validated foreign key whose triggers are on has no
// orphans. A NOT ENFORCED key may have them, and a temporal key doesn't match its rows by equality.
constexpr std::string_view doubtful_keys_sql = R"sql(
SELECT format('SELECT count(*) FROM %s AS c WHERE %s AND NOT EXISTS (SELECT FROM %s AS p WHERE %s)',
    k.conrelid::regclass,
    (SELECT string_agg(format('c.%I IS NOT NULL', a.attname), ' AND ')
        FROM unnest(k.conkey) AS u (n) JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = u.n),
    k.confrelid::regclass,
    (SELECT string_agg(format('p.%I = c.%I', f.attname, a.attname), ' AND ')
        FROM unnest(k.conkey, k.confkey) AS u (n, m)
        JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = u.n
        JOIN pg_attribute f ON f.attrelid = k.confrelid AND f.attnum = u.m)),
    format('%s of %s', quote_ident(k.conname), k.conrelid::regclass)
FROM pg_constraint k
WHERE k.contype = 'f' AND k.conrelid <> ALL ($1::oid[]) AND k.conparentid = 0 AND (NOT k.convalidated OR EXISTS (
    SELECT FROM pg_trigger t WHERE t.tgconstraint = k.oid AND t.tgenabled = 'D'))
    AND NOT to_jsonb(k) @> '{"conenforced": false}' AND NOT to_jsonb(k) @> '{"conperiod": true}'
)sql";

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

std::int64_t percent(std::int64_t part, std::int64_t whole) {
    return whole > 0 ? part * 100 / whole : 0;
}

/// Seconds within which 99 % of the batches between two measurements were settled.
std::optional<double> p99(const Health& from, const Health& to) {
    if (to.settled_within.empty()) {
        return std::nullopt;
    }
    const auto count_at = [&from](double bound) {
        const auto found = from.settled_within.find(bound);
        return found == from.settled_within.end() ? 0 : found->second;
    };
    const auto last = std::prev(to.settled_within.end());
    const std::int64_t all = last->second - count_at(last->first);
    constexpr std::int64_t too_few = 100;
    if (all < too_few) {
        return std::nullopt;
    }
    for (const auto& [bound, count] : to.settled_within) {
        if ((count - count_at(bound)) * 100 >= all * 99) {
            return bound;
        }
    }
    return std::nullopt;
}

std::optional<double> mean_ms(const Health& from, const Health& to) {
    const std::int64_t calls = to.calls - from.calls;
    constexpr std::int64_t too_few = 1'000;
    return calls < too_few
               ? std::nullopt
               : std::optional((to.calls_ms - from.calls_ms) / static_cast<double>(calls));
}

struct Share {
    std::int64_t part = 0;
    std::int64_t all = 0;
};

class Judging {
  public:
    explicit Judging(const WatchPolicy& policy) : policy_(policy) {}

    void say(Advice advice, std::string reason) {
        judgement_.advice = std::max(judgement_.advice, advice);
        judgement_.reasons.push_back(std::move(reason));
    }

    /// Some programs end every read by a rollback: where that was so before, it proves nothing now.
    void failing(const char* what, const Share& before, const Share& now) {
        constexpr std::int64_t too_few = 100;
        const std::int64_t usual = before.all >= too_few ? percent(before.part, before.all) : 0;
        const std::int64_t found = percent(now.part, now.all);
        if (now.all >= too_few && found - usual >= policy_.failing) {
            say(usual < policy_.failing ? Advice::recover : Advice::warn,
                fmt::format("{} % of {} fail, up from {} %", found, what, usual));
        }
    }

    void slower(const char* what, std::optional<double> before, std::optional<double> now) {
        if (!before || !now || *before <= 0) {
            return;
        }
        const auto more = static_cast<std::int64_t>(std::lround((*now / *before - 1) * 100));
        if (more > policy_.slower_warn) {
            say(more > policy_.slower_ask ? Advice::ask : Advice::warn,
                fmt::format("{} is {} % slower than before", what, more));
        }
    }

    [[nodiscard]] Judgement take() { return std::move(judgement_); }

  private:
    const WatchPolicy& policy_;
    Judgement judgement_;
};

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
            return lower + (bound - lower) * (rank - below) / (within - below);
        }
        lower = bound;
        below = within;
    }
    return lower;
}

Health measure_counters(pg::Session& session, const std::string& metrics) {
    Health health;
    const pg::Result transactions = session.run(transactions_sql);
    health.transactions = transactions[0].integer(0);
    health.rolled_back = transactions[0].integer(1);
    if (session.run(has_statements_sql)[0].boolean(0)) {
        const pg::Result statements = session.run(statements_sql);
        health.calls = statements[0].integer(0);
        health.calls_ms = static_cast<double>(statements[0].integer(1));
    }
    read_metrics(metrics, health);
    return health;
}

Health measure_health(pg::Session& session, const std::string& metrics) {
    Health health = measure_counters(session, metrics);
    const std::string excluded = pg::read_exclusions(session).relations;
    health.broken = pg::first_column(session.query(invalid_sql, excluded));
    health.unproven = pg::first_column(session.run(unproven_sql));
    const pg::Result keys = session.query(doubtful_keys_sql, excluded);
    for (const pg::Row key : keys) {
        const std::int64_t orphans = session.run(key.text(0))[0].integer(0);
        if (orphans > 0) {
            health.broken.push_back(
                fmt::format("{} without a parent: {}", counted(orphans, "row"), key.text(1))
            );
        }
    }
    return health;
}

Judgement judge(
    const Health& start,
    const Health& before,
    const Health& released,
    const Health& now,
    const WatchPolicy& policy
) {
    Judging judging(policy);
    for (const std::string& line : now.broken) {
        if (!has_item(before.broken, line)) {
            judging.say(Advice::recover, line);
        }
    }
    for (const std::string& line : now.unproven) {
        if (!has_item(before.unproven, line)) {
            judging.say(Advice::warn, line);
        }
    }
    if (before.metrics_unread || released.metrics_unread || now.metrics_unread) {
        judging.say(Advice::warn, metrics_unread_text);
    }
    judging.failing(
        "transactions",
        {before.rolled_back - start.rolled_back, before.transactions - start.transactions},
        {now.rolled_back - released.rolled_back, now.transactions - released.transactions}
    );
    judging.failing(
        "requests to central",
        {before.failed_requests - start.failed_requests, before.requests - start.requests},
        {now.failed_requests - released.failed_requests, now.requests - released.requests}
    );
    judging.slower(settling_p99_key, p99(start, before), p99(released, now));
    judging.slower("the mean statement", mean_ms(start, before), mean_ms(released, now));
    return judging.take();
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
    const auto usual_p99 = p99({}, usual_);
    if (usual_p99 && now.settled_within.contains(*usual_p99)) {
        const double limit_s = std::max(*usual_p99, interpolated_p99({}, usual_) * factor);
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
