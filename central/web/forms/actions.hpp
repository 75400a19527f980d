// Answers POST: checks a form, records it, and runs the code of the command that does the same. For
// one thread, so at most one password is hashed at a time.
#pragma once

#include "central/web/forms/auth_middleware.hpp"
#include "central/web/forms/passwords.hpp"

namespace tapline::page {

/// Refusals beyond this many a minute go only to the log. Each account has its own count, and
/// strangers share one.
inline constexpr int max_recorded_refusals = 60;

class Actions {
  public:
    struct Answer {
        http::Response response;
        bool acted = false;  ///< the morning page may have changed
        std::optional<RefusedForm>
            refused{};  ///< if its page can be read, that is the better answer
    };

    [[nodiscard]] Answer answer(RequestContext& context, pg::Session& session);

  private:
    void record_refusal(pg::Session& session, const AuditEntry& entry);
    [[nodiscard]] http::Response log_in(
        const RequestContext& context, pg::Session& session, const Fields& fields, AuditEntry& entry
    );

    PasswordChecker passwords_;
    MonoTime minute_began_;
    std::map<std::string, int> refusals_;
};

}  // namespace tapline::page
