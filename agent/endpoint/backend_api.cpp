#include "agent/endpoint/backend_api.hpp"

#include <algorithm>
#include <cmath>

#include <nlohmann/json.hpp>

#include "common/json_text.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"

namespace tapline::endpoint {

namespace {

using Json = nlohmann::json;

std::string text_member(const Json& object, const char* name) {
    const auto member = object.find(name);
    return member != object.end() && member->is_string() ? member->get<std::string>() : "";
}

std::int64_t integer_member(const Json& object, const char* name) {
    const auto member = object.find(name);
    if (member == object.end() || !member->is_number()) {
        return 0;
    }
    // A double holds every integer of this range exactly.
    const auto number = member->get<double>();
    return std::abs(number) <= static_cast<double>(max_amount) ? static_cast<std::int64_t>(number)
                                                               : 0;
}

}  // namespace

Call classify(const http::Request& request) {
    auto segments = split_at(request.target.substr(0, request.target.find('?')), '/');
    std::erase(segments, "");
    const std::string path = joined(segments, "/");
    if (request.method == "POST" && path == "api/sync/pours") {
        return Call::sync_pours;
    }
    if (request.method == "POST" && path == "api/visits/authorize-pour") {
        return Call::authorise;
    }
    if (request.method == "GET" && path == "tapline/endpoint") {
        return Call::endpoint_status;
    }
    return Call::other;
}

std::optional<std::chrono::seconds> parse_backend_age(std::string_view target) {
    auto query = target.substr(target.find('?') + 1);
    const auto age_s =
        take_prefix(query, "backend_age_s=") ? parse_integer<std::uint32_t>(query) : std::nullopt;
    return age_s ? std::optional(std::chrono::seconds(*age_s)) : std::nullopt;
}

std::optional<AuthorisationRequest> parse_authorisation(std::string_view body) {
    const Json json = try_parse_json(body);
    AuthorisationRequest request{text_member(json, "card_uid"), integer_member(json, "tap_id")};
    if (request.card_uid.empty() || request.tap_id < 1) {
        return std::nullopt;
    }
    return request;
}

std::optional<Grant> parse_grant(const http::Response& response) {
    const Json json = try_parse_json(response.body);
    const auto allowed = json.find("allowed");
    if (response.status != 200 || allowed == json.end() || *allowed != true ||
        !json.contains("max_volume_ml")) {
        return std::nullopt;
    }
    Grant grant;
    grant.credit = {
        .balance_cents = integer_member(json, "balance_cents"),
        .allowed_overdraft_cents = integer_member(json, "allowed_overdraft_cents"),
        .price_per_ml_cents = integer_member(json, "price_per_ml_cents"),
        .safety_ml = integer_member(json, "safety_ml"),
        .min_start_ml =
            std::clamp<std::int64_t>(integer_member(json, "min_start_ml"), 0, max_volume_ml),
        .max_volume_ml = integer_member(json, "max_volume_ml")};
    grant.granted_us = parse_timestamp_us(text_member(json, "lock_set_at"));
    if (const auto visit = json.find("visit"); visit != json.end()) {
        grant.payer = {text_member(*visit, "guest_id"), text_member(*visit, "visit_id")};
        grant.visit_opened_us = parse_timestamp_us(text_member(*visit, "opened_at"));
    }
    return grant;
}

http::Response with_credit(http::Response response, const Credit& credit) {
    Json json = parse_json(response.body);
    json["balance_cents"] = credit.balance_cents;
    json["max_volume_ml"] = credit.max_volume_ml;
    response.body = json_text(json);
    return response;
}

http::Response insufficient_funds(const Credit& credit) {
    Json body;
    Json& detail = body["detail"];
    detail["reason"] = "insufficient_funds";
    detail["message"] = "Insufficient funds, counting pours that are not charged yet.";
    detail["context"] = {
        {"min_start_ml", credit.min_start_ml},
        {"max_volume_ml", credit.max_volume_ml},
        {"price_per_ml_cents", credit.price_per_ml_cents},
        {"balance_cents", credit.balance_cents},
        {"allowed_overdraft_cents", credit.allowed_overdraft_cents},
        {"safety_ml", credit.safety_ml},
        {"required_cents", credit.min_start_ml * credit.price_per_ml_cents}};
    return json_response(403, json_text(body));
}

http::Response error_response(int status, std::string_view reason, std::string_view message) {
    Json body;
    body["detail"] = {{"reason", reason}, {"message", message}};
    return json_response(status, json_text(body));
}

http::Response json_response(int status, std::string body) {
    http::Response response(status);
    response.headers.push_back({"Content-Type", "application/json"});
    response.body = std::move(body);
    return response;
}

std::optional<std::vector<std::string>> parse_sync_ids(std::string_view body) {
    const Json json = try_parse_json(body);
    const auto pours = json.find("pours");
    if (pours == json.end() || !pours->is_array()) {
        return std::nullopt;
    }
    std::vector<std::string> ids;
    for (const auto& pour : *pours) {
        std::string id = text_member(pour, "client_tx_id");
        if (!id.empty() && id.size() <= max_client_tx_id_chars) {
            ids.push_back(std::move(id));
        }
    }
    return ids;
}

std::string sync_batch(const journal::RecentPour& pour) {
    Json body;
    body["pours"].push_back(
        {{"client_tx_id", pour.client_tx_id},
         {"short_id", pour.short_id},
         {"card_uid", pour.card_uid},
         {"tap_id", pour.tap_id},
         {"duration_ms", pour.duration_ms},
         {"volume_ml", pour.volume_ml},
         {"tail_volume_ml", pour.tail_volume_ml},
         {"price_cents", pour.price_cents}}
    );
    return json_text(body);
}

OfferOutcome parse_offer_outcome(const http::Response& response, std::string_view id) {
    if (response.status != 200) {
        const bool temporary =
            response.status >= 500 || response.status == 408 || response.status == 429;
        return temporary ? OfferOutcome::failed : OfferOutcome::declined;
    }
    const Json json = try_parse_json(response.body);
    const auto results = json.find("results");
    const bool accepted = results != json.end() && results->is_array() && results->size() == 1 &&
                          text_member(results->front(), "client_tx_id") == id &&
                          text_member(results->front(), "status") == "accepted";
    return accepted ? OfferOutcome::charged : OfferOutcome::declined;
}

}  // namespace tapline::endpoint
