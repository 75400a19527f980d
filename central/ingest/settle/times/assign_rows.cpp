#include "central/ingest/settle/times/assign_rows.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

#include "central/ingest/settle/core/clock_offset.hpp"
#include "central/ingest/settle/times/authorised_times.hpp"
#include "central/ingest/settle/times/candidates.hpp"
#include "central/ingest/settle/times/given_parts.hpp"
#include "central/ingest/settle/times/history.hpp"
#include "central/ingest/settle/times/unrecorded.hpp"
#include "common/system/clock.hpp"

namespace tapline::settle {

namespace {

constexpr std::size_t probes_per_statement = 2'000;

// Whether part of the backlog is still to come, or may have come already.
// $1 journal, $2 its last seq in this transaction, $3 guests, $4 microseconds since 1970
constexpr pg::Statement find_split_backlog{"assign_split_backlog", R"sql(
SELECT EXISTS (SELECT FROM tapline.journal j WHERE j.journal_id = $1::uuid AND j.max_seq > $2::bigint)
    OR EXISTS (SELECT FROM tapline.quarantine q WHERE q.journal_id = $1::uuid AND q.created_at >= since)
    OR EXISTS (SELECT FROM tapline.receipt r WHERE r.journal_id = $1::uuid AND r.guest_id::text = ANY ($3::text[])
        AND r.settled_at >= since)
FROM to_timestamp(greatest($4::bigint, 0) / 1000000) AS since
)sql"};

Interval start_interval(const PourTime& time) {
    if (const auto exact_us = time.assignment_us(); exact_us && !time.latest_us) {
        return {*exact_us, *exact_us};
    }
    const std::int64_t until_us = latest_or_now_us(time);
    return {std::min(time.earliest_us.value_or(no_lower_bound), until_us), until_us};
}

/// Moves the estimate into `interval` and leaves the bounds alone.
void move_estimate(SettleRow& row, const Interval& interval) {
    PourTime time = row.best_time();
    const std::int64_t moved_us = std::clamp(time.poured_us, interval.from_us, interval.until_us);
    if (moved_us == time.poured_us || time.quality == TimeQuality::exact) {
        return;
    }
    time.poured_us = moved_us;
    if (time.corrected_us) {
        time.corrected_us = moved_us;
    }
    row.narrowed = time;
}

void narrow_to_authorisation(SettleRow& row, const Interval& bounds, const Interval& authorised) {
    row.narrowed = *row.time;
    row.narrowed->earliest_us = std::max(bounds.from_us, authorised.from_us - clock_margin_us);
    row.narrowed->latest_us = std::min(bounds.until_us, authorised.until_us + clocks_differ_us);
    move_estimate(row, authorised);
}

class Assigner {
  public:
    Assigner(
        pg::Session& session,
        std::vector<SettleRow>& rows,
        FoundFacts& found,
        const DecideOptions& options
    )
        : session_(session),
          rules_(*found.rules),
          rows_(rows),
          facts_(found.facts),
          options_(options) {
        scopes_.reserve(rows.size());
        for (std::size_t i = 0; i < rows.size(); ++i) {
            const auto* pour = rows[i].clean_pour();
            const auto& booking = rows[i].prior_booking;
            const bool needs_payer = booking ? !booking->before_opening : !facts_[i].existing;
            if (pour != nullptr && !rows[i].decision && needs_payer && facts_[i].card_uid) {
                scopes_.push_back(
                    {*facts_[i].card_uid,
                     pour->tap_id,
                     start_interval(*rows[i].time),
                     rows[i].latest_pending_us}
                );
                row_of_.push_back(i);
                has_late_pour_ = has_late_pour_ ||
                                 is_late(rows[i], scopes_.back().interval.from_us, now_.count());
            }
        }
    }

    RetentionLimits assign_all() {
        if (scopes_.empty()) {
            return read_retention_limits(session_);
        }
        pg::Pending limits;
        pg::Pending lapses;
        const History history(session_, rules_, scopes_, [&] {
            if (has_late_pour_) {
                lapses = bar::queue_history_lapses(session_);
            }
            limits = queue_retention_limits(session_);
        });
        lapses_ = bar::lapses_for_rules(lapses.get(), rules_);
        std::vector<std::pair<std::size_t, Timeline>> waiting;
        for (std::size_t pour = 0; pour < scopes_.size(); ++pour) {
            Timeline timeline = history.timeline(scopes_[pour]);
            const Facts& facts = facts_[row_of_[pour]];
            if (request_probes(pour, timeline) || !rows_[row_of_[pour]].given.empty() ||
                !facts.holder || !facts.keg || unrecorded_doubt(pour)) {
                waiting.emplace_back(pour, std::move(timeline));
            }
            if (probed_.size() < probes_per_statement && pour + 1 < scopes_.size()) {
                continue;
            }
            run_probes();
            for (const auto& [index, its_timeline] : waiting) {
                assign(index, stretches_of(index, its_timeline));
            }
            waiting.clear();
            probed_.clear();
        }
        return current_retention_limits(limits);
    }

    std::vector<Candidate> candidates_of_only_row() {
        if (scopes_.empty()) {
            return {};
        }
        const Timeline timeline = History(session_, rules_, scopes_).timeline(scopes_[0]);
        request_probes(0, timeline);
        run_probes();
        auto stretches = stretches_of(0, timeline);
        if (apply_given_parts(session_, rules_, rows_[0], options_, stretches)) {
            return {};
        }
        CandidateSet candidates = candidate_set(rows_[0], std::move(stretches));
        candidates.narrow_by_tap_price();
        return candidates.list();
    }

  private:
    [[nodiscard]] Probe probe_at(std::size_t pour, std::optional<std::int64_t> at_us) const {
        return {scopes_[pour].card_uid, scopes_[pour].tap_id, at_us};
    }

    [[nodiscard]] std::optional<Rejection> unrecorded_doubt(std::size_t pour) const {
        const SettleRow& row = rows_[row_of_[pour]];
        const std::int64_t from_us = scopes_[pour].interval.from_us;
        if (lapses_.empty() || !is_late(row, from_us, now_.count())) {
            return std::nullopt;
        }
        return doubt_from_lapses(lapses_, row, from_us, options_);
    }

    /// Returns false if nothing can have changed in the pour's interval.
    bool request_probes(std::size_t pour, const Timeline& timeline) {
        const auto times = timeline.probe_times();
        for (const std::int64_t at_us : times) {
            if (at_us != rows_[row_of_[pour]].time->lookup_us()) {
                probed_.try_emplace(probe_at(pour, at_us));
            }
        }
        return !times.empty();
    }

    void run_probes() {
        std::vector<Probe> probes;
        probes.reserve(probed_.size());
        for (const auto& [probe, facts] : probed_) {
            probes.push_back(probe);
        }
        auto answers = probe_facts(session_, rules_, probes);
        auto answer = answers.begin();
        for (auto& [probe, facts] : probed_) {
            facts = std::move(*answer++);
        }
    }

    [[nodiscard]] std::vector<Stretch> stretches_of(std::size_t pour, const Timeline& timeline)
        const {
        const std::size_t row = row_of_[pour];
        if (timeline.probe_times().empty()) {
            return {Stretch{scopes_[pour].interval, facts_[row]}};
        }
        return timeline.stretches([&](std::int64_t at_us) -> const Facts& {
            return at_us == rows_[row].time->lookup_us() ? facts_[row]
                                                         : probed_.at(probe_at(pour, at_us));
        });
    }

    [[nodiscard]] static std::optional<std::int64_t> given_amount(const SettleRow& row) {
        const Assignment& given = row.given;
        if (given.amount_cents || !given.price_cents_per_liter) {
            return given.amount_cents;
        }
        return amount_cents(row.pour->value().volume_ml, *given.price_cents_per_liter);
    }

    [[nodiscard]] CandidateSet candidate_set(const SettleRow& row, std::vector<Stretch> stretches)
        const {
        const auto& pour = row.pour->value();
        Pricing pricing{
            rules_.price_is_rounded && !row.given.price_cents_per_liter, given_amount(row)};
        if (!pricing.amount_cents && options_.price_from_journal) {
            pricing.amount_cents = pour.price_cents;
        }
        return {pour, pricing, std::move(stretches)};
    }

    void assign(std::size_t pour, std::vector<Stretch> stretches) {
        SettleRow& row = rows_[row_of_[pour]];
        Facts& facts = facts_[row_of_[pour]];
        facts.obstacle = apply_given_parts(session_, rules_, row, options_, stretches);
        if (facts.obstacle) {
            return;
        }
        CandidateSet candidates = candidate_set(row, std::move(stretches));
        if (!candidates.is_chargeable() && !row.time->assignment_us() && options_.guess_uncertain &&
            row.given.empty()) {
            take(
                pour,
                probe_facts(session_, rules_, {probe_at(pour, std::nullopt)}).front(),
                Basis::guessed
            );
            return;
        }
        // The authorisation of a pour that was booked, or has been here before, has ended.
        const bool has_ended =
            row.prior_booking || options_.operator_decided || row.was_acknowledged;
        if (candidates.is_in_doubt() && !has_ended) {
            use_authorisation(pour, candidates);
        }
        candidates.narrow_by_tap_price();
        const Stretch& best = candidates.best(row.time->assignment_us());
        const auto unrecorded = unrecorded_doubt(pour);
        if (!candidates.is_in_doubt() && !unrecorded) {
            take(pour, best.facts, row.given.empty() ? candidates.basis() : row.given.basis);
            if (candidates.is_chargeable() && facts.basis != Basis::unchanged) {
                const Candidate only = candidates.list().front();
                move_estimate(row, {only.from_us.value_or(no_lower_bound), only.until_us});
            }
        } else if (options_.guess_uncertain) {
            take(pour, best.facts, Basis::guessed);
        } else {
            take(pour, best.facts, candidates.basis());
            facts.obstacle = unrecorded ? *unrecorded : candidates.rejection();
        }
    }

    /// A visit's pours share one pending row while their tap is offline, and the first to be booked
    /// uses it up. An authorisation that is open after that belongs to a later pour.
    bool may_have_lost_pending_row(std::size_t pour, const CandidateSet& candidates) {
        if ((rows_[row_of_[pour]].extra_flags & flag_history_lost) != 0) {
            return true;  // A restore loses newer pending rows, and brings used ones back.
        }
        std::set<std::string> guest_ids;
        pg::ArrayBuilder guests;
        for (const Candidate& candidate : candidates.list()) {
            guest_ids.insert(candidate.guest_id);
            guests.text(candidate.guest_id);
        }
        const std::string& journal_id = *rows_[row_of_[pour]].journal_id;
        const std::int64_t from_us = scopes_[pour].interval.from_us;
        Seq last_seq = 0;
        for (const SettleRow& row : rows_) {
            if (*row.journal_id != journal_id) {
                continue;
            }
            const auto& booking = row.prior_booking;
            if (booking && booking->booked_us >= from_us && guest_ids.contains(booking->guest_id)) {
                return true;
            }
            last_seq = std::max(last_seq, row.raw->seq);
        }
        const auto split = session_.exec(find_split_backlog, journal_id, last_seq, guests, from_us);
        return split[0].boolean(0);
    }

    void use_authorisation(std::size_t pour, CandidateSet& candidates) {
        if (!authorised_) {
            authorised_.emplace(session_, rules_, scopes_);
        }
        const auto authorised = authorised_->of(scopes_[pour]);
        if (authorised && !may_have_lost_pending_row(pour, candidates) &&
            candidates.narrow_by(*authorised)) {
            narrow_to_authorisation(
                rows_[row_of_[pour]], scopes_[pour].interval, authorised->interval
            );
        }
    }

    void take(std::size_t pour, Facts chosen, Basis basis) {
        Facts& facts = facts_[row_of_[pour]];
        chosen.existing = facts.existing;
        chosen.card_respelled = facts.card_respelled;
        chosen.foreign_tap = facts.foreign_tap;
        chosen.basis = basis;
        chosen.given_amount_cents = given_amount(rows_[row_of_[pour]]);
        facts = std::move(chosen);
    }

    pg::Session& session_;
    const bar::Rules& rules_;
    std::vector<SettleRow>& rows_;
    std::vector<Facts>& facts_;
    const DecideOptions& options_;
    std::vector<PourScope> scopes_;    ///< one per pour that needs a payer
    std::vector<std::size_t> row_of_;  ///< per pour: its index in rows_ and facts_
    std::chrono::microseconds now_ = system_clock().now_utc().time_since_epoch();
    bool has_late_pour_ = false;
    std::vector<bar::HistoryLapse> lapses_;  ///< read only if there is a late pour
    std::map<Probe, Facts> probed_;
    std::optional<AuthorisedTimes> authorised_;  ///< read when the first pour is in doubt
};

}  // namespace

RetentionLimits assign_rows(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    FoundFacts& found,
    const DecideOptions& options
) {
    return Assigner(session, rows, found, options).assign_all();
}

std::vector<Candidate> find_candidates(
    pg::Session& session, const SettleRow& row, const DecideOptions& options
) {
    std::vector<SettleRow> rows{row};
    rows[0].decision.reset();
    FoundFacts found = find_facts(session, rows);
    return Assigner(session, rows, found, options).candidates_of_only_row();
}

}  // namespace tapline::settle
