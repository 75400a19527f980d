// One finding of the doctor.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/problem_catalog.hpp"

namespace tapline::doctor {

enum class Verdict { ok, skip, unknown, warn, fail };

[[nodiscard]] std::string_view name_of(Verdict verdict) noexcept;

/// Tells apart those failures of one check that a caller treats differently.
enum class Cause {
    unspecified,
    foreign_taps,     ///< Central has other taps registered for this device.
    uncharged_pours,  ///< The doctor only warns, but pours are already going uncharged.
};

struct Check {
    std::string id;  ///< stable, snake_case; docs/doctor.md lists them
    Verdict verdict = Verdict::ok;
    std::string measured;    ///< text with its unit
    std::string what_to_do;  ///< empty when ok or skip
    std::string subject;     ///< the journal it is about; empty: the machine
    Cause cause = Cause::unspecified;
};

/// Takes the severity from the catalogue. A check that only warns is normally not critical yet.
[[nodiscard]] ProblemSeverity severity_of(const Check& check) noexcept;

using Report = std::vector<Check>;

/// How a check says what it found. The subject is filled in by the group.
using Tell = std::function<void(Check)>;

}  // namespace tapline::doctor
