// Answers the requests for takings, as a page or as CSV. Blocking.
#pragma once

#include "central/web/forms/auth_middleware.hpp"

namespace tapline::page {

/// A long period takes seconds to read, so these requests have a thread of their own.
[[nodiscard]] bool asks_for_takings(std::string_view target);

/// The person must have been admitted.
[[nodiscard]] http::Response answer_takings(RequestContext& context, pg::Session& session);

}  // namespace tapline::page
