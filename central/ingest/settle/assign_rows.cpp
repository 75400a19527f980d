#include "central/ingest/settle/assign_rows.hpp"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <map>
#include <utility>

#include "central/ingest/settle/core/tap_session.hpp"
#include "central/ingest/settle/decide.hpp"
#include "central/ingest/settle/times/given_parts.hpp"
#include "central/ingest/settle/times/history.hpp"
#include "central/ingest/settle/times/lapse_query.hpp"
#include "common/system/clock.hpp"

namespace tapline::settle {

namespace {

constexpr std::size_t probes_per_statement = 2'000;

Interval start_interval(const PourTime& time) {
    if (const auto exact_us = time.assignment_us(); exact_us && !time.latest_us) {
        return {*exact_us, *exact_us};
    }
    const std::int64_t until_us = latest_or_now_us(time);
    return {std::min(time.earliest_us.value_or(no_lower_bound), until_us), until_us};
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
        const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
        scopes_.reserve(rows.size());
        for (std::size_t i = 0; i < rows.size(); ++i) {
            const auto* pour = rows[i].clean_pour();
            const auto& booking = rows[i].found.prior_booking;
            const bool needs_payer = booking ? !booking->before_opening : !facts_[i].existing;
            if (pour != nullptr && !rows[i].found.is_known && needs_payer && facts_[i].card_uid) {
                const Interval interval = start_interval(*rows[i].time);
                const bool is_live =
                    interval.from_us >= now.count() - clocks_differ_us - stamp_of(*pour).length_us;
                scopes_.push_back({*facts_[i].card_uid, pour->tap_id, interval, is_live});
                row_of_.push_back(i);
            }
        }
    }

    RetentionLimits assign_all() {
        if (scopes_.empty()) {
            return read_retention_limits(session_);
        }
        pg::Pending limits;
        const History history = read_history([&] { limits = queue_retention_limits(session_); });
        std::vector<std::pair<std::size_t, Timeline>> waiting;
        bool follows_given = false;  // a first charge may reveal a lapse
        for (std::size_t pour = 0; pour < scopes_.size(); ++pour) {
            follows_given = follows_given || !rows_[row_of_[pour]].given.empty();
            Timeline timeline = history.timeline(scopes_[pour]);
            const Facts& facts = facts_[row_of_[pour]];
            if (request_probes(pour, timeline) || follows_given || !facts.holder || !facts.keg ||
                is_near_lapse(pour)) {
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
        const Timeline timeline = read_history([] {}).timeline(scopes_[0]);
        request_probes(0, timeline);
        run_probes();
        auto stretches = stretches_of(0, timeline);
        if (apply_given_parts(session_, rules_, rows_[0], options_, stretches)) {
            return {};
        }
        const LapsedParts lapsed = lapsed_parts(lapses_, scopes_[0], stretches);
        if (lapse_rejection(rows_[0], lapsed, options_)) {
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

    /// Reads the lapses too, in the same round trip.
    History read_history(const std::function<void()>& queue_more) {
        const auto start_of = [](const PourScope& pour) { return pour.interval.from_us; };
        const std::int64_t since_us = start_of(*std::ranges::min_element(scopes_, {}, start_of));
        const bool has_late_pour = !std::ranges::all_of(scopes_, &PourScope::is_live);
        std::optional<LapseQuery> lapses;
        History history(session_, rules_, scopes_, [&] {
            lapses.emplace(session_, rules_, since_us, has_late_pour);
            queue_more();
        });
        lapses_ = lapses->get();
        return history;
    }

    [[nodiscard]] bool is_near_lapse(std::size_t pour) const {
        return std::ranges::any_of(lapses_, [&](const Lapse& lapse) {
            const std::int64_t until_us = lapse.entered_us.value_or(lapse.period.until_us);
            return scopes_[pour].interval.overlaps({lapse.period.from_us, until_us});
        });
    }

    /// Returns false if nothing can have changed in the pour's interval.
    bool request_probes(std::size_t pour, const Timeline& timeline) {
        const auto times = timeline.probe_times();
        for (const std::int64_t at_us : times) {
            if (at_us != rows_[row_of_[pour]].time->lookup_us()) {
                probed_.try_emplace(probe_at(pour, at_us));
            }
        }
        for (const Lapse* handover : changes_entered_late(lapses_, scopes_[pour])) {
            probed_.try_emplace(probe_at(pour, handover->entered_us));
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
        const auto facts_at = [&](std::int64_t at_us) -> const Facts& {
            return at_us == rows_[row].time->lookup_us() ? facts_[row]
                                                         : probed_.at(probe_at(pour, at_us));
        };
        std::vector<Stretch> stretches;
        if (timeline.probe_times().empty()) {
            stretches.emplace_back(scopes_[pour].interval, facts_[row]);
        } else {
            stretches = timeline.stretches(facts_at);
        }
        for (const Lapse* handover : changes_entered_late(lapses_, scopes_[pour])) {
            apply_handover(stretches, *handover, probed_.at(probe_at(pour, handover->entered_us)));
        }
        return stretches;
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

    /// The guest or keg of a first charge may have been lost, and entered again under a new key,
    /// which the history then has. A first charge also checks the answers that closed its gap.
    std::optional<Rejection> apply_given(std::size_t pour, std::vector<Stretch>& stretches) {
        SettleRow& row = rows_[row_of_[pour]];
        if (row.given.basis != Basis::first_charge) {
            return apply_given_parts(session_, rules_, row, options_, stretches);
        }
        const PourScope& scope = scopes_[pour];
        const auto whole = stretches;
        auto missing = apply_given_parts(session_, rules_, row, options_, stretches);
        const bool lacks_guest = missing && missing->code == unknown_guest_code;
        if ((lacks_guest || (missing && missing->code == unknown_keg_code)) &&
            has_new_key(lapses_, scope, lacks_guest ? ChangeKind::payer : ChangeKind::keg)) {
            (lacks_guest ? row.given.guest_id : row.given.keg_id).clear();
            stretches = whole;
            return apply_given(pour, stretches);
        }
        if (rules_.charges() && !options_.is_from_quarantine &&
            (row.extra_flags & flags_beside_history) == 0 && row.pour->value().volume_ml > 0) {
            // The keg of a pour that lacks its guest hasn't been looked up, and may have a new key.
            Assignment first = row.given;
            first.keg_id =
                missing && has_new_key(lapses_, scope, ChangeKind::keg) ? "" : first.keg_id;
            std::ranges::copy(
                store_contradictions(
                    session_,
                    find_contradictions(lapses_, scope, whole, first),
                    scope.interval.until_us
                ),
                std::back_inserter(lapses_)
            );
        }
        return missing;
    }

    void assign(std::size_t pour, std::vector<Stretch> stretches) {
        SettleRow& row = rows_[row_of_[pour]];
        Facts& facts = facts_[row_of_[pour]];
        facts.obstacle = apply_given(pour, stretches);
        if (facts.obstacle) {
            return;
        }
        const LapsedParts lapsed = lapsed_parts(lapses_, scopes_[pour], stretches);
        CandidateSet candidates = candidate_set(row, std::move(stretches));
        if (!candidates.is_chargeable() && !row.time->assignment_us() && options_.guess_uncertain &&
            row.given.empty()) {
            Facts today = probe_facts(session_, rules_, {probe_at(pour, std::nullopt)}).front();
            today.basis = Basis::guessed;
            take(pour, std::move(today));
            return;
        }
        Assigned assigned = assign_pour(row, std::move(candidates), lapsed, options_);
        row.found.narrowed = assigned.narrowed;
        take(pour, std::move(assigned.facts));
    }

    void take(std::size_t pour, Facts chosen) {
        Facts& facts = facts_[row_of_[pour]];
        chosen.existing = facts.existing;
        chosen.card_respelled = facts.card_respelled;
        chosen.foreign_tap = facts.foreign_tap;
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
    std::vector<Lapse> lapses_;
    std::map<Probe, Facts> probed_;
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
    FoundFacts found = find_facts(session, rows);
    return Assigner(session, rows, found, options).candidates_of_only_row();
}

}  // namespace tapline::settle
