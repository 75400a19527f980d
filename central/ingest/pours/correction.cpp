#include "central/ingest/pours/correction.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/sqlstate.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/accounts.hpp"
#include "central/ingest/pours/flags.hpp"
#include "central/ingest/pours/input.hpp"
#include "central/ingest/pours/names.hpp"
#include "central/ingest/pours/search.hpp"
#include "central/ingest/settle/booking/charge.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ingest/settle/core/hold_guard.hpp"
#include "common/error.hpp"
#include "common/pour.hpp"
#include "common/strings.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::pours {

namespace {

// An advisory lock, because locking the receipt's row would need the right to update it.
constexpr std::string_view lock_pour_sql =
    "SELECT pg_advisory_xact_lock(hashtextextended('tapline correction ' || $1::text, 0))";

// $1 journal_id, $2 epoch, $3 seq -> whether its period is closed, and whether the bar has since
// given its key to another pour
constexpr std::string_view receipt_state_sql = R"sql(
SELECT (coalesce(r.settled_at, '-infinity') <= (SELECT l.closed_through FROM tapline.retention_limits() l)) IS TRUE,
    EXISTS (SELECT FROM tapline.receipt n WHERE n.pour_id = r.pour_id AND n.settled_at > r.settled_at)
FROM tapline.receipt r WHERE (r.journal_id, r.epoch, r.seq) = ($1::uuid, $2::bigint, $3::bigint)
)sql";

// $1 the pour's key, $2 guest_id, $3 keg_id, $4 ml, $5 cents. Not every bar writes a pour's keg.
constexpr std::string_view bar_row_sql = R"sql(
SELECT (p.payer::text, coalesce(p.keg::text, $3::text), p.ml::bigint, p.money::numeric * 100)
    IS NOT DISTINCT FROM ($2::text, $3::text, $4::bigint, $5::numeric), to_json(p.at::timestamptz) #>> ARRAY[]::text[]
FROM ({}
) AS p (key, tap, payer, keg, ml, money, at) WHERE p.key = $1
)sql";

// $1 the time in the bar's row, by which its reports select
constexpr std::string_view z_report_sql = R"sql(
SELECT FROM ({}
) AS s (key, opened, closed, reported) WHERE $1::timestamptz BETWEEN s.opened AND s.closed AND s.reported IS NOT NULL
)sql";

constexpr std::string_view archived_time_sql =
    "SELECT FROM tapline.retention_limits() l"
    " WHERE $1::bigint <= extract(epoch FROM l.archived_through) * 1000000";

constexpr std::string_view insert_correction_sql = R"sql(
INSERT INTO tapline.correction (journal_id, epoch, seq, number, pour_id, kind, card_uid,
    old_guest_id, old_keg_id, old_volume_ml, old_amount, new_guest_id, new_keg_id, new_volume_ml, new_amount,
    price_per_liter, who, reason)
VALUES ($1, $2, $3, $4, $5, $6, nullif($7, ''), $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18)
)sql";

[[noreturn]] void throw_bad_correction(const std::string& what) {
    throw Error(
        ErrorKind::usage, "bad_correction", what, "see `tapline-central pours amend --help`"
    );
}

void validate(const CorrectionRequest& request) {
    const bool has_values = !request.guest.empty() || !request.card.empty() ||
                            !request.keg_id.empty() || request.volume_ml || request.amount_cents ||
                            request.price_cents_per_liter;
    if (has_values == (request.kind == CorrectionKind::void_pour)) {
        throw_bad_correction(
            has_values ? "a void takes no new values"
                       : "an amendment needs a new guest, keg, volume or amount"
        );
    }
    if (!request.guest.empty() && !request.card.empty()) {
        throw_bad_correction("name either the guest or the card, not both");
    }
    if (request.volume_ml.value_or(0) < 0 || request.volume_ml > max_volume_ml) {
        throw_bad_correction(fmt::format("the volume must be from 0 to {} ml", max_volume_ml));
    }
    for (const auto& cents : {request.amount_cents, request.price_cents_per_liter}) {
        if (cents.value_or(0) < 0 || cents > settle::max_amount_cents) {
            throw_bad_correction(
                "amounts and prices must be from 0 to " +
                settle::money_text(settle::max_amount_cents)
            );
        }
    }
    for (const auto* text : {&request.guest, &request.card, &request.keg_id, &request.reason}) {
        if (text->size() > max_reason_bytes || !is_storable(*text)) {
            throw_bad_correction(fmt::format(
                "a reason or name must be UTF-8 text of at most {} bytes", max_reason_bytes
            ));
        }
    }
}

void require_correcting_rights(const Store& store) {
    const pg::Result role = store.session().run(
        "SELECT has_table_privilege('tapline.correction', 'INSERT'), current_user"
    );
    if (!role[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "missing_grants",
            fmt::format("the role {} may not correct pours", role[0].text(1)),
            "connect as the database's owner, or as a role from `tapline-central grants "
            "--page-role`"
        );
    }
    store.require(store.rules().amend, "amend", "correct a pour");
    store.require(store.rules().pours, "pours", "correct a pour");
    // Skipping one of these would leave the bar's visits, till or refunds wrong.
    for (const std::string_view section : {"amend visit", "tell amendment", "undo correct"}) {
        store.require_allowed(section);
    }
}

[[noreturn]] void throw_pour_gone(const SettledPour& pour) {
    throw Error(
        ErrorKind::data,
        "pour_gone",
        fmt::format(
            "the bar's row of pour {} was deleted, so it may have been refunded already",
            pour.pour_id
        ),
        "put the row back, or finish that repair by hand and record it with `tapline-central "
        "reconcile --accept-repair`"
    );
}

void require_correctable(const Store& store, const SettledPour& pour) {
    constexpr const char* use_backend = "adjust the balance in the bar's own program instead";
    const ReceiptId& id = pour.receipt;
    const pg::Result state =
        store.session().query(receipt_state_sql, id.journal_id, id.epoch, id.seq);
    if (state.empty() || state[0].boolean(0)) {
        throw Error(
            ErrorKind::refused, "period_closed", "this pour is in a closed period", use_backend
        );
    }
    if (state[0].boolean(1)) {
        throw_pour_gone(pour);
    }
    if (pour.charge.guest_id == erased_guest_id) {
        throw Error(
            ErrorKind::refused, "guest_erased", "this pour's guest was erased", use_backend
        );
    }
    if (pour.corrections >= max_corrections_per_pour) {
        throw Error(
            ErrorKind::refused,
            "too_many_corrections",
            fmt::format("this pour has been corrected {} times already", pour.corrections),
            use_backend
        );
    }
}

struct BarRow {
    bool matches = false;
    std::optional<std::string> poured_at;
};

std::optional<BarRow> compare_bar_row(
    const Store& store, const std::string& pour_id, const ChargeValues& values
) {
    const pg::Result rows = query_or_empty(
        store.session(),
        fmt::format(bar_row_sql, store.rules().pours.sql),
        pour_id,
        values.guest_id,
        values.keg_id,
        values.volume_ml,
        values.amount_cents
    );
    return rows.empty() ? std::nullopt : std::optional(pg::decode<BarRow>(rows[0]));
}

BarRow require_untouched_row(const Store& store, const SettledPour& pour) {
    const auto row = compare_bar_row(store, pour.pour_id, pour.charge);
    if (!row) {
        throw_pour_gone(pour);
    }
    if (!row->matches) {
        throw Error(
            ErrorKind::data,
            "pour_changed",
            fmt::format(
                "the bar's row of pour {} was edited outside tapline, so it may have been refunded "
                "already",
                pour.pour_id
            ),
            "undo that edit, or finish it by hand and record it with `tapline-central reconcile "
            "--accept-repair`"
        );
    }
    return *row;
}

std::int64_t reverse_earlier_refund(const Store& store, const SettledPour& pour) {
    if (pour.corrections > 0 || store.rules().undo_correct.empty()) {
        return 0;
    }
    const pg::Result refund =
        bar::ask(store.session(), store.rules().undo_correct, 1, pour.pour_id);
    return refund.empty() ? 0 : refund[0].integer(0);
}

void require_price_history(
    const Store& store, const CorrectionRequest& request, std::int64_t time_us
) {
    if (!request.amount_cents && !request.price_cents_per_liter &&
        !store.session().query(archived_time_sql, time_us).empty()) {
        throw_bad_correction(
            "the prices of that time are archived, so another keg needs an amount too"
        );
    }
}

/// Computing the amount anew would undo an earlier correction that had set it.
void require_computed_amount(const SettledPour& pour) {
    const ChargeValues& paid = pour.charge;
    if (pour.corrections > 0 &&
        paid.amount_cents != settle::amount_cents(paid.volume_ml, pour.price_cents_per_liter)) {
        throw Error(
            ErrorKind::usage,
            "amount_required",
            fmt::format(
                "the corrected amount of {} doesn't follow from the pour's volume and price",
                settle::money_text(paid.amount_cents)
            ),
            "nothing was done; add --amount to say what the guest pays"
        );
    }
}

/// Sets `after`, the price and `changed`.
void compute_target(const Store& store, const CorrectionRequest& request, Effect& effect) {
    const SettledPour& pour = effect.pour;
    ChargeValues paid = pour.charge;
    paid.amount_cents -= effect.earlier_refund_cents;
    const std::int64_t paid_price =
        effect.earlier_refund_cents != 0 && paid.volume_ml > 0
            ? (paid.amount_cents * 1'000 + paid.volume_ml / 2) / paid.volume_ml
            : pour.price_cents_per_liter;
    ChargeValues after = paid;
    std::int64_t price = paid_price;
    if (!request.card.empty()) {
        after.guest_id = identify_holder(store, request.card, pour);
    } else if (!request.guest.empty() && request.guest != paid.guest_id) {
        after.guest_id = identify_guest(store, request.guest);
    }
    if (!request.keg_id.empty() && request.keg_id != paid.keg_id) {
        const KegState keg = identify_keg(store, request.keg_id, pour.time_us);
        after.keg_id = keg.keg_id;
        if (keg.keg_id != paid.keg_id && keg.price_cents_per_liter) {
            require_price_history(store, request, pour.time_us);
            price = *keg.price_cents_per_liter;
            price = store.rules().price_is_rounded ? settle::rounded_price(price) : price;
        }
    }
    price = request.price_cents_per_liter.value_or(price);
    after.volume_ml = request.volume_ml.value_or(paid.volume_ml);
    if (request.kind == CorrectionKind::void_pour) {
        after.volume_ml = 0;
        after.amount_cents = 0;
    } else if (request.amount_cents) {
        after.amount_cents = *request.amount_cents;
    } else if (after.volume_ml != paid.volume_ml || price != paid_price) {
        require_computed_amount(pour);
        after.amount_cents = settle::amount_cents(after.volume_ml, price);
    }
    effect.changed = after != paid;
    effect.after = std::move(after);
    effect.price_cents_per_liter = price;
}

/// It detects a change, and authenticates nothing. Balances are left out, because a guest may go on
/// pouring while the operator reads the preview.
std::string preview_token(const Effect& effect) {
    const ChargeValues& after = effect.after;
    const std::string state = fmt::format(
        "{}\n{}\n{}\n{}\n{}\n{}",
        to_string(effect.pour.receipt),
        after.guest_id,
        after.keg_id,
        after.volume_ml,
        after.amount_cents,
        effect.earlier_refund_cents
    );
    return fmt::format("{}-{:016x}", effect.pour.corrections, std::hash<std::string>{}(state));
}

void require_fresh(const CorrectionRequest& request, const Effect& effect) {
    const std::int64_t corrections = effect.pour.corrections;
    if ((!request.token.empty() && request.token != effect.token) ||
        request.expected_corrections.value_or(corrections) != corrections) {
        throw Error(
            ErrorKind::refused,
            "stale_preview",
            "the pour or the correction's effect has changed since the preview",
            "nothing was done; look at the pour again, and repeat the correction if it is still "
            "needed"
        );
    }
}

void append_correction(const Store& store, const CorrectionRequest& request, const Effect& effect) {
    const SettledPour& pour = effect.pour;
    store.session().query(
        insert_correction_sql,
        pour.receipt.journal_id,
        pour.receipt.epoch,
        pour.receipt.seq,
        pour.corrections + 1,
        pour.pour_id,
        to_string(request.kind),
        pour.card_uid,
        pour.charge.guest_id,
        pour.charge.keg_id,
        pour.charge.volume_ml,
        settle::money_text(pour.charge.amount_cents),
        effect.after.guest_id,
        effect.after.keg_id,
        effect.after.volume_ml,
        settle::money_text(effect.after.amount_cents),
        settle::money_text(effect.price_cents_per_liter),
        request.who,
        request.reason
    );
}

void run_amend(const Store& store, const CorrectionRequest& request, const Effect& effect) {
    const std::array values{
        effect.pour.pour_id,
        effect.after.guest_id,
        effect.after.keg_id,
        std::to_string(effect.after.volume_ml),
        settle::money_text(effect.after.amount_cents),
        settle::price_per_ml_text(effect.price_cents_per_liter),
        request.who,
        request.reason};
    const bar::SqlStatement& amend = store.rules().amend;
    pg::Params params;
    for (const std::string& value : values) {
        // PostgreSQL takes no parameter that the statement doesn't name.
        if (params.count() < bar::analysis_of(amend).parameter_count) {
            params.add(value);
        }
    }
    store.session().exec_params(amend.sql, params);
}

void rewrite_bar_row(const Store& store, const CorrectionRequest& request, const Effect& effect) {
    const bar::Rules& rules = store.rules();
    const SettledPour& pour = effect.pour;
    settle::tell_amendment(store.session(), rules, pour.pour_id, -1);
    run_amend(store, request, effect);
    if (effect.after.guest_id != pour.charge.guest_id && !rules.amend_visit.empty()) {
        pg::ArrayBuilder time;
        time.timestamp_us(pour.time_us);
        store.session().query(rules.amend_visit.sql, pour.pour_id, time);
    }
    settle::tell_amendment(store.session(), rules, pour.pour_id, 1);
    const auto row = compare_bar_row(store, pour.pour_id, effect.after);
    if (!row || !row->matches) {
        bar::refuse_text(
            rules.amend,
            "after it has run, `pours` doesn't return the new payer, keg, ml and amount"
        );
    }
}

void move_beer(const Store& store, Effect& effect) {
    const SettledPour& pour = effect.pour;
    std::map<std::string, settle::Draw> draws{
        {pour.charge.keg_id, {0, pour.time_us}}, {effect.after.keg_id, {0, pour.time_us}}};
    draws[pour.charge.keg_id].volume_ml -= pour.charge.volume_ml;
    draws[effect.after.keg_id].volume_ml += effect.after.volume_ml;
    std::erase_if(draws, [](const auto& entry) { return entry.second.volume_ml == 0; });
    settle::draw_kegs(store.session(), store.rules(), draws);
    for (const auto& [keg_id, draw] : draws) {
        const KegState keg = read_keg(store, keg_id, pour.time_us).value_or(KegState());
        effect.kegs.push_back(
            {keg_id,
             beer_names(store.session(), store.rules(), {keg_id})[keg_id],
             -draw.volume_ml,
             keg.left_ml,
             keg.status == "empty"}
        );
    }
}

std::optional<std::int64_t> balance_of(const Store& store, const std::string& guest_id) {
    return read_payer(store, guest_id).value_or(PayerState()).balance_cents;
}

void move_money(const Store& store, Effect& effect) {
    const ChargeValues& before = effect.pour.charge;
    std::map<std::string, std::int64_t> charges;
    charges[before.guest_id] -= before.amount_cents - effect.earlier_refund_cents;
    charges[effect.after.guest_id] += effect.after.amount_cents;
    std::erase_if(charges, [](const auto& entry) { return entry.second == 0; });
    settle::charge_guests(store.session(), store.rules(), charges);
    for (const auto& [guest_id, cents] : charges) {
        effect.balances.push_back(
            {guest_id,
             guest_names(store.session(), store.rules(), {guest_id})[guest_id],
             -cents,
             balance_of(store, guest_id)}
        );
    }
    std::ranges::sort(effect.balances, std::greater(), &BalanceEffect::change_cents);
}

/// Takes its locks in the order of settling: the pour's row, kegs, guests.
void write_correction(const Store& store, const CorrectionRequest& request, Effect& effect) {
    try {
        append_correction(store, request, effect);
        rewrite_bar_row(store, request, effect);
        move_beer(store, effect);
        move_money(store, effect);
    } catch (const Error& error) {
        // numeric_value_out_of_range and check_violation
        if (error.sqlstate() != pg::sqlstate::numeric_value_out_of_range &&
            error.sqlstate() != pg::sqlstate::check_violation) {
            throw;
        }
        throw Error(
            ErrorKind::data,
            "out_of_range",
            fmt::format("the tables can't hold the result of this correction: {}", error.what()),
            "nothing was done; check the values, and the limits of the balance, the keg and the "
            "pour's row"
        );
    }
}

/// The caller must roll back unless the result is `changed`.
Effect run_correction(const Store& store, const CorrectionRequest& request) {
    pg::Session& session = store.session();
    validate(request);
    if (request.amount_cents > 0 || request.price_cents_per_liter > 0 || !request.guest.empty() ||
        !request.card.empty()) {
        settle::require_charging(store.rules());
    }
    require_correcting_rights(store);
    settle::begin_writing(session);
    bar::apply_settings(session);
    // Closing a period and erasing a guest lock this table, so the checks below see their results.
    session.run("INSERT INTO tapline.correction SELECT WHERE false");
    const std::string receipt = to_string(find_pour(store, request.id).receipt);
    session.query(lock_pour_sql, receipt);
    Effect effect;
    // Read it again, because another correction may have held the lock.
    effect.pour = find_pour(store, receipt);
    effect.earlier_refund_cents = reverse_earlier_refund(store, effect.pour);
    compute_target(store, request, effect);
    effect.token = preview_token(effect);
    if (!effect.changed) {
        return effect;
    }
    require_fresh(request, effect);
    require_correctable(store, effect.pour);
    const BarRow row = require_untouched_row(store, effect.pour);
    const bar::SqlStatement& shifts = store.rules().shifts;
    const bool changes_totals = effect.after.volume_ml != effect.pour.charge.volume_ml ||
                                effect.after.amount_cents != effect.pour.charge.amount_cents;
    effect.in_z_report =
        changes_totals && !shifts.empty() &&
        !session.query(fmt::format(z_report_sql, shifts.sql), row.poured_at).empty();
    write_correction(store, request, effect);
    return effect;
}

}  // namespace

std::string_view to_string(CorrectionKind kind) noexcept {
    switch (kind) {
        case CorrectionKind::void_pour:
            return "void";
        case CorrectionKind::amend:
            return "amend";
        case CorrectionKind::price:
            return "price";
    }
    return {};
}

Effect preview_correction(const Store& store, const CorrectionRequest& request) {
    const Scope scope(store.session());
    return run_correction(store, request);
}

Effect apply_correction(const Store& store, const CorrectionRequest& request) {
    if (trimmed(request.reason).empty()) {
        throw Error(
            ErrorKind::usage,
            "no_reason",
            "a correction needs a reason",
            "nothing was done; add --reason 'WHY'"
        );
    }
    Scope scope(store.session());
    Effect effect = run_correction(store, request);
    if (!effect.changed) {
        return effect;
    }
    if (request.kind != CorrectionKind::price && effect.pour.unseen_flags != 0) {
        mark_seen(
            store.session(), {effect.pour.receipt, reported_flags, std::nullopt, request.who}
        );
    }
    test_stop_at("correction.written");
    scope.commit();
    test_stop_at("correction.committed");
    return effect;
}

}  // namespace tapline::pours
