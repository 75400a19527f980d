#include "central/ingest/settle/release.hpp"

#include <map>
#include <optional>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/pipeline.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/booking/authorisations.hpp"
#include "central/ingest/settle/parts.hpp"
#include "common/spdlog.hpp"

namespace tapline::settle {

namespace {

// {} is the section `idle taps`.
constexpr std::string_view idle_taps_sql = R"sql(
SELECT i.tap_id, (extract(epoch FROM i.expired::timestamptz) * 1000000)::bigint FROM ({}
) AS i (tap_id, expired)
)sql";

/// The parameters of the section `release`.
class Releases {
  public:
    /// Ends the visit's authorisations up to ended_us, and everybody's before started_us. Without a
    /// visit and a start, it only frees the tap.
    void add(
        const std::string& visit_id,
        std::int64_t tap_id,
        std::optional<std::int64_t> started_us,
        std::optional<std::int64_t> ended_us
    ) {
        visit_id.empty() ? visits_.null() : visits_.text(visit_id);
        taps_.integer(tap_id);
        starts_.timestamp_us(started_us);
        ends_.timestamp_us(ended_us);
    }

    void add(const Authorisation& abandoned) {
        add(abandoned.visit_id, abandoned.tap_id, std::nullopt, abandoned.last_us());
    }

    void queue(pg::Session& session, const bar::Rules& rules) {
        if (taps_.empty()) {
            return;
        }
        const auto log_ended = [&rules](const pg::Result& ended) {
            if (ended.columns() != 2) {
                bar::refuse_text(rules.release, "it gives another number of columns");
            }
            for (const auto row : ended) {
                spdlog::info(
                    "settle: the authorisation of visit {} on tap {} ended without a pour",
                    row.text(0),
                    row.text(1)
                );
            }
        };
        pg::enqueue(session, rules.release, visits_, taps_, starts_, ends_).then(log_ended);
    }

  private:
    pg::ArrayBuilder visits_, taps_, starts_, ends_;
};

/// Returns for each idle tap the time before which its authorisations have expired.
std::map<std::int64_t, std::int64_t> read_idle_taps(pg::Session& session, const bar::Rules& rules) {
    std::map<std::int64_t, std::int64_t> expiry_us;
    if (!rules.idle_taps.empty()) {
        for (const pg::Row row : session.query(fmt::format(idle_taps_sql, rules.idle_taps.sql))) {
            expiry_us[row.integer(0)] = row.integer(1);
        }
    }
    return expiry_us;
}

}  // namespace

void release_visits(
    pg::Session& session,
    const bar::Rules& rules,
    const std::vector<SettleRow>& rows,
    const VisitReview& review,
    const DecideOptions& options
) {
    if (rules.release.empty()) {
        return;
    }
    std::map<std::pair<std::string, std::int64_t>, const RowReview*> last;
    Releases releases;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const RowReview& row = review.rows[i];
        if (rows[i].is_interrupted() &&
            std::holds_alternative<Rejection>(rows[i].outcome.decision) &&
            !options.ends_interruption) {
            return;
        }
        // Whoever settled or booked a pour has also ended its authorisation.
        const bool ended = std::holds_alternative<Duplicate>(rows[i].outcome.decision) ||
                           rows[i].outcome.prior_booking || row.match.authorisation_booked;
        if (row.session && !ended) {
            last[{row.session->visit_id, row.session->tap_id}] = &row;
        } else if (row.session && rows[i].found.reopened_us) {
            // Staff booked it under a later authorisation, so nothing fills its own row.
            releases.add(
                row.session->visit_id, row.session->tap_id, std::nullopt, rows[i].found.reopened_us
            );
        }
    }
    for (const auto& [key, row] : last) {
        // If the rules can't list authorisations, `release` itself finds the abandoned ones.
        const auto started_us =
            rules.authorisations.empty() ? row->session->started_us : std::nullopt;
        releases.add(row->keep_lock ? "" : key.first, key.second, started_us, row->ends_through_us);
    }
    for (const Authorisation& authorisation : review.abandoned) {
        releases.add(authorisation);
    }
    releases.queue(session, rules);
}

void release_idle_taps(pg::Session& session, const GroupOptions& options) {
    pg::Transaction transaction(session);
    if (begin_settling(session, options)) {
        return;
    }
    const bar::Rules& rules = *bar::use_rules(session).rules;
    auto expiry_us = read_idle_taps(session, rules);
    if (expiry_us.empty()) {
        return;
    }
    Releases releases;
    std::set<std::int64_t> tap_ids;
    for (const auto& [tap_id, before_us] : expiry_us) {
        tap_ids.insert(tap_id);
        const auto started_us =
            rules.authorisations.empty() ? std::optional(before_us) : std::nullopt;
        releases.add("", tap_id, started_us, std::nullopt);
    }
    auto expired = read_authorisations(session, rules, tap_ids);
    std::erase_if(expired, [&expiry_us](const Authorisation& authorisation) {
        return authorisation.last_us() >= expiry_us[authorisation.tap_id];
    });
    FlowQuery query;
    for (const Authorisation& authorisation : expired) {
        query.add(authorisation.tap_id, authorisation.first_us);
    }
    const auto flows = query.run(session, rules);
    for (const Authorisation& authorisation : expired) {
        if (!authorisation.covers_any(flows)) {
            releases.add(authorisation);
        }
    }
    releases.queue(session, rules);
    commit_settling(transaction);
}

}  // namespace tapline::settle
