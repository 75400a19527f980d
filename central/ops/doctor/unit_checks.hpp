// Checks that the server's units start at the next boot.
#pragma once

#include "central/ops/doctor/doctor.hpp"

namespace tapline::central_doctor {

/// Uses the links that `systemctl enable` makes, because the service's sandbox may not ask systemd.
void check_units_enabled(const Scope& scope, Report& report);

}  // namespace tapline::central_doctor
