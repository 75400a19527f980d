// The forms that retry, resolve and dismiss pours in quarantine. Blocking.
#pragma once

#include "central/web/auth_middleware.hpp"

namespace tapline::page {

/// A form that has passed authentication.
struct Action {
    const RequestContext& context;
    pg::Session& session;
    const Fields& fields;
    std::string outcome = "done";

    /// Like "anna@host" of the commands, so that a change knows both as one person.
    [[nodiscard]] std::string who() const {
        const Account& account = *context.view.account;
        return (account.server_user.empty() ? account.name : account.server_user) + "@page";
    }
};

/// The command is the end of the request's target. Resolving takes two forms: a preview, and its
/// confirmation.
[[nodiscard]] http::Response decide_on_pours(Action& action);

}  // namespace tapline::page
