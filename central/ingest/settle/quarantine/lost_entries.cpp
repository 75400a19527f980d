#include "central/ingest/settle/quarantine/lost_entries.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/journal_shapes.hpp"
#include "central/ingest/settle/quarantine/quarantine_row.hpp"
#include "central/ingest/settle/quarantine/stand_in_card.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

constexpr std::string_view waiting_resends_sql = R"sql(
SELECT quarantine_id, code, revision, raw, (extract(epoch FROM coalesce(corrected_at, created_at)) * 1000000)::bigint,
    first_charge ->> 'guest_id', first_charge ->> 'keg_id', (first_charge ->> 'volume_ml')::bigint, (first_charge ->> 'amount_cents')::bigint,
    first_charge ->> 'lost_guest_id', first_charge ->> 'lost_keg_id'
FROM tapline.quarantine WHERE state = 'waiting' AND first_charge IS NOT NULL ORDER BY quarantine_id LIMIT $1::bigint
)sql";

// $1 the pour, $2 the member, $3 its old and $4 its new key. The key that was lost stays, so that
// a mistake can be corrected. The pour stops waiting for its visit, which may be lost too.
constexpr std::string_view replace_key_sql = R"sql(
UPDATE tapline.quarantine SET first_charge = jsonb_build_object('lost_' || $2::text, $3::text) || first_charge
    || jsonb_build_object($2::text, $4::text, 'visit_id', '')
WHERE quarantine_id = $1::bigint AND first_charge ->> $2::text = $3::text
)sql";

struct WaitingResendRow {
    std::int64_t id = 0;
    std::string code;
    std::string revision;
    pg::Bytes raw;
    std::int64_t poured_us = 0;
    std::string guest_id;
    std::string keg_id;
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;
    std::string lost_guest_id;  ///< empty unless it has been replaced
    std::string lost_keg_id;
};

const char* noun_of(LostKind kind) {
    return kind == LostKind::guest ? "guest" : "keg";
}

std::string_view unknown_code_of(LostKind kind) {
    return kind == LostKind::guest ? unknown_guest_code : unknown_keg_code;
}

/// Returns nullopt if the rules can't look such a key up.
std::optional<bool> has_key(
    pg::Session& session, const bar::Rules& rules, LostKind kind, const std::string& key
) {
    if ((kind == LostKind::guest ? rules.payer : rules.keg).empty()) {
        return std::nullopt;
    }
    try {
        pg::Savepoint savepoint(session);
        pg::ArrayBuilder any_time;
        any_time.null();
        const std::string any_visit;
        const bool exists = kind == LostKind::guest
                                ? !session.exec(rules.payer, key, any_visit, any_time).empty()
                                : find_keg(session, rules, key, std::nullopt).has_value();
        savepoint.release();
        return exists;
    } catch (const Error& error) {
        if (!error.sqlstate().starts_with("22")) {  // the text isn't of the key's type
            throw;
        }
        return false;
    }
}

/// A holder or keg that the restored data shows for the pour's time too is only out of date.
std::string find_current_key(
    pg::Session& session, const bar::Rules& rules, const LostEntry& entry, const CleanPour& pour
) {
    const auto key_in = [&entry](const Facts& facts) -> std::string {
        if (entry.kind == LostKind::guest) {
            // A card that belongs to a visit goes from guest to guest, and so suggests nobody.
            return facts.holder && !facts.visit_id ? facts.holder->guest_id : "";
        }
        return facts.keg ? facts.keg->keg_id : "";
    };
    const auto facts = probe_facts(
        session,
        rules,
        {{pour.card_uid, pour.tap_id, {}}, {pour.card_uid, pour.tap_id, entry.from_us}}
    );
    return key_in(facts[0]) == key_in(facts[1]) ? "" : key_in(facts[0]);
}

void add_to_entry(LostEntry& entry, const WaitingResendRow& row, const CleanPour& pour) {
    entry.ids.push_back(row.id);
    entry.keys.push_back(entry.kind == LostKind::guest ? row.guest_id : row.keg_id);
    entry.named_key = entry.keys.back() == entry.key ? "" : entry.keys.back();
    entry.cards.insert(pour.card_uid);
    entry.tap_ids.insert(pour.tap_id);
    entry.from_us = std::min(entry.from_us, row.poured_us);
    entry.until_us = std::max(entry.until_us, row.poured_us);
    entry.volume_ml += row.volume_ml;
    entry.amount_cents += row.amount_cents;
}

std::vector<LostEntry> read_lost_entries(pg::Session& session, const bar::Rules& rules) {
    std::map<std::pair<LostKind, std::string>, std::optional<bool>> existing;
    std::map<std::pair<LostKind, std::string>, LostEntry> by_key;
    for (const pg::Row result : session.query(waiting_resends_sql, max_listed)) {
        const auto row = pg::decode<WaitingResendRow>(result);
        const RawPour raw = wire::decode_row(row.raw.value);
        RawPour scratch;
        const auto pour = readable_part(translated(row.revision, raw, scratch));
        for (const LostKind kind : {LostKind::keg, LostKind::guest}) {
            const bool is_guest = kind == LostKind::guest;
            const std::string& replaced = is_guest ? row.lost_guest_id : row.lost_keg_id;
            const std::string& named = is_guest ? row.guest_id : row.keg_id;
            const std::pair key(kind, replaced.empty() ? named : replaced);
            if (!existing.contains(key)) {
                existing[key] = has_key(session, rules, kind, key.second);
            }
            if (!pour ||
                (replaced.empty() && existing[key].value_or(row.code != unknown_code_of(kind)))) {
                continue;
            }
            const auto [entry, is_new] = by_key.try_emplace(key, LostEntry{kind, key.second});
            add_to_entry(entry->second, row, *pour);
            if (is_new) {
                entry->second.current_key = find_current_key(session, rules, entry->second, *pour);
            }
        }
    }
    std::vector<LostEntry> entries;
    entries.reserve(by_key.size());
    for (auto& [key, entry] : by_key) {
        entries.push_back(std::move(entry));
    }
    std::ranges::sort(entries, {}, [](const LostEntry& entry) {
        return std::pair(entry.kind, entry.ids.front());
    });
    return entries;
}

/// Call it in a transaction.
std::vector<LostEntry> find_lost_entries(pg::Session& session) {
    std::vector<LostEntry> entries;
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    bar::with_settings(session, [&] { entries = read_lost_entries(session, rules); });
    return entries;
}

LostEntry find_replaced_entry(pg::Session& session, const Replacement& replacement) {
    for (LostEntry& entry : find_lost_entries(session)) {
        if (entry.kind == replacement.kind && std::ranges::contains(entry.ids, replacement.id)) {
            return std::move(entry);
        }
    }
    throw Error(
        ErrorKind::usage,
        "not_lost",
        fmt::format("the {} of pour {} isn't lost", noun_of(replacement.kind), replacement.id),
        "`tapline-central quarantine list` shows what is lost; resolve other pours singly"
    );
}

void require_usable_key(pg::Session& session, const Replacement& replacement) {
    const auto& [id, kind, key] = replacement;
    const bar::Rules& rules = *bar::use_rules(session).rules;
    if (key.empty() || !has_key(session, rules, kind, key).value_or(true)) {
        throw Error(
            ErrorKind::usage,
            std::string(unknown_code_of(kind)),
            fmt::format("no {} {} is known", noun_of(kind), printable(key)),
            "enter it in the bar's program first"
        );
    }
}

/// The pour's own card may be unknown, or lost with the guest. A guest's only card then stands in.
Preview settle_with_new_key(
    pg::Session& session,
    const WaitingRow& item,
    const Replacement& replacement,
    const OperatorWord& word
) {
    Preview preview = retry_locked_row(session, item, word);
    if (replacement.kind == LostKind::guest && lacks_card(preview.result)) {
        Override instead;
        choose_only_card(session, replacement.new_key, instead);
        if (!instead.card_uid.empty()) {
            preview =
                retry_locked_row(session, item, word, IfInterrupted::keep_lock, instead.card_uid);
        }
    }
    record_decision(session, item, "resolve", word, preview.result);
    return preview;
}

}  // namespace

std::vector<LostEntry> list_lost_entries(pg::Session& session) {
    // A migration that locks the bar's tables must not block the listing.
    const pg::Transaction reading(
        session, "SET TRANSACTION READ ONLY; SET LOCAL lock_timeout = '50ms'; SET LOCAL jit = off"
    );
    return find_lost_entries(session);
}

std::vector<Preview> replace_lost_entry(
    pg::Session& session,
    const Replacement& replacement,
    const OperatorWord& word,
    const std::function<bool(const std::vector<Preview>&)>& agrees
) {
    pg::Transaction transaction(session);
    std::ignore = lock_waiting_row(session, replacement.id);
    const LostEntry entry = find_replaced_entry(session, replacement);
    require_usable_key(session, replacement);
    const std::string member = fmt::format("{}_id", noun_of(entry.kind));
    const bool is_repeated =
        std::ranges::count(entry.keys, replacement.new_key) == std::ssize(entry.keys);
    std::vector<Preview> results;
    for (std::size_t i = 0; i < entry.ids.size() && results.size() < max_replaced_pours; ++i) {
        if (entry.keys[i] == replacement.new_key && !is_repeated &&
            entry.ids[i] != replacement.id) {
            continue;
        }
        const WaitingRow item = lock_waiting_row(session, entry.ids[i]);
        // Somebody else may have replaced the key while this transaction waited for the row.
        if (session.query(replace_key_sql, item.id, member, entry.keys[i], replacement.new_key)
                .affected() > 0) {
            results.push_back(settle_with_new_key(session, item, replacement, word));
        }
    }
    if (agrees(results)) {
        transaction.commit();
    }
    return results;
}

}  // namespace tapline::settle
