#include "central/ingest/actions/quarantine_actions.hpp"

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/pours/names.hpp"
#include "central/ingest/settle/quarantine/stand_in_card.hpp"
#include "common/card_uid.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/wire/wire.hpp"

namespace tapline::actions {

namespace {

constexpr std::size_t max_offered_cards = 5;

std::string keg_key(pg::Session& session, const std::string& typed) {
    return typed.empty() || is_uuid(typed)
               ? typed
               : pours::find_keg_key(session, *bar::choose_rules(session).rules, typed);
}

/// Looks up what the person has named. Returns the guest's cards if one must be chosen.
std::vector<std::string> complete(pg::Session& session, std::int64_t id, Decision& decision) {
    settle::Override& instead = decision.instead;
    instead.keg_id = keg_key(session, instead.keg_id);
    if (decision.verdict != Verdict::resolve || instead.given.guest_id.empty() ||
        !instead.card_uid.empty() ||
        !settle::lacks_card(settle::preview_resolving(session, id, instead, decision.word).result
        )) {
        return {};
    }
    return settle::choose_only_card(session, instead.given.guest_id, instead);
}

void offer_cards(
    settle::MoveResult& result, const Decision& decision, const std::vector<std::string>& cards
) {
    if (!decision.instead.given.guest_id.empty() && settle::lacks_card(result)) {
        result.detail += cards.empty() ? "; the guest alone isn't enough, so name a known card too"
                                       : "; name a card too: the guest has " +
                                             printable(first_few(cards, max_offered_cards));
    }
}

settle::Preview leave_uncharged(
    pg::Session& session, std::int64_t id, Decision decision, bool is_preview
) {
    decision.word.is_preview = is_preview;
    const auto& [verdict, word, instead] = decision;
    const settle::MoveResult result =
        verdict == Verdict::dismiss
            ? settle::dismiss_quarantined(session, id, word)
            : settle::write_off_quarantined(
                  session, id, word, {instead.tap_id, instead.volume_ml, instead.keg_id}
              );
    return {result, "", "", result.volume_ml};
}

/// Two pours that both lack a card aren't therefore one guest's, so a blank equals no other.
std::string compared_value(const std::string& value, std::int64_t id) {
    return normalised_card(value).empty() ? "\n" + std::to_string(id) : value;
}

/// What the pour has in the places that the person replaces. A write-off counts as replacing the
/// card, so that guests' beer isn't written off along with the line cleaner's.
std::vector<std::string> replaced_values(
    const settle::QuarantineItem& item, const Decision& decision
) {
    const settle::Override& instead = decision.instead;
    const RecordedValues row = recorded_values(item.raw);
    const bool payer = !instead.card_uid.empty() || !instead.given.guest_id.empty() ||
                       decision.verdict == Verdict::write_off;
    const bool beer =
        instead.tap_id || !instead.keg_id.empty() || instead.given.price_cents_per_liter;
    return {
        payer ? compared_value(row.card, item.id) : "",
        beer ? item.controller + " " + row.tap : "",
        instead.volume_ml ? compared_value(row.volume_ml, item.id) : ""};
}

std::string cell_text(const Value* value) {
    if (const auto* whole = std::get_if<std::int64_t>(value)) {
        return std::to_string(*whole);
    }
    if (const auto* real = std::get_if<double>(value)) {
        return fmt::format("{}", *real);
    }
    const auto* text = std::get_if<Text>(value);
    return text == nullptr ? "–" : printable(text->bytes, 2 * max_card_uid_chars);
}

}  // namespace

settle::Preview preview(pg::Session& session, std::int64_t id, Decision decision) {
    TAPLINE_CHECK(decision.verdict != Verdict::retry);
    const auto cards = complete(session, id, decision);
    settle::Preview effect =
        decision.verdict == Verdict::resolve
            ? settle::preview_resolving(session, id, decision.instead, decision.word)
            : leave_uncharged(session, id, decision, true);
    offer_cards(effect.result, decision, cards);
    if (effect.result.outcome == "settled") {
        effect.result.pour_id.clear();  // That row was rolled back.
    }
    return effect;
}

settle::MoveResult decide(
    pg::Session& session,
    std::int64_t id,
    Decision decision,
    const std::optional<std::string>& shown
) {
    if (decision.verdict == Verdict::retry) {
        return settle::retry_quarantined(session, id, decision.word);
    }
    const auto cards = complete(session, id, decision);
    settle::MoveResult result{
        id, "waiting", "changed", "its guest, keg or amount has changed since the preview", ""};
    if (decision.verdict != Verdict::resolve) {
        const bool has_changed =
            shown && mark_of(leave_uncharged(session, id, decision, true)) != *shown;
        return has_changed ? result : leave_uncharged(session, id, decision, false).result;
    }
    // The second copy of a pour is shown as a charge, and is a duplicate once the first is charged.
    const auto is_as_shown = [&shown](const settle::Preview& now) {
        return !shown || now.result.outcome != "settled" || mark_of(now) == *shown;
    };
    if (auto done = settle::resolve_if(session, id, decision.instead, decision.word, is_as_shown)) {
        result = std::move(done->result);
    }
    offer_cards(result, decision, cards);
    return result;
}

std::string mark_of(const settle::Preview& effect) {
    const std::string charge = fmt::format(
        "{} {} {} {} {}",
        effect.result.outcome,
        effect.volume_ml,
        effect.result.balance_change_cents(),
        effect.guest_id,
        effect.result.keg_id
    );
    return to_hex(sha256(charge)).substr(0, 6);
}

std::string mark_of(const std::vector<settle::Preview>& effects) {
    std::string marks;
    for (const settle::Preview& effect : effects) {
        marks += fmt::format("{}-{}.", effect.result.id, mark_of(effect));
    }
    return to_hex(sha256(marks));
}

std::vector<settle::Preview> replace_lost(
    pg::Session& session,
    settle::Replacement replacement,
    const settle::OperatorWord& word,
    const std::optional<std::string>& shown
) {
    if (replacement.kind == settle::LostKind::keg) {
        replacement.new_key = keg_key(session, replacement.new_key);
    }
    return settle::replace_lost_entry(session, replacement, word, [&shown](const auto& effects) {
        return !shown || mark_of(effects) == *shown;
    });
}

std::vector<std::int64_t> select_alike(
    pg::Session& session,
    const settle::QuarantineFilter& filter,
    std::int64_t through,
    const Decision& decision
) {
    std::vector<std::int64_t> ids;
    std::vector<std::string> of_first;
    for (const settle::QuarantineItem& item : settle::list_quarantine(session, filter)) {
        if (item.id > through || item.code != filter.code) {
            continue;
        }
        // One guest's new card must not pay for everybody whose card is unknown.
        if (ids.empty()) {
            of_first = replaced_values(item, decision);
        } else if (replaced_values(item, decision) != of_first) {
            throw Error(
                ErrorKind::refused,
                decision.verdict == Verdict::write_off ? "mixed_write_off" : "mixed_pours",
                "these pours differ in the card, tap or volume that would be replaced",
                "decide on them one by one"
            );
        }
        ids.push_back(item.id);
    }
    return ids;
}

std::string candidate_key(const settle::Candidate& candidate) {
    const std::string values = fmt::format(
        "{}\n{}\n{}\n{}",
        candidate.guest_id,
        candidate.visit_id.value_or(""),
        candidate.keg_id,
        candidate.price_cents_per_liter
    );
    return to_hex(sha256(values)).substr(0, 16);
}

settle::Assignment find_candidate(
    pg::Session& session,
    std::int64_t id,
    const Decision& decision,
    const std::variant<std::string, std::int64_t>& key_or_number
) {
    if (settle::find_quarantined(session, id).state != "waiting") {
        return {};
    }
    const auto candidates = settle::candidates_of(session, id, decision.word, decision.instead);
    std::int64_t number = 0;
    for (const settle::Candidate& candidate : candidates) {
        using Name = std::variant<std::string, std::int64_t>;
        if (key_or_number == Name(++number) || key_or_number == Name(candidate_key(candidate))) {
            return candidate.assignment();
        }
    }
    if (std::holds_alternative<std::string>(key_or_number)) {
        throw Error(
            ErrorKind::refused,
            "stale_preview",
            "the pour's candidates have changed",
            "open it again"
        );
    }
    throw Error(
        ErrorKind::usage,
        "unknown_candidate",
        fmt::format("pour {} has {}", id, counted(candidates.size(), "candidate")),
        "`tapline-central quarantine show` lists them; or use --guest, --keg and --price"
    );
}

RecordedValues recorded_values(const std::string& raw) {
    const RawPour pour = wire::decode_row(raw);
    return {
        cell_text(pour.find("card_uid")),
        cell_text(pour.find("tap_id")),
        cell_text(pour.find("volume_ml"))};
}

}  // namespace tapline::actions
