// Answers POST: checks a form, records it, and runs the code of the command that does the same. For
// one thread, so at most one password is hashed at a time.
#pragma once

#include "central/ingest/gateway/attempts.hpp"
#include "central/web/auth_middleware.hpp"

namespace tapline::page {

/// Refusals beyond this many a minute go only to the log. Each account has its own count, and
/// strangers share one.
inline constexpr int max_recorded_refusals = 60;
/// A minute, of everybody together: each costs a hash, on a core that settling may need.
inline constexpr int max_wrong_passwords = 60;

class Actions {
  public:
    struct Answer {
        http::Response response;
        bool acted = false;  ///< the morning page may have changed
    };

    [[nodiscard]] Answer answer(RequestContext& context, pg::Session& session);

    void record_refusal(pg::Session& session, const AuditEntry& entry);

  private:
    [[nodiscard]] http::Response log_in(
        const RequestContext& context, pg::Session& session, const Fields& fields, AuditEntry& entry
    );

    void forget_past_minute();

    gateway::Attempts attempts_;
    MonoTime minute_began_;
    std::map<std::string, int> refusals_;
    int wrong_passwords_ = 0;
};

/// Who asked for what, without an outcome.
[[nodiscard]] AuditEntry audit_entry_of(const RequestContext& context);

}  // namespace tapline::page
