#include "agent/endpoint/authorisation.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/json_text.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"

namespace tapline::endpoint {

namespace {

constexpr std::array<std::string_view, 6> cause_names{
    "token", "journal", "unreachable", "slow", "server_error", "other"};

/// The backend's `detail.reason` for a guest whom it turns away. Its older releases give a closed
/// shift only as a text.
constexpr std::array<std::string_view, 8> refusal_reasons{
    "insufficient_funds",
    "no_active_visit",
    "visit_not_authorizable",
    "lost_card",
    "card_in_use_on_other_tap",
    "tap_not_configured",
    "shift_closed",
    "Shift is closed"};

bool is_refusal(int status, const nlohmann::json& body) {
    if ((status != 403 && status != 409) || !body.contains("detail")) {
        return false;
    }
    const nlohmann::json& detail = body.at("detail");
    const nlohmann::json& reason = detail.contains("reason") ? detail.at("reason") : detail;
    // Those releases also have no reasons for their conflicts, which all concern a visit or a keg.
    return (status == 409 && detail.is_string()) ||
           (reason.is_string() && std::ranges::contains(refusal_reasons, reason.get<std::string>())
           );
}

bool may_be_outage(FailureCause cause) {
    return cause == FailureCause::unreachable || cause == FailureCause::slow ||
           cause == FailureCause::server_error;
}

}  // namespace

std::string to_string(const AuthorisationFailure& failure) {
    const std::string_view cause = cause_names.at(static_cast<std::size_t>(failure.cause));
    return fmt::format("{} {}", cause, failure.status);
}

std::optional<AuthorisationFailure> parse_failure(std::string_view text) {
    const auto words = split_at(trimmed(text), ' ');
    const auto* cause = std::ranges::find(cause_names, words.front());
    const auto status = parse_integer<int>(words.back());
    if (cause == cause_names.end() || !status) {
        return std::nullopt;
    }
    return AuthorisationFailure{static_cast<FailureCause>(cause - cause_names.begin()), *status};
}

AuthorisationOutcome classify_authorisation(
    const std::optional<http::Response>& answer, std::chrono::nanoseconds took
) {
    const auto failed = [](FailureCause cause, int status) {
        return AuthorisationOutcome{false, AuthorisationFailure{cause, status}};
    };
    if (took >= tap_patience) {
        return failed(FailureCause::slow, 0);
    }
    if (!answer) {
        return failed(FailureCause::unreachable, 0);
    }
    const int status = answer->status;
    const nlohmann::json body = try_parse_json(answer->body);
    if (status == 200 && body.contains("allowed")) {
        return {body.at("allowed") == true};
    }
    if (is_refusal(status, body)) {
        return {};
    }
    if (status == 401 || status == 403) {
        return failed(FailureCause::token, status);
    }
    return failed(status >= 500 ? FailureCause::server_error : FailureCause::other, status);
}

void AuthorisationHealth::record(const AuthorisationOutcome& outcome) {
    has_outcome_ = true;
    if (outcome.failure) {
        // Otherwise the end of a later outage would end this run too.
        const bool is_lasting = failure() && (is_confirmed_ || !may_be_outage(last_.cause));
        if (!is_lasting || outcome.failure->cause != FailureCause::unreachable) {
            last_ = *outcome.failure;
        }
        is_confirmed_ = is_lasting;
        failures_ = std::min(failures_ + 1, failures_in_a_run);
        is_outage_ = is_outage_ && may_be_outage(last_.cause);
        return;
    }
    // A refusal never reaches the backend's writes, so it can't show that those work again.
    const bool may_be_in_writes =
        last_.cause == FailureCause::server_error || last_.cause == FailureCause::slow;
    if (outcome.is_granted || !may_be_in_writes) {
        end_run();
    }
}

void AuthorisationHealth::record_backend(bool works) {
    if (failures_ == 0 || is_confirmed_ || !may_be_outage(last_.cause)) {
        return;
    }
    // A good probe proves something only if the same probe has failed, or no connection was made.
    if (works && (is_outage_ || last_.cause == FailureCause::unreachable)) {
        end_run();
    }
    is_outage_ = !works;
    is_confirmed_ = works && failure().has_value();
}

void AuthorisationHealth::record_readable_journal() {
    if (last_.cause == FailureCause::journal) {
        end_run();
    }
}

void AuthorisationHealth::resume(const AuthorisationFailure& stored) {
    if (!has_outcome_) {
        last_ = stored;
        failures_ = failures_in_a_run;
        is_confirmed_ = stored.cause != FailureCause::unreachable;
    }
}

std::optional<AuthorisationFailure> AuthorisationHealth::failure() const {
    return failures_ < failures_in_a_run ? std::nullopt : std::optional(last_);
}

void AuthorisationHealth::end_run() {
    failures_ = 0;
    is_outage_ = false;
    is_confirmed_ = false;
}

}  // namespace tapline::endpoint
