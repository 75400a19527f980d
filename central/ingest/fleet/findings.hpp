// Stores the latest findings of a controller's doctor, for central's list of problems.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"
#include "common/wire/wire_findings.hpp"

namespace tapline::fleet {

/// Replaces the earlier ones. Returns false if the controller is unknown.
[[nodiscard]] bool store_findings(
    pg::Session& session, const std::string& controller, const wire::Findings& findings
);

}  // namespace tapline::fleet
