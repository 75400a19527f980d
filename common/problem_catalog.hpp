// The problems that tapline reports to people, each with a stable code, a severity and a remedy.
// The agent's `status`, `doctor` and `report` and central's `fleet`, page and alerts all use it.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace tapline {

enum class ProblemSeverity {
    notice,    ///< Worth knowing for somebody who examines the device.
    warning,   ///< Somebody should act, but pours are still recorded and charged.
    critical,  ///< The tap can't pour, or pours aren't charged.
};

struct ProblemType {
    std::string_view code;
    ProblemSeverity severity;  ///< at its worst; an early stage is only a warning
    /// Whole sentences. It is empty if the remedy depends on the cause, which then supplies it.
    std::string_view advice{};
    /// Follows the advice. "{}" stands for the subject, such as a device's name or a path.
    std::string_view command{};
};

[[nodiscard]] std::span<const ProblemType> problem_types() noexcept;

/// Returns nullptr for an unknown code, which a newer program may have sent.
[[nodiscard]] const ProblemType* find_problem_type(std::string_view code) noexcept;

/// An unknown code is a warning.
[[nodiscard]] ProblemSeverity problem_severity(std::string_view code) noexcept;

/// Returns the command with the subject quoted for a shell, or "" if there is no command.
[[nodiscard]] std::string problem_command(std::string_view code, const std::string& subject = {});

/// Returns the advice followed by the command, or "" if there is neither.
[[nodiscard]] std::string problem_remedy(std::string_view code, const std::string& subject = {});

[[nodiscard]] std::string_view severity_name(ProblemSeverity severity) noexcept;
[[nodiscard]] std::optional<ProblemSeverity> parse_severity(std::string_view name) noexcept;

}  // namespace tapline
