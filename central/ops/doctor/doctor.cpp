#include "central/ops/doctor/doctor.hpp"

#include "central/ops/doctor/checks.hpp"

namespace tapline::central_doctor {

void examine(const Scope& scope, Report& report) {
    const auto facts = check_database(scope, report);
    check_records(scope, facts, report);
    check_machine(scope, facts, report);
}

}  // namespace tapline::central_doctor
