#include "central/ingest/settle/overlap.hpp"

#include <algorithm>
#include <tuple>
#include <unordered_map>
#include <unordered_set>

#include "central/db/pg/sqlstate.hpp"
#include "central/ingest/settle/booking/charge.hpp"
#include "central/ingest/settle/booking/claims.hpp"
#include "central/ingest/settle/booking/visit_starts.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/decide.hpp"
#include "common/error.hpp"
#include "common/refusal_row.hpp"

namespace tapline::settle {

namespace {

/// PostgreSQL ends a transaction of `serve` that is silent for 8 s.
constexpr std::chrono::seconds max_turn_wait{5};

constexpr pg::Statement find_pour_triggers{"settle_pour_triggers", R"sql(
SELECT c.relhasrules OR c.relhassubclass OR EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = c.oid AND NOT t.tgisinternal)
FROM pg_class c WHERE c.oid = 'pours'::regclass
)sql"};

[[noreturn]] void throw_overlap_conflict(const std::string& what) {
    throw Error(
        ErrorKind::pg,
        std::string(overlap_conflict_code),
        what,
        "no action is needed: the batches are settled one at a time",
        pg::sqlstate::serialization_failure
    );
}

bool may_be_charged(const SettleRow& row, const Facts& facts) {
    return !row.found.is_known && row.pour->has_value() && !facts.existing && !facts.obstacle &&
           facts.card_uid && facts.holder && facts.keg;
}

/// The bar's own rules and triggers may read or lock anything, so they only run in turn.
bool inserts_are_independent(pg::Session& session, const bar::Rules& rules) {
    return !bar::built_in_text(rules.name).empty() && rules.unfilled_columns.empty() &&
           rules.copy_added.empty() && !session.exec(find_pour_triggers)[0].boolean(0);
}

/// Of two rows with one id, the order of the inserts decides which is charged.
bool repeats_an_id(const std::vector<SettleRow>& rows) {
    std::unordered_set<std::string_view> ids(rows.size());
    return std::any_of(rows.begin(), rows.end(), [&ids](const SettleRow& row) {
        const auto* pour = row.clean_pour();
        return pour != nullptr && !ids.insert(pour->client_tx_id).second;
    });
}

/// Predicts whether a booking by hand or a pending row will change the pour's row. Marks the
/// pending row that it will fill.
bool depends_on_open_pour(const SettleRow& row, const Facts& facts, OpenPours& open) {
    const auto& pour = row.pour->value();
    bool has_pending_row = false;
    for (const OpenPour& other : open.all()) {
        if (other.tap_id != pour.tap_id || other.visit_id != facts.visit_id) {
            continue;
        }
        const std::int64_t price = other.price_cents_per_liter;
        if (other.by_hand || !row.best_time().assignment_us() ||
            (price > 0 && price != facts.keg->price_cents_per_liter)) {
            return true;
        }
        has_pending_row = has_pending_row || !other.taken;
    }
    OpenPour* filled =
        has_pending_row
            ? open.waiting(*facts.visit_id, pour.tap_id, *ended_us(pour, row.best_time()))
            : nullptr;
    if (filled != nullptr) {
        filled->taken = true;
    }
    return filled != nullptr;
}

/// The flags are missing, because only the receipt stores them.
auto booked_columns(const Charge& charge) {
    return std::tie(
        charge.guest_id,
        charge.card_uid,
        charge.keg_id,
        charge.volume_ml,
        charge.amount_cents,
        charge.price_cents_per_liter,
        charge.visit_id
    );
}

Probe probe_for_accounts(const SettleRow& row, const Facts& facts) {
    return {
        *facts.card_uid,
        row.pour->value().tap_id,
        facts.basis == Basis::unchanged ? row.time->lookup_us() : row.best_time().poured_us};
}

/// Rereads each stale balance and keg through one of its pours, because all rules have `facts`.
void refresh_accounts(
    pg::Session& session,
    const std::vector<SettleRow>& rows,
    FoundFacts& found,
    const AccountKeys& stale
) {
    using ProbeIndex = std::unordered_map<std::string_view, std::size_t>;
    std::vector<Probe> probes;
    ProbeIndex by_payer, by_keg;
    std::vector<std::pair<Holder*, std::size_t>> payers;
    std::vector<std::pair<Keg*, std::size_t>> kegs;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        Facts& facts = found.facts[i];
        if (!may_be_charged(rows[i], facts)) {
            continue;
        }
        const auto probe_once = [&](ProbeIndex& index, std::string_view key) {
            const auto [entry, is_new] = index.try_emplace(key, probes.size());
            if (is_new) {
                probes.push_back(probe_for_accounts(rows[i], facts));
            }
            return entry->second;
        };
        if (stale.payers.contains(facts.holder->guest_id)) {
            payers.emplace_back(&*facts.holder, probe_once(by_payer, facts.holder->guest_id));
        }
        if (stale.kegs.contains(facts.keg->keg_id)) {
            kegs.emplace_back(&*facts.keg, probe_once(by_keg, facts.keg->keg_id));
        }
    }
    const std::vector<Facts> fresh = probe_facts(session, *found.rules, probes);
    for (const auto& [payer, probe] : payers) {
        const auto& now = fresh[probe].holder;
        if (!now || now->guest_id != payer->guest_id) {
            throw_overlap_conflict("a pour's card doesn't lead to its payer");
        }
        *payer = *now;
    }
    for (const auto& [keg, probe] : kegs) {
        const auto& now = fresh[probe].keg;
        if (!now || now->keg_id != keg->keg_id) {
            throw_overlap_conflict("a pour's tap doesn't lead to its keg");
        }
        keg->status = now->status;
        keg->volume_ml = now->volume_ml;
    }
}

}  // namespace

void Overlap::before_locks(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    FoundFacts& found,
    const DecideOptions& options
) {
    if (ticket_.has_overlapped() && !repeats_an_id(rows) &&
        inserts_are_independent(session, *found.rules)) {
        book_early(session, rows, found, options);
    }
    if (!ticket_.take_turn(max_turn_wait)) {
        throw_overlap_conflict("the groups ahead took too long");
    }
    refresh_accounts(session, rows, found, ticket_.stale_accounts());
}

void Overlap::book_early(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    const FoundFacts& found,
    const DecideOptions& options
) {
    VisitStarts starts = visit_starts(rows, found.facts);
    OpenPours open = read_open_pours(session, *found.rules, starts.visits, std::move(starts.since));
    std::vector<SettleRow*> ordinary;
    Running running;
    Facts facts;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        SettleRow& row = rows[i];
        facts = found.facts[i];
        if (!may_be_charged(row, facts) || !row.given.empty()) {
            continue;
        }
        const auto& pour = row.pour->value();
        if (found.rules->price_is_rounded) {
            facts.keg->price_cents_per_liter = rounded_price(facts.keg->price_cents_per_liter);
        }
        Decision decision = decide(pour, row.best_time(), facts, running, options);
        if (std::holds_alternative<Charge>(decision) && !is_refusal_row(pour) &&
            !depends_on_open_pour(row, facts, open)) {
            row.outcome.decision = std::move(decision);
            ordinary.push_back(&row);
        }
    }
    if (!ordinary.empty() && !book_rows(session, *found.rules, ordinary)) {
        throw_overlap_conflict("another session has stored one of the pours");
    }
    booked_.reserve(ordinary.size());
    for (SettleRow* row : ordinary) {
        const auto index = static_cast<std::size_t>(row - rows.data());
        booked_.emplace_back(index, std::exchange(row->outcome, {}));
    }
}

void Overlap::after_decisions(std::vector<SettleRow>& rows) {
    for (auto& [index, early] : booked_) {
        SettleRow& row = rows[index];
        const auto* charge = std::get_if<Charge>(&row.outcome.decision);
        if (charge == nullptr || row.outcome.authorised || row.outcome.claims_booking ||
            booked_columns(*charge) != booked_columns(std::get<Charge>(early.decision))) {
            throw_overlap_conflict("a pour's visit or account changed after its row was inserted");
        }
        row.outcome.pour_id = std::move(early.pour_id);
        row.outcome.booked = true;
    }
    for (const SettleRow& row : rows) {
        if (const auto* charge = std::get_if<Charge>(&row.outcome.decision)) {
            ticket_.will_change(charge->guest_id, charge->keg_id);
        }
    }
}

}  // namespace tapline::settle
