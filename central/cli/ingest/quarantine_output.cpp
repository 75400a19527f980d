#include "central/cli/ingest/quarantine_output.hpp"

#include <chrono>
#include <optional>
#include <string_view>

#include <fmt/format.h>

#include "central/cli/ingest/problems_output.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/pours/names.hpp"
#include "central/web/data/read.hpp"
#include "central/web/views/decision_remarks.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/json_mapping.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/pour.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

/// By the start of the code; the first match counts.
constexpr std::pair<std::string_view, std::string_view> advice_by_code[] = {
    {"volume_", "give the volume poured with `resolve --volume ML`"},
    {"first_volume_differs", "give the volume poured with `resolve --volume ML`"},
    {"assignment_uncertain", "choose one of the candidates with `resolve --candidate N`"},
    {"card_without_guest", "name the payer with `resolve --guest GUEST`, or `write-off` the pour"},
    {"card_", "name the card with `resolve --card UID`"},
    {"unknown_card",
     "add this card and `retry`, name the payer's card with `resolve --card UID`, or `write-off` "
     "the pour"},
    {"unknown_guest", "enter the guest again, and name them with `resolve --all --guest GUEST`"},
    {"unknown_keg", "enter the keg again, and name it with `resolve --all --keg KEY`"},
    {"unknown_visit",
     "open the visit again, unless the guest has left; then run `tapline-central gap close`"},
    {"booking_ambiguous",
     "let the device send all its pours, and decide on the others first. Then `resolve` this one, "
     "or use `resolve --separate` if the booking was for other beer. If the device is gone, "
     "`resolve --volume ML` with the booked volume confirms the booking"},
    {"interrupted_volume_differs",
     "charge the rest with `resolve`, or `write-off` the rest. If the tap measured less than was "
     "charged, correct that pour with `pours amend POUR --volume ML` and `retry`. If the earlier "
     "decision was for other beer, or has counted for another row already, use `resolve "
     "--separate`"},
    {"interrupted",
     "the tap probably lost power. Charge the beer with `resolve`, or `write-off` the pour; both "
     "free the guest"},
    {"tap_not_yours",
     "first check TAP_ID on the device. If it is wrong, correct it and use `resolve --tap N`. If "
     "it is right, assign the tap with `devices taps` and `retry`"},
    {"tap_without_keg",
     "name the keg with `resolve --keg KEG`. If the tap had a keg, but that keg had no price, use "
     "`resolve --price MONEY` with the price per litre"},
    {"tap_", "name the tap with `resolve --tap N`"},
    {"unknown_tap", "add the tap and `retry`, or use `resolve --tap N`"},
    {"history_lapse",
     "`tapline-central gap` tells how to charge all such pours. For one alone, name what isn't "
     "known "
     "with `resolve --guest GUEST --keg KEY --price MONEY`, with the price per litre"},
    {"history_missing",
     "use `resolve --guest GUEST --keg KEY --price MONEY` with that time's price per litre"},
    {"settle_error/22",
     "remove the cause and `retry`, or `resolve` or `write-off` the pour. If an added column still "
     "refuses its value, give another with `resolve --value NAME=VALUE`"},
    {"settle_error/23502",
     "remove the cause and `retry`, or `write-off` the pour. If an added column lacks its value, "
     "give one with `resolve --value NAME=VALUE`"},
    {"closed_period", "`write-off` the pour if it was paid; otherwise `resolve` it"},
};

auto empty_if_unreadable(const auto& read) -> decltype(read()) {
    try {
        return read();
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        return {};
    }
}

std::optional<std::string> estimated_amount_text(const settle::ChargeEstimate& estimate) {
    const auto& cents = estimate.amounts_cents;
    if (cents.empty() || local_style().only_records) {
        return std::nullopt;
    }
    return (cents.size() > 1 ? settle::money_text(cents.front()) + "-" : "") +
           amount_text(cents.back());
}

/// The commands that the advice names, in full.
std::string advised_commands(std::int64_t id, const std::string& advice) {
    std::string text;
    const auto parts = split_at(advice, '`');
    for (std::size_t i = 1; i < parts.size(); i += 2) {
        const std::string name = split_at(parts[i], ' ').front();
        if (name == "resolve" || name == "retry" || name == "write-off") {
            text += fmt::format(
                "  tapline-central quarantine {} {}{}{}\n",
                name,
                id,
                parts[i].substr(name.size()),
                name == "retry" ? "" : " --reason WHY"
            );
        }
    }
    return text;
}

std::string remarks_text(const settle::MoveResult& result, bool is_preview) {
    std::string text;
    for (const page::Html& remark : page::decision_remarks(english_view(), result, is_preview)) {
        text += wrapped(remark.plain_text(), "  ");
    }
    return text;
}

std::string candidate_time_text(std::int64_t time_us) {
    return format_utc(UtcTime(std::chrono::milliseconds(time_us / 1'000)));
}

}  // namespace

std::string quarantine_advice(const std::string& code) {
    for (const auto& [start, advice] : advice_by_code) {
        if (code.starts_with(start)) {
            return std::string(advice);
        }
    }
    return {};
}

Json quarantine_item_json(const settle::QuarantineItem& item) {
    auto raw = try_parse_json<Json>(item.raw);
    Json json{
        {"id", item.id},
        {"controller", item.controller},
        {"journal_id", item.journal_id},
        {"epoch", item.epoch},
        {"seq", item.seq},
        {"revision", item.revision},
        {"code", item.code},
        {"detail", item.detail},
        {"state", item.state},
        {"client_tx_id", item.client_tx_id},
        {"created_at", item.created_at},
    };
    json["row"] = raw.is_discarded() ? Json(nullptr) : std::move(raw);
    return json;
}

Json QuarantinePrinter::result_json(const settle::MoveResult& result) {
    Json json{{"id", result.id}, {"outcome", result.outcome}};
    if (!result.code.empty()) {
        json["code"] = result.code;
        json["detail"] = result.detail;
    }
    if (!result.pour_id.empty()) {
        json["pour_id"] = result.pour_id;
    }
    if (result.outcome == "settled") {
        json["guest_id"] = result.guest_id;
        json["amount"] = settle::money_text(result.amount_cents);
        json["balance_change_cents"] = result.balance_change_cents();
        json["balance_cents"] = result.balance_cents;
    }
    if (const auto& booking = result.booking) {
        json["booking"] = {
            {"volume_ml", booking->volume_ml},
            {"amount_cents", booking->amount_cents},
            {"is_replaced", booking->is_replaced}};
    }
    if (result.is_interrupted) {
        json["device_may_hold_it"] = result.device_may_hold_it;
    }
    if (result.outcome == "settled" || result.outcome == "written_off") {
        json["keg_id"] = result.keg_id.empty() ? Json() : Json(result.keg_id);
        json["volume_ml"] = result.volume_ml;
    }
    return json;
}

std::string QuarantinePrinter::result_text(const settle::MoveResult& result, bool is_preview)
    const {
    return outcome_text(result, is_preview) + remarks_text(result, is_preview);
}

std::string QuarantinePrinter::outcome_text(const settle::MoveResult& result, bool is_preview)
    const {
    if (result.outcome == "waiting") {
        const std::string advice = quarantine_advice(result.code);
        return fmt::format(
            "{}: still waiting, {}: {}{}\n",
            result.id,
            result.code,
            result.detail,
            advice.empty() ? "" : "; " + advice
        );
    }
    if (result.outcome == "duplicate") {
        return fmt::format(
            "{}: {}{}\n",
            result.id,
            result.pour_id.empty()
                ? "this pour is accounted for already"
                : fmt::format("the table pours already has this pour ({})", result.pour_id),
            local_style().only_records ? "" : ", so nobody was charged"
        );
    }
    if (local_style().only_records && result.outcome != "dismissed") {
        return fmt::format(
            "{}: {}{}\n",
            result.id,
            is_preview ? "would be " : "",
            result.outcome == "settled" ? "recorded with " + serving_text(result.volume_ml)
                                        : "written off"
        );
    }
    if (result.outcome == "settled") {
        const std::string charge = fmt::format(
            "{} to {} for {} of {}",
            amount_text(result.amount_cents),
            guest_text(result.guest_id),
            serving_text(result.volume_ml),
            keg_text(result.keg_id)
        );
        if (is_preview) {
            return fmt::format("{}: would charge {}\n", result.id, charge);
        }
        if (!result.pour_id.empty()) {
            return fmt::format(
                "{}: settled as {}\n  charged {}\n", result.id, result.pour_id, charge
            );
        }
    }
    if (result.outcome == "written_off") {
        return fmt::format(
            "{}: {}written off; nobody pays, and {}\n",
            result.id,
            is_preview ? "would be " : "",
            result.keg_id.empty() ? "no keg is changed"
                                  : fmt::format(
                                        "{} are deducted from {}",
                                        serving_text(result.volume_ml),
                                        keg_text(result.keg_id)
                                    )
        );
    }
    return fmt::format("{}: {}{}\n", result.id, is_preview ? "would be " : "", result.outcome);
}

std::string QuarantinePrinter::list_text(const std::vector<settle::QuarantineItem>& items) const {
    const auto width = terminal_columns();
    const auto& [zone, currency, units, only_records, offset] = local_style();
    TextTable table(
        {{"ID", 8, TextTable::right, 2},
         {.title = "CODE", .width = 26, .drop_order = TextTable::only_in_pipes},
         {.title = "DEVICE", .width = 16, .drop_order = 2},
         {"ARRIVED", 12},
         {units == Units::metric ? "ML" : "FL OZ", 6, TextTable::right},
         {only_records ? "" : "AMOUNT", only_records ? 0U : 11U, TextTable::right, 2},
         {width ? "CAUSE" : "DETAIL"}}
    );
    const std::int64_t now_ms = system_clock().now_utc().time_since_epoch().count();
    for (const auto& item : items) {
        const auto charge = settle::try_estimate_charge(session_, item.id, word_);
        const auto arrived_us = parse_timestamp_us(item.created_at);
        const bool names_guest =
            item.code == settle::interrupted_code && charge.candidates.size() == 1;
        table.add(
            item.id,
            item.code,
            item.controller,
            arrived_us ? age_text((now_ms - *arrived_us / 1'000) / 1'000) : "-",
            charge.volume_ml ? serving_measure(*charge.volume_ml, units).number() : "-",
            only_records ? "" : estimated_amount_text(charge).value_or("-"),
            (names_guest ? guest_text(charge.candidates.front().guest_id) + ": " : "") +
                (width ? page::code_text(english_view(), "why", item.code).plain_text()
                       : printable(item.detail, 100))
        );
    }
    return table.text(width);
}

Json QuarantinePrinter::details_json(const settle::QuarantineItem& item) const {
    Json json = quarantine_item_json(item);
    json["decisions"] = Json::array();
    for (const auto& past : settle::decisions_on(session_, item.id)) {
        json["decisions"].push_back(
            {{"at", past.decided_at},
             {"who", past.who},
             {"action", past.action},
             {"reason", past.reason},
             {"outcome", past.outcome}}
        );
    }
    const auto charge = settle::try_estimate_charge(session_, item.id, word_);
    json["amount"] = charge.amounts_cents.size() == 1
                         ? Json(settle::money_text(charge.amounts_cents.front()))
                         : Json();
    json["poured_at"] = charge.poured_us ? Json(candidate_time_text(*charge.poured_us)) : Json();
    Json candidates = Json::array();
    for (const settle::Candidate& candidate : charge.candidates) {
        candidates.push_back(
            {{"number", candidates.size() + 1},
             {"guest_id", candidate.guest_id},
             {"guest", guest_name(candidate.guest_id)},
             {"keg_id", candidate.keg_id},
             {"beer", beer_name(candidate.keg_id)},
             {"price_per_liter", settle::money_text(candidate.price_cents_per_liter)},
             {"amount", settle::money_text(candidate.amount_cents)},
             {"from", candidate.from_us ? Json(candidate_time_text(*candidate.from_us)) : Json()},
             {"until", candidate_time_text(candidate.until_us)}}
        );
    }
    json["candidates"] = std::move(candidates);
    const std::string advice = item.state == "waiting" ? quarantine_advice(item.code) : "";
    if (const auto effect = settle::try_preview(session_, item, word_)) {
        json["if_resolved"] = result_json(*effect);
        json["if_resolved"].erase("pour_id");
    }
    json["next"] = advice.empty() ? Json() : Json(advice);
    return json;
}

std::string QuarantinePrinter::details_text(const settle::QuarantineItem& item) const {
    const bool waits = item.state == "waiting";
    std::string text = wrapped(fmt::format(
        "Pour {} {}: {} [{}]",
        item.id,
        waits ? "waits" : "no longer waits; the cause was",
        printable(item.detail, 1'000),
        item.code
    ));
    const auto add = [&text](const char* title, const std::string& value) {
        text +=
            value.empty() ? "" : wrapped(printable(value, 1'000), fmt::format("  {:<9}", title));
    };
    const auto local = [&, now = health::read_now(session_)](const std::string& time) {
        return time_with_age(health::when_of(health::in_zone(session_, time)), now);
    };
    const page::PourLine pour = page::line_of(item.raw);
    const auto charge = settle::try_estimate_charge(session_, item.id, word_);
    add("Device", item.controller);
    add("Tap", pour.tap);
    add("Card", pour.card);
    add("Volume", pour.volume_ml.empty() ? "" : pour.volume_ml + " ml");
    add("Amount", estimated_amount_text(charge).value_or(""));
    add("Poured", charge.poured_us ? local(candidate_time_text(*charge.poured_us)) : "");
    add("Arrived", waits ? local(item.created_at) : "");
    for (const auto& past : settle::decisions_on(session_, item.id)) {
        std::string action = past.action;
        std::ranges::replace(action, '_', '-');
        add("Decision",
            fmt::format("{} by {}, {}: {}", action, past.who, local(past.decided_at), past.reason));
    }
    text += charge.candidates.empty() ? "" : "Candidates:\n" + candidates_text(charge.candidates);
    if (const auto effect = settle::try_preview(session_, item, word_)) {
        text += "If you resolve it:\n" + result_text(*effect, true);
    }
    if (waits) {
        std::string advice = quarantine_advice(item.code);
        advice = advice.empty()
                     ? "remove the cause and `retry`, or `resolve` or `write-off` the pour"
                     : advice;
        text += wrapped("What to do: " + advice) + advised_commands(item.id, advice);
    }
    return text + "--json shows the row as the tap wrote it.\n";
}

std::string QuarantinePrinter::candidates_text(const std::vector<settle::Candidate>& candidates
) const {
    std::string text;
    int number = 0;
    const auto local = [this](std::int64_t time_us) {
        return health::in_zone(session_, candidate_time_text(time_us / 1'000'000 * 1'000'000));
    };
    for (const settle::Candidate& candidate : candidates) {
        text += fmt::format(
            "  {}. {} pays {} for {}, if it was poured {} {}\n",
            ++number,
            guest_text(candidate.guest_id),
            amount_text(candidate.amount_cents),
            keg_text(candidate.keg_id),
            candidate.from_us ? fmt::format("between {} and", local(*candidate.from_us)) : "before",
            local(candidate.until_us)
        );
    }
    return text;
}

std::optional<std::vector<settle::LostEntry>> QuarantinePrinter::lost_entries() const {
    return empty_if_unreadable([this] { return std::optional(settle::list_lost_entries(session_)); }
    );
}

std::string QuarantinePrinter::guest_name(const std::string& guest_id) const {
    return empty_if_unreadable([&] {
        return pours::guest_names(session_, *bar::choose_rules(session_).rules, {guest_id});
    })[guest_id];
}

std::string QuarantinePrinter::beer_name(const std::string& keg_id) const {
    return empty_if_unreadable([&] {
        return pours::beer_names(session_, *bar::choose_rules(session_).rules, {keg_id});
    })[keg_id];
}

std::string QuarantinePrinter::guest_text(const std::string& guest_id) const {
    const std::string name = guest_name(guest_id);
    return printable(name.empty() ? "guest " + guest_id : name);
}

std::string QuarantinePrinter::keg_text(const std::string& keg_id) const {
    const std::string name = beer_name(keg_id);
    return printable(
        name.empty()
            ? "keg " + keg_id
            : fmt::format("{} (keg {})", name, is_uuid(keg_id) ? "…" + keg_id.substr(32) : keg_id)
    );
}

}  // namespace tapline::cli
