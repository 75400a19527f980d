// A submitted form, and the fields that several forms share. Blocking.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "central/web/forms/auth_middleware.hpp"
#include "common/quantity.hpp"

namespace tapline::page {

class PasswordChecker;

/// A form that has passed authentication.
struct Action {
    const RequestContext& context;
    pg::Session& session;
    const Fields& fields;
    PasswordChecker& passwords;
    std::string outcome = "done";

    /// Like "anna@host" of the commands, so that a change knows both as one person.
    [[nodiscard]] std::string who() const {
        const Account& account = *context.view.account;
        return (account.server_user.empty() ? account.name : account.server_user) + "@page";
    }
};

/// Refuses "bad_reason" if the field `reason` is blank or too long.
[[nodiscard]] std::string required_reason(const Action& action);

/// Returns nullopt if the field is blank. Throws as parse_cents.
[[nodiscard]] std::optional<std::int64_t> cents_field(const Action& action, const char* name);
[[nodiscard]] std::optional<std::int64_t> volume_field_ml(const Action& action);

/// Returns a form that sends the same decision again, with these fields in addition. It doesn't
/// repeat `guest` and `after`, which change from step to step.
[[nodiscard]] Html repeated_form(const Action& action, Html fields, const Html& button);

/// Returns the key for the name or key in the field `guest`, or "" if that is blank. If several
/// guests match, it returns the page on which the person chooses one. Refuses "unknown_guest".
[[nodiscard]] std::expected<std::string, Page> choose_guest(const Action& action);

}  // namespace tapline::page
