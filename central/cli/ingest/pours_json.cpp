#include <chrono>
#include <optional>

#include "central/cli/ingest/pours_output.hpp"
#include "common/json_mapping.hpp"
#include "common/json_text.hpp"
#include "common/system/clock.hpp"

namespace tapline::cli::pours_output {

namespace {

using Json = nlohmann::ordered_json;

Json time_json(std::optional<std::int64_t> time_us) {
    return time_us ? Json(format_utc(UtcTime(std::chrono::milliseconds(*time_us / 1'000))))
                   : Json();
}

Json text_or_null(const std::string& text) {
    return text.empty() ? Json() : Json(text);
}

Json charge_json(const pours::ChargeValues& charge) {
    return {
        {"guest_id", charge.guest_id},
        {"keg_id", charge.keg_id},
        {"volume_ml", charge.volume_ml},
        {"amount_cents", charge.amount_cents}};
}

Json tenure_json(const pours::Tenure& tenure) {
    return {{"since", time_json(tenure.since_us)}, {"until", time_json(tenure.until_us)}};
}

Json pour_json(const pours::SettledPour& pour) {
    Json json{
        {"pour_id", pour.pour_id},
        {"client_tx_id", text_or_null(pour.client_tx_id)},
        {"receipt", pours::to_string(pour.receipt)},
        {"controller", pour.controller},
        {"poured_at", time_json(pour.shown_time_us())},
        {"is_device_time", pour.device_time_us.has_value()},
        {"time_quality", pour.time_quality},
        {"tap_id", pour.tap_id},
        {"card_uid", text_or_null(pour.card_uid)},
        {"guest", text_or_null(pour.guest_name)},
        {"beer", text_or_null(pour.beer_name)},
        {"price_cents_per_liter", pour.price_cents_per_liter},
        {"corrections", pour.corrections},
        {"voided", pour.voided},
        {"flags", pours::flag_names(pour.flags)},
        {"unseen_flags", pours::flag_names(pour.unseen_flags)},
    };
    json.update(charge_json(pour.charge));
    return json;
}

}  // namespace

Json page_json(const pours::SearchPage& page) {
    Json list = Json::array();
    for (const pours::SettledPour& pour : page.pours) {
        list.push_back(pour_json(pour));
    }
    return {{"pours", list}, {"next", text_or_null(page.next)}};
}

Json explanation_json(const pours::Explanation& explanation) {
    Json json{
        {"pour", pour_json(explanation.pour)},
        {"first_charge", charge_json(explanation.first_charge)},
        {"first_price_cents_per_liter", explanation.first_price_cents_per_liter},
        {"recorded_at", time_json(explanation.recorded_us)},
        {"earliest_at", time_json(explanation.earliest_us)},
        {"latest_at", time_json(explanation.latest_us)},
        {"settled_at", time_json(explanation.settled_us)},
        {"basis", text_or_null(explanation.basis)},
        {"card_held", tenure_json(explanation.card_tenure)},
        {"keg_on_tap", tenure_json(explanation.keg_tenure)},
        {"quarantine", nullptr},
        {"corrections", Json::array()},
        {"seen", Json::array()},
        {"added_values", Json::object()},
    };
    for (const pours::AddedValue& value : explanation.added_values) {
        json["added_values"][value.column] = parse_json<Json>(value.json);
    }
    if (const auto& decision = explanation.resolution) {
        json["quarantine"] = {
            {"code", decision->code},
            {"action", decision->action},
            {"who", decision->who},
            {"reason", decision->reason},
            {"at", time_json(decision->at_us)}};
    }
    for (const pours::PastCorrection& correction : explanation.corrections) {
        json["corrections"].push_back(
            {{"number", correction.number},
             {"kind", correction.kind},
             {"before", charge_json(correction.before)},
             {"after", charge_json(correction.after)},
             {"who", correction.who},
             {"reason", correction.reason},
             {"at", time_json(correction.at_us)}}
        );
    }
    for (const pours::SeenMark& mark : explanation.seen) {
        for (const std::string& name : pours::flag_names(mark.flag)) {
            json["seen"].push_back(
                {{"flag", name}, {"who", mark.who}, {"at", time_json(mark.at_us)}}
            );
        }
    }
    return json;
}

Json effect_json(const pours::Effect& effect, bool applied) {
    const char* const outcome = applied ? "corrected" : "preview";
    Json json{
        {"outcome", effect.changed ? outcome : "unchanged"},
        {"pour", pour_json(effect.pour)},
        {"after", charge_json(effect.after)},
        {"balances", Json::array()},
        {"kegs", Json::array()},
        {"earlier_refund_cents", effect.earlier_refund_cents},
        {"in_z_report", effect.in_z_report},
        {"token", effect.token},
    };
    for (const pours::BalanceEffect& guest : effect.balances) {
        json["balances"].push_back(
            {{"guest_id", guest.guest_id},
             {"guest", text_or_null(guest.name)},
             {"change_cents", guest.change_cents},
             {"balance_cents", guest.balance_cents}}
        );
    }
    for (const pours::KegEffect& keg : effect.kegs) {
        json["kegs"].push_back(
            {{"keg_id", keg.keg_id},
             {"beer", text_or_null(keg.name)},
             {"change_ml", keg.change_ml},
             {"left_ml", keg.left_ml},
             {"marked_empty", keg.marked_empty}}
        );
    }
    return json;
}

Json unseen_json(const pours::UnseenFlags& flags, const std::vector<settle::Gap>& gaps) {
    Json json{
        {"unseen_pours", flags.pours}, {"unseen_flags", Json::object()}, {"gaps", Json::array()}};
    for (const pours::FlagCount& count : flags.by_flag) {
        json["unseen_flags"][count.name] = count.pours;
    }
    for (const settle::Gap& gap : gaps) {
        json["gaps"].push_back(
            {{"id", gap.id},
             {"lost_from", gap.lost_from},
             {"lost_until", gap.lost_until},
             {"missing_rows", gap.missing_rows},
             {"outstanding_rows", gap.outstanding_rows}}
        );
    }
    return json;
}

}  // namespace tapline::cli::pours_output
