#include "central/ingest/retention/erase.hpp"

#include <algorithm>
#include <set>
#include <string_view>
#include <tuple>

#include <fmt/format.h>

#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/names.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/ingest/reconcile/books.hpp"
#include "central/ingest/retention/erase_raw_rows.hpp"
#include "common/card_uid.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::retention {

namespace {

// $1 is the guest's key, here and below. $2 are the cards that the operator names, and {} adds
// those of the bar's tables. A card without a time counts as held until now.
constexpr std::string_view remember_cards_sql = R"sql(
WITH held (card_uid, held_until) AS (
    SELECT h.card_uid::text, greatest(h.changed_at, h.visible_at) FROM tapline.card_guest_history h
    WHERE $1::text IN (h.old_guest_id::text, h.new_guest_id::text)
    UNION ALL
    SELECT unnest($2::text[]), NULL
    {}),
remembered AS (
    INSERT INTO tapline.erased_card AS c (card_digest, held_until)
    SELECT tapline.card_digest(h.card_uid), max(least(h.held_until, clock_timestamp())) FROM held h WHERE h.card_uid <> '' GROUP BY 1
    ON CONFLICT (card_digest) DO UPDATE SET held_until = greatest(c.held_until, excluded.held_until))
SELECT h.card_uid FROM held h WHERE h.card_uid <> ''
UNION
SELECT k.card_uid FROM tapline.correction k WHERE k.number = 1 AND k.old_guest_id = $1::text AND k.card_uid IS NOT NULL
)sql";

constexpr std::string_view visit_cards_sql = R"sql(
UNION ALL
SELECT v.card::text, v.held_until::timestamptz FROM ({}
) AS v (card, held_until)
)sql";

// A pour that a correction has moved to the guest was made with somebody else's card.
constexpr std::string_view pour_cards_sql = R"sql(
UNION ALL
SELECT s.card::text, coalesce(p.poured_at::timestamptz, p.created_at::timestamptz) FROM ({}
) AS s (key, id, short_id, card, tap, payer) JOIN ({}
) AS p (key, tap, payer, keg, ml, amount, poured_at, created_at) ON p.key::text = s.key::text
WHERE s.payer::text = $1::text AND p.payer::text = $1::text AND NOT EXISTS (
    SELECT FROM tapline.correction k WHERE k.pour_id::text = s.key::text AND k.number = 1 AND k.old_guest_id <> $1::text)
)sql";

constexpr std::string_view remember_own_pours_sql = R"sql(
WITH {bar}
INSERT INTO tapline.erased_pour (pour_id, keg_id, volume_ml, poured_at, created_at)
SELECT p.pour_id, p.keg_id, p.volume_ml, p.poured_at, p.created_at FROM bar_pours p
WHERE p.guest_id::text = $1::text AND p.volume_ml <> 0 AND p.keg_id IS NOT NULL AND greatest(p.created_at, p.poured_at) > {closed}
AND NOT EXISTS (SELECT FROM tapline.receipt r WHERE r.pour_id = p.pour_id)
ON CONFLICT DO NOTHING
)sql";

// Added values may repeat the card or name the guest. {} adds the pours that have no receipt.
constexpr std::string_view erase_values_sql = R"sql(
DELETE FROM tapline.pour_value WHERE pour_id IN (
    SELECT r.pour_id::text FROM tapline.receipt r WHERE r.guest_id::text = $1::text
    UNION ALL
    SELECT k.pour_id FROM tapline.correction k WHERE k.new_guest_id = $1::text
    {})
)sql";
constexpr std::string_view guest_pours_sql = R"sql(
UNION ALL
SELECT p.key::text FROM ({}
) AS p (key, tap, payer) WHERE p.payer::text = $1::text
)sql";

struct EraseStep {
    std::string_view table;
    std::string_view sql;  ///< {0} is erased_guest_id
};

constexpr EraseStep erase_steps[] = {
    {"correction", R"sql(
UPDATE tapline.correction k SET
    card_uid = CASE WHEN f.old_guest_id <> $1::text THEN k.card_uid END,
    old_guest_id = coalesce(nullif(k.old_guest_id, $1::text), '{0}'), new_guest_id = coalesce(nullif(k.new_guest_id, $1::text), '{0}')
FROM tapline.correction f
WHERE (f.journal_id, f.epoch, f.seq, f.number) = (k.journal_id, k.epoch, k.seq, 1)
AND $1::text IN (f.old_guest_id, k.old_guest_id, k.new_guest_id)
)sql"},
    {"decision", R"sql(
UPDATE tapline.decision SET details = details - 'guest_id' || jsonb_build_object('name', tapline.guest_digest($1::text))
WHERE details ->> 'guest_id' = $1::text
)sql"},
    {"accepted_pour", R"sql(
UPDATE tapline.accepted_pour a SET detail = '', guest_id = CASE a.guest_id WHEN $1::text THEN '{0}' ELSE a.guest_id END
WHERE a.guest_id = $1::text OR EXISTS (SELECT FROM tapline.receipt r
    WHERE (r.journal_id, r.epoch, r.seq) = (a.journal_id, a.epoch, a.seq) AND r.guest_id::text = $1::text)
)sql"},
    {"receipt", "UPDATE tapline.receipt SET guest_id = '{0}' WHERE guest_id::text = $1::text"},
    {"card_guest_history", R"sql(
DELETE FROM tapline.card_guest_history
WHERE coalesce(old_guest_id, new_guest_id)::text = $1::text AND (old_guest_id IS NULL OR new_guest_id IS NULL)
)sql"},
    {"card_guest_history", R"sql(
UPDATE tapline.card_guest_history SET old_guest_id = CASE WHEN old_guest_id::text <> $1::text THEN old_guest_id END,
    new_guest_id = CASE WHEN new_guest_id::text <> $1::text THEN new_guest_id END
WHERE $1::text IN (old_guest_id::text, new_guest_id::text)
)sql"},
    {"balance_change",
     "DELETE FROM tapline.balance_change WHERE subject = 'guest' AND subject_id::text = $1::text"},
    {"accepted_balance",
     "DELETE FROM tapline.accepted_balance WHERE subject = 'guest' AND subject_id = $1::text"},
    {"period_balance",
     "DELETE FROM tapline.period_balance WHERE subject = 'guest' AND subject_id = $1::text"},
};

constexpr std::string_view was_erased_sql =
    "SELECT EXISTS (SELECT FROM tapline.erasure WHERE guest_digest = "
    "tapline.guest_digest($1::text))";
constexpr std::string_view insert_erasure_sql =
    "INSERT INTO tapline.erasure (guest_digest, who, reason)"
    " VALUES (tapline.guest_digest($1::text), $2::text, $3::text)";

// $1 key and name, $2 normalised cards -> a regular expression for them as whole words. A short key
// such as 7 is left out, because it would match amounts and tap numbers.
constexpr std::string_view mention_pattern_sql = R"sql(
SELECT '(?<![[:alnum:]])(' || string_agg(w.pattern, '|') || ')(?![[:alnum:]])' FROM (
    SELECT replace(regexp_replace(t.word, '([][\\^$.|?*+(){}])', '\\\1', 'g'), ' ', '[ ,]+') FROM unnest($1::text[]) AS t (word) WHERE length(t.word) >= 6
    UNION ALL
    SELECT array_to_string(string_to_array(c.card, NULL), '[ :-]?') FROM unnest($2::text[]) AS c (card) WHERE length(c.card) >= 6
) AS w (pattern)
)sql";

struct TextColumn {
    std::string_view table;
    std::string_view column;
};

constexpr TextColumn free_text_columns[] = {
    {"accepted_balance", "reason"},
    {"accepted_pour", "detail"},
    {"accepted_pour", "reason"},
    {"change_copy", "details"},
    {"controller_event", "detail"},
    {"correction", "reason"},
    {"decision", "reason"},
    {"erasure", "reason"},
    {"page_event", "detail"},
    {"period", "reason"},
    {"quarantine", "detail"},
    {"quarantine_decision", "reason"},
    {"rollout_event", "detail"},
    {"write_off", "reason"},
};

[[noreturn]] void throw_unknown_guest(const std::string& guest_id) {
    throw Error(
        ErrorKind::usage,
        "unknown_guest",
        fmt::format("tapline has no record of a guest '{}'", printable(guest_id, 100)),
        "nothing was erased; give the guest's key exactly as the bar's table has it"
    );
}

void count_rows(RowsByTable& rows, std::string_view table, const pg::Result& changed) {
    if (changed.affected() > 0) {
        rows[std::string(table)] += changed.affected();
    }
}

/// Stores until when the guest had each card, so that its next holder doesn't pay for a late pour.
/// Returns the normalised cards.
std::set<std::string> remember_cards(const pours::Store& store, const EraseRequest& request) {
    const bar::Rules& rules = store.rules();
    store.require_allowed("guest cards");
    std::string bar_cards;
    if (!rules.guest_cards.empty()) {
        bar_cards += fmt::format(visit_cards_sql, rules.guest_cards.sql);
    }
    if (!rules.search.empty() && !rules.pours.empty()) {
        bar_cards += fmt::format(pour_cards_sql, rules.search.sql, rules.pours.sql);
    }
    const std::string named = pg::array_literal(request.cards, normalised_card);
    const std::string sql = fmt::format(remember_cards_sql, bar_cards);
    std::set<std::string> cards;
    for (const pg::Row row : store.session().query(sql, request.guest_id, named)) {
        cards.insert(normalised_card(row.text(0)));
    }
    return cards;
}

/// Stores what `reconcile` needs once the guest's records are gone.
void remember_own_pours(const pours::Store& store, const std::string& guest_id) {
    if (store.rules().pours.empty()) {
        return;
    }
    if (const reconcile::Books books(store.session()); books.has_accounts()) {
        std::ignore = books.query(remember_own_pours_sql, guest_id);
    }
}

void erase_added_values(const pours::Store& store, const std::string& guest_id, RowsByTable& rows) {
    const bar::SqlStatement& bar_pours = store.rules().pours;
    const std::string sql = fmt::format(
        erase_values_sql, bar_pours.empty() ? "" : fmt::format(guest_pours_sql, bar_pours.sql)
    );
    count_rows(rows, "pour_value", store.session().query(sql, guest_id));
}

void erase_mentions(
    pg::Session& session,
    const EraseRequest& request,
    const std::set<std::string>& cards,
    EraseResult& result
) {
    pg::ArrayBuilder words, card_list;
    words.text(request.guest_id);
    // People write the last name first or last.
    std::vector<std::string> parts = split_at(result.name, ' ');
    for (std::size_t i = 0; i < parts.size(); ++i) {
        words.text(joined(parts, " "));
        std::rotate(parts.begin(), parts.begin() + 1, parts.end());
    }
    for (const std::string& card : cards) {
        card_list.text(card);
    }
    const auto pattern = session.query(mention_pattern_sql, words, card_list)[0].optional_text(0);
    result.reason = session.text(
        "SELECT coalesce(regexp_replace($1::text, $2::text, '[erased]', 'gi'), $1)",
        request.justification.reason,
        pattern
    );
    for (const auto& [table, column] : free_text_columns) {
        const std::string sql = fmt::format(
            "UPDATE tapline.{0} SET {1} = regexp_replace({1}, $1::text, '[erased]', 'gi') WHERE "
            "{1} ~* $1::text",
            table,
            column
        );
        count_rows(result.rows, table, session.query(sql, pattern));
    }
}

}  // namespace

EraseResult erase_guest(pg::Session& session, const EraseRequest& request) {
    const std::string& guest_id = request.guest_id;
    if (!request.dry_run) {
        request.justification.validate();
    }
    if (guest_id.empty() || guest_id == pours::erased_guest_id) {
        throw_unknown_guest(guest_id);
    }
    reconcile::WriteTransaction transaction(session);
    const pours::Store store(session);
    bar::apply_settings(session);
    std::set<std::string> cards = remember_cards(store, request);
    EraseResult result;
    result.name = pours::guest_names(session, store.rules(), {guest_id})[guest_id];
    result.rows = erase_raw_rows(store, guest_id, cards);
    remember_own_pours(store, guest_id);
    erase_added_values(store, guest_id, result.rows);
    for (const auto& [table, sql] : erase_steps) {
        const std::string statement = fmt::format(fmt::runtime(sql), pours::erased_guest_id);
        count_rows(result.rows, table, session.query(statement, guest_id));
    }
    const bool was_erased = session.boolean(was_erased_sql, guest_id);
    if (result.rows.empty() && result.name.empty() && !was_erased) {
        throw_unknown_guest(guest_id);
    }
    if (!result.rows.empty() || !was_erased) {
        session.query(
            insert_erasure_sql, guest_id, request.justification.who, request.justification.reason
        );
    }
    erase_mentions(session, request, cards, result);
    if (!request.dry_run) {
        test_stop_at("erase.commit");
        transaction.commit();
    }
    return result;
}

}  // namespace tapline::retention
