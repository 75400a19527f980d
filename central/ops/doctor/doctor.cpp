#include "central/ops/doctor/doctor.hpp"

#include "central/ops/doctor/checks.hpp"

namespace tapline::central_doctor {

void examine(const Scope& scope, Report& report) {
    check_machine(scope, check_database(scope, report), report);
}

}  // namespace tapline::central_doctor
