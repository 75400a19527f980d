#include "agent/doctor/authorisation_check.hpp"

#include <pwd.h>
#include <sys/stat.h>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "agent/doctor/tap_program.hpp"
#include "common/log.hpp"
#include "common/system/shell.hpp"

namespace tapline::doctor {

namespace {

struct Explanation {
    std::string cause;
    std::string remedy;
};

std::string account_name(uid_t uid) {
    const passwd* entry = ::getpwuid(uid);  // NOLINT(concurrency-mt-unsafe): a check has one thread
    return entry == nullptr ? std::to_string(uid) : entry->pw_name;
}

Explanation explain_unreadable_journal(const EndpointState& endpoint) {
    for (const std::filesystem::path journal : endpoint.journals) {
        struct stat file {};

        if (::stat(journal.c_str(), &file) == 0 && file.st_uid != endpoint.uid) {
            const std::string user = account_name(endpoint.uid);
            return {
                fmt::format(
                    "the endpoint runs as {}, but {} belongs to {}",
                    user,
                    printable(journal.string()),
                    account_name(file.st_uid)
                ),
                fmt::format(
                    "Give the journal back to the tap's user. On the device, run: sudo chown {}: "
                    "{} {}*",
                    in_shell_quotes(user),
                    in_shell_quotes(journal.parent_path()),
                    in_shell_quotes(journal)
                )};
        }
    }
    return {
        "the endpoint can't read the journal",
        "Run `sudo tapline-agent doctor` on the device. The endpoint's log has the error: "
        "journalctl -u tapline-endpoint -e"};
}

Explanation explain(const endpoint::AuthorisationFailure& failure, const EndpointState& endpoint) {
    const std::string backend = "the backend " + shown_url(endpoint.backend);
    const std::string answer =
        failure.status == 0 ? backend + " gives cards no answer"
                            : fmt::format("{} answers cards with {}", backend, failure.status);
    switch (failure.cause) {
        case endpoint::FailureCause::token:
            return {
                answer + " (it probably doesn't accept the tap's token)",
                fmt::format(
                    "Set INTERNAL_TOKEN in {} to the backend's INTERNAL_API_KEY, and restart the "
                    "tap's program. Then try a card.",
                    usual_device_env
                )};
        case endpoint::FailureCause::journal:
            return explain_unreadable_journal(endpoint);
        case endpoint::FailureCause::unreachable:
            return {backend + " can't be reached", problem_remedy("backend")};
        case endpoint::FailureCause::slow:
            return {
                backend + " doesn't answer cards in time",
                "It may wait for a lock in its database, which `tapline-central status` names. "
                "Otherwise read its log. Then try a card."};
        case endpoint::FailureCause::server_error:
            return {
                answer + " (an error of its own or of its database)",
                "Read the backend's log, and run `tapline-central status`. Then try a card."};
        case endpoint::FailureCause::other:
            break;
    }
    return {
        fmt::format("cards get the answer {} (neither a grant nor a refusal)", failure.status),
        fmt::format(
            "Check that {} is the right address, and that the tap's program and its TAP_ID fit "
            "that "
            "backend. Then try a card.",
            shown_url(endpoint.backend)
        )};
}

}  // namespace

Check check_authorisations(const EndpointState& endpoint) {
    if (!endpoint.failure) {
        return {authorisation_id, Verdict::ok, "no run of authorisations has failed"};
    }
    const auto [cause, remedy] = explain(*endpoint.failure, endpoint);
    return {authorisation_id, Verdict::fail, cause + ", so no guest can pour", remedy};
}

}  // namespace tapline::doctor
