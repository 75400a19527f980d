// Checks passwords at a limited rate, and lets people change their own. Blocking; for one thread.
#pragma once

#include "central/ingest/gateway/attempts.hpp"
#include "central/web/forms/form_action.hpp"

namespace tapline::page {

/// A minute, of everybody together: each costs a hash, on a core that settling may need.
inline constexpr int max_wrong_passwords = 60;

class PasswordChecker {
  public:
    /// `hash` is empty if the name has no account. Refuses "too_many_attempts".
    [[nodiscard]] bool matches(
        const RequestContext& context,
        const std::string& name,
        const std::string& hash,
        const std::string& password
    );

  private:
    gateway::Attempts attempts_;
    MonoTime minute_began_;
    int wrong_passwords_ = 0;
};

/// `problem` says why the form is shown again. Refuses "only_shows" and "no_password".
[[nodiscard]] Page password_page(const View& view, const Html& problem = {});

/// Ends all sessions of the account, and gives this browser a new one.
[[nodiscard]] http::Response change_own_password(Action& action);

}  // namespace tapline::page
