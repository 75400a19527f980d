// Decides from a tap's last authorisations whether it can serve a guest. No I/O.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "common/net/http.hpp"

namespace tapline::endpoint {

enum class FailureCause {
    token,         ///< the backend doesn't accept the tap
    journal,       ///< the endpoint can't read a journal
    unreachable,   ///< the connection failed
    slow,          ///< no answer came while the tap waited
    server_error,  ///< a status from 500, or a connection that it closes without an answer
    other,
};

struct AuthorisationFailure {
    FailureCause cause = FailureCause::other;
    int status = 0;  ///< 0 without an answer

    bool operator==(const AuthorisationFailure&) const = default;
};

/// As in "token 401", which is how the endpoint stores and reports it.
[[nodiscard]] std::string to_string(const AuthorisationFailure& failure);
[[nodiscard]] std::optional<AuthorisationFailure> parse_failure(std::string_view text);

struct AuthorisationOutcome {
    bool is_granted = false;
    /// Absent also if the guest was refused for a reason of their own or of staff.
    std::optional<AuthorisationFailure> failure{};
};

/// The tap gives up after this time.
inline constexpr std::chrono::seconds tap_patience{5};

[[nodiscard]] AuthorisationOutcome classify_authorisation(
    const std::optional<http::Response>& answer, std::chrono::nanoseconds took
);

class AuthorisationHealth {
  public:
    /// The tap tries each card twice, and one card's failure may be that guest's alone.
    static constexpr int failures_in_a_run = 3;

    void record(const AuthorisationOutcome& outcome);

    /// These take the results of probes.
    void record_backend(bool works);
    void record_readable_journal();

    /// Continues the run that an earlier process has stored, unless there is newer knowledge.
    void resume(const AuthorisationFailure& stored);

    /// The last failure of a run; nullopt if the tap serves guests, as far as is known.
    [[nodiscard]] std::optional<AuthorisationFailure> failure() const;

    /// The same, unless the whole backend is down, which is a problem of its own.
    [[nodiscard]] std::optional<AuthorisationFailure> own_failure() const {
        return is_outage_ ? std::nullopt : failure();
    }

  private:
    void end_run();

    AuthorisationFailure last_;
    int failures_ = 0;
    bool is_outage_ = false;
    bool is_confirmed_ =
        false;  ///< cards failed while the backend was up, so no probe ends the run
    bool has_outcome_ = false;
};

}  // namespace tapline::endpoint
