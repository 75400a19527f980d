// The part of a hello that concerns user revisions: records the report and gives the next order.
#pragma once

#include "central/db/pg/session.hpp"
#include "common/wire/wire.hpp"

namespace tapline::rollout {

/// An idle journal gets no order until its report or the rollouts change.
enum class Activity { idle, may_have_work };

/// Runs in the hello's transaction. `reply` is nullptr if the hello is refused, and the report is
/// then only recorded. A journal that has nothing to do costs one statement.
Activity handle_hello(pg::Session& session, const wire::Hello& hello, wire::HelloReply* reply);

}  // namespace tapline::rollout
