// The decisions after which nobody pays: writing off and dismissing (quarantine.hpp).
#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "central/db/access/environment.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/booking/charge.hpp"
#include "central/ingest/settle/core/closed_period.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/ingest/settle/quarantine/quarantine_estimate.hpp"
#include "central/ingest/settle/quarantine/quarantine_row.hpp"
#include "central/ingest/settle/quarantine/salvaged_twin.hpp"
#include "central/ingest/settle/times/lapse_query.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/salvage_note.hpp"
#include "common/strings.hpp"

namespace tapline::settle {

namespace {

constexpr std::string_view insert_write_off_sql = R"sql(
INSERT INTO tapline.write_off (journal_id, row_hash, quarantine_id, keg_id, volume_ml, who, reason)
VALUES ($1::uuid, $2::bytea, $3::bigint, nullif($4::text, ''), $5::int, $6::text, $7::text)
)sql";

/// The last row that a salvage writes. It holds no pour, so dismissing it costs nobody anything.
bool is_salvage_report(const WaitingRow& item) {
    const auto* note = std::get_if<Text>(item.raw.find(salvage_column));
    return item.code == salvaged_code && note != nullptr &&
           note->bytes.starts_with(fmt::format(R"({{"why":"{}")", salvage_report_reason)) &&
           item.raw.find("volume_ml") == nullptr;
}

/// Whether the keg's volume may already allow for this beer.
bool may_be_deducted(
    pg::Session& session, const bar::Rules& rules, const WaitingRow& item, const CleanPour& pour
) {
    if (pour.legacy_status.value_or("new") != "new" || item.code == booking_ambiguous_code ||
        item.code == booking_volume_differs_code || item.code == closed_period_code) {
        return true;
    }
    const std::string twin = id_in_index(item.raw).value_or(pour.client_tx_id);
    return !find_pours(session, rules, {pour.client_tx_id, twin}).empty();
}

[[noreturn]] void throw_keg_uncertain(const WaitingRow& item, const std::string& why) {
    throw Error(
        ErrorKind::refused,
        "keg_uncertain",
        fmt::format("the keg of pour {} is uncertain: {}", item.id, why),
        "name it with --keg, or give --volume 0 to leave all kegs as they are"
    );
}

/// Returns "" if the tap had no keg.
std::string keg_to_write_off(
    pg::Session& session, const bar::Rules& rules, const WaitingRow& item, const CleanPour& pour
) {
    const auto archived_us = read_retention_limits(session).archived_through_us;
    const auto earliest_us =
        item.time.latest_us ? item.time.earliest_us : item.time.assignment_us();
    if (archived_us && earliest_us <= archived_us) {
        throw_keg_uncertain(item, "the history of its time has been archived");
    }
    const PourScope scope = scope_of(item, pour);
    const auto lapses = LapseQuery(session, rules, scope.interval.from_us, true).get();
    if (lapsed_parts(lapses, scope, {}).keg) {
        throw_keg_uncertain(item, "the history of its time has a lapse");
    }
    std::set<std::string> keys;
    for (const Keg& keg : possible_kegs(session, item, pour)) {
        keys.insert(keg.keg_id);
    }
    if (keys.size() > 1) {
        throw_keg_uncertain(item, "it may be " + joined(keys, " or "));
    }
    return keys.empty() ? "" : *keys.begin();
}

[[noreturn]] void throw_no_such_keg(const std::string& keg_id) {
    throw Error(
        ErrorKind::usage,
        std::string(unknown_keg_code),
        fmt::format("no keg {} is known", printable(keg_id)),
        "give the keg's key as its table has it"
    );
}

/// Locks the keg that an operator names, and returns its key as the table spells it. Without the
/// section `lock kegs`, only the deduction itself notices a wrong key.
std::string lock_named_keg(
    pg::Session& session, const bar::Rules& rules, const std::string& keg_id
) {
    if (rules.lock_kegs.empty()) {
        return keg_id;
    }
    pg::ArrayBuilder keys;
    keys.text(keg_id);
    try {
        if (const auto rows = session.exec(rules.lock_kegs, keys); !rows.empty()) {
            return std::string(rows[0].text(0));
        }
    } catch (const Error& error) {
        if (!error.sqlstate().starts_with("22")) {  // the text isn't of the key's type
            throw;
        }
    }
    throw_no_such_keg(keg_id);
}

/// Adds the volume and the keg, if any. It refuses rather than ignore what the operator named.
MoveResult deduct_written_off(
    pg::Session& session, const WaitingRow& item, const WriteOffOptions& options, MoveResult result
) {
    const bool is_explicit = options.volume_ml || options.tap_id || !options.keg_id.empty();
    // With a named keg, the tap's number doesn't matter.
    const auto pour =
        pour_without_card(item, options.keg_id.empty() ? options.tap_id : 1, options.volume_ml);
    if (options.volume_ml == 0 || (!pour && !is_explicit)) {
        return result;
    }
    if (!pour) {
        const auto& [code, detail] = pour.error();
        throw Error(ErrorKind::data, code, printable(detail), "give both --volume and --keg");
    }
    const bar::Rules& rules = *bar::use_rules(session).rules;
    result.volume_ml = std::max<std::int64_t>(0, pour->volume_ml - result.decided_ml);
    const bool is_rest = result.decided_ml > 0;
    if (result.volume_ml == 0 ||
        (!is_explicit && !is_rest && may_be_deducted(session, rules, item, *pour))) {
        return result;
    }
    if (item.code == "tap_not_yours" && !options.tap_id && options.keg_id.empty()) {
        throw_keg_uncertain(item, "its device may have reported the wrong tap number");
    }
    result.keg_id = options.keg_id.empty() ? keg_to_write_off(session, rules, item, *pour)
                                           : lock_named_keg(session, rules, options.keg_id);
    if (!result.keg_id.empty()) {
        draw_kegs(session, rules, {{result.keg_id, Draw{result.volume_ml, item.time.poured_us}}});
    } else if (is_explicit) {
        throw_keg_uncertain(item, fmt::format("tap {} had no keg with a price", pour->tap_id));
    }
    return result;
}

/// Until now, an interrupted pour has kept its visit locked. With `guesses_volume`, the caller
/// would deduct the reported volume. Returns what a retry tells about the pour.
MoveResult free_interrupted_guest(
    pg::Session& session, const WaitingRow& item, const OperatorWord& word, bool guesses_volume
) {
    if (item.epoch != interrupted_epoch && item.code != interrupted_volume_differs_code) {
        return {};
    }
    MoveResult retried = retry_locked_row(session, item, word, IfInterrupted::free_guest).result;
    if (retried.outcome != "waiting") {
        throw Error(
            ErrorKind::refused,
            "already_paid",
            fmt::format("pour {} has been paid meanwhile", item.id),
            fmt::format(
                "run `tapline-central quarantine retry {}`; `pours amend` refunds it", item.id
            )
        );
    }
    if (guesses_volume && retried.code == booking_ambiguous_code) {
        throw Error(
            ErrorKind::refused,
            retried.code,
            retried.detail,
            "give --volume 0 if that booking covers this pour, or its volume if it was for other "
            "beer"
        );
    }
    return retried;
}

MoveResult keep_uncharged(
    pg::Session& session,
    const WaitingRow& item,
    const std::string& action,
    const OperatorWord& word
) {
    MoveResult result;
    result.id = item.id;
    result.outcome = "dismissed";
    mark_dismissed(session, item);
    release_to_journal(session, item, result.outcome);
    record_decision(session, item, action, word, result);
    return result;
}

}  // namespace

MoveResult write_off_quarantined(
    pg::Session& session, std::int64_t id, const OperatorWord& word, const WriteOffOptions& options
) {
    pg::Transaction transaction(session);
    const auto item = lock_waiting_row(session, id);
    MoveResult result = deduct_written_off(
        session, item, options, free_interrupted_guest(session, item, word, !options.volume_ml)
    );
    result.id = id;
    result.code.clear();
    result.detail.clear();
    result.outcome = "written_off";
    session.query(
        insert_write_off_sql,
        item.journal_id,
        bytea_of(item.hash),
        id,
        result.keg_id,
        result.volume_ml,
        word.who,
        word.reason
    );
    keep_uncharged(session, item, "write_off", word);
    if (!word.is_preview) {
        transaction.commit();
    }
    return result;
}

MoveResult dismiss_quarantined(pg::Session& session, std::int64_t id, const OperatorWord& word) {
    pg::Transaction transaction(session);
    const auto item = lock_waiting_row(session, id);
    if (access::environment_of(session).environment == access::Environment::production &&
        !is_salvage_report(item)) {
        throw Error(
            ErrorKind::refused,
            "production",
            "this is a production database: pours can't be dismissed here",
            "resolve it, or use `quarantine write-off` if nobody should pay"
        );
    }
    free_interrupted_guest(session, item, word, false);
    MoveResult result = keep_uncharged(session, item, "dismiss", word);
    if (!word.is_preview) {
        transaction.commit();
    }
    return result;
}

}  // namespace tapline::settle
