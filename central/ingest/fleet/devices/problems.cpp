#include "central/ingest/fleet/devices/problems.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/wire/make_problem.hpp"

namespace tapline::fleet::problems {

namespace {

constexpr std::chrono::seconds ask_again_pending{60};
constexpr std::chrono::seconds ask_again_contested{15};
constexpr const char* new_code = "ask an operator for a new code: tapline-central devices enroll";

wire::Problem refusal(const char* code, const char* title, std::string detail, int status = 403) {
    return wire::make_problem(status, code, title, "wait", std::move(detail));
}

}  // namespace

wire::Problem code_wrong() {
    return refusal(
        "code_wrong",
        "Central doesn't know this enrolment code",
        "check that the token was pasted whole"
    );
}

wire::Problem code_locked() {
    return refusal("code_locked", "This code was tried too often", new_code);
}

wire::Problem code_expired() {
    return refusal("code_expired", "This code is too old or was cancelled", new_code);
}

wire::Problem code_used() {
    return refusal(
        "code_used",
        "Another device has used this code",
        fmt::format("if none of your staff used it, revoke that controller; {}", new_code)
    );
}

wire::Problem code_used_up() {
    return refusal(
        "code_used_up",
        "This token has enrolled as many devices as it may",
        "ask an operator for a new one: tapline-central devices token create"
    );
}

wire::Problem malformed_request() {
    return refusal(
        "bad_request",
        "The certificate request can't be used",
        "the request must be PKCS #10, use a P-256 key and be signed by that key",
        400
    );
}

wire::Problem malformed_epoch_request() {
    return refusal(
        "bad_request",
        "The request for an epoch can't be used",
        "the journal's id must be a UUID, and `reason` must be fork, restored or salvage",
        400
    );
}

wire::Problem revoked(const std::string& name) {
    return refusal(
        "revoked",
        "This device's access was revoked",
        fmt::format(
            "{}: keep the journal; an operator can enrol the device again if appropriate", name
        )
    );
}

wire::Problem not_same_key() {
    return refusal(
        "not_same_key",
        "A renewal must use the same key",
        "the request isn't signed by the certificate's key; to use a new key, enrol again"
    );
}

wire::Problem grace_over() {
    return refusal(
        "grace_over",
        "The certificate expired too long ago to be renewed",
        fmt::format("keep the journal and enrol again; {}", new_code)
    );
}

wire::Problem another_alive(const std::string& journal_id, std::chrono::seconds until) {
    auto made = refusal(
        "another_alive",
        "Another device reported this journal a moment ago",
        fmt::format(
            "journal {}: if the other device stays silent for {} s, this one continues; otherwise "
            "an operator decides",
            journal_id,
            until.count()
        ),
        409
    );
    made.retry_after = std::min(until + std::chrono::seconds(1), ask_again_contested);
    return made;
}

wire::Problem not_chosen(const std::string& journal_id) {
    return refusal(
        "not_chosen",
        "An operator chose another device",
        fmt::format(
            "journal {}: keep the file. An operator can admit this device too with "
            "`tapline-central devices forks`",
            journal_id
        ),
        409
    );
}

wire::Problem too_many_epochs(const std::string& journal_id) {
    auto made = refusal(
        "too_many_epochs",
        "This journal has forked too often",
        fmt::format(
            "journal {}: check the SD card, and check whether two devices use the same journal",
            journal_id
        ),
        409
    );
    made.retry_after = std::chrono::minutes(10);
    return made;
}

std::string pending_words(const std::string& name) {
    return fmt::format(
        "this device isn't approved yet. An operator can approve it with: tapline-central "
        "devices approve {}",
        name
    );
}

wire::Problem pending(const std::string& name) {
    auto made = refusal(
        "pending", "This device is waiting for an operator's approval", pending_words(name), 503
    );
    made.action = "hold";
    made.retry_after = ask_again_pending;
    return made;
}

}  // namespace tapline::fleet::problems
