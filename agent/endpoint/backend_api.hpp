// The paths and JSON bodies of the bar's backend, as far as the endpoint needs them. No I/O.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/endpoint/credit.hpp"
#include "agent/journal/pours/recent_pours.hpp"
#include "common/net/http.hpp"

namespace tapline::endpoint {

enum class Call { sync_pours, authorise, endpoint_status, other };

/// Ignores the query, and repeated or trailing slashes.
[[nodiscard]] Call classify(const http::Request& request);

/// Reads `?backend_age_s=N` of a call for the endpoint's state; nullopt if there is no such query.
[[nodiscard]] std::optional<std::chrono::seconds> parse_backend_age(std::string_view target);

/// Returns nullopt unless the body names a card and a tap.
[[nodiscard]] std::optional<AuthorisationRequest> parse_authorisation(std::string_view body);

/// Returns nullopt for a refusal, and for a backend that doesn't limit the volume (before its
/// revision 0011). A figure that is missing or invalid reads as 0.
[[nodiscard]] std::optional<Grant> parse_grant(const http::Response& response);

/// Replaces balance and volume in a response that parse_grant() has accepted.
[[nodiscard]] http::Response with_credit(http::Response response, const Credit& credit);

/// The backend's own refusal of a guest with too little money.
[[nodiscard]] http::Response insufficient_funds(const Credit& credit);

/// An error of the endpoint, in the form of the backend's errors.
[[nodiscard]] http::Response error_response(
    int status, std::string_view reason, std::string_view message
);

[[nodiscard]] http::Response json_response(int status, std::string body);

/// Returns the ids of the pours in a sync request, or nullopt if it has no list of pours.
[[nodiscard]] std::optional<std::vector<std::string>> parse_sync_ids(std::string_view body);

inline constexpr std::string_view sync_path = "/api/sync/pours";
/// The tap polls this for the emergency stop. It reads the database, and needs no token.
inline constexpr std::string_view probe_path = "/api/system/status";

/// The body of a sync request for one pour, as the tap's own loop would send it.
[[nodiscard]] std::string sync_batch(const journal::RecentPour& pour);

enum class OfferOutcome {
    charged,   ///< now or earlier, by the backend or by central
    declined,  ///< refused or only audited; another offer would change nothing
    failed,    ///< it may work later
};

[[nodiscard]] OfferOutcome parse_offer_outcome(const http::Response& response, std::string_view id);

/// The tap changes no row after this answer.
inline constexpr std::string_view empty_sync_results = R"({"results":[]})";
/// The backend writes nothing for this request, but still notifies the staff's screens.
inline constexpr std::string_view empty_sync_batch = R"({"pours":[]})";

}  // namespace tapline::endpoint
