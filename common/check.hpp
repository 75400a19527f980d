// One finding of a doctor, on a Pi or on the server.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

namespace tapline::checks {

enum class Verdict { ok, skip, unknown, warn, fail };

[[nodiscard]] std::string_view name_of(Verdict verdict) noexcept;

struct Check {
    std::string
        id;  ///< stable; docs/reference/doctor.md and docs/reference/central-doctor.md list them
    Verdict verdict = Verdict::ok;
    std::string measured;      ///< text with its unit
    std::string what_to_do{};  ///< empty when ok or skip
    std::string subject{};     ///< such as a journal; empty for the machine
    std::string code{};        ///< tells apart the ways in which one check fails; may be empty
};

/// 5 for a failure, 1 for a warning, otherwise 0.
[[nodiscard]] int exit_code_of(std::span<const Check> checks) noexcept;

/// Its line and its remedy, without the subject.
[[nodiscard]] std::string check_text(const Check& check);

/// A closing line that names the checks without a result, which the exit code doesn't show. Empty
/// if there are none.
[[nodiscard]] std::string unchecked_text(std::span<const Check> checks);

/// The verdict, and then the checks, the worst first. Safe for a terminal.
[[nodiscard]] std::string report_text(std::vector<Check> checks, bool shows_passed);

[[nodiscard]] nlohmann::ordered_json checks_json(std::span<const Check> checks);

}  // namespace tapline::checks
