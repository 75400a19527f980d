// The results of central's doctor. Severities and remedies come from the catalogue of problems.
#pragma once

#include <string>
#include <vector>

#include "central/ops/health/problems.hpp"
#include "common/error.hpp"

namespace tapline::central_doctor {

enum class Verdict { ok, skip, unknown, warn, fail };

[[nodiscard]] std::string_view name_of(Verdict verdict);

struct Check {
    std::string id;  ///< stable; docs/central-doctor.md lists them
    Verdict verdict = Verdict::ok;
    std::string measured;
    std::string what_to_do{};
    std::string subject{};
    std::string code{};  ///< of the problem, as `fleet --json` has it
};

class Report {
  public:
    /// Warnings with these codes are shown as skipped. A failure is never ignored.
    explicit Report(std::vector<std::string> ignored = {}) : ignored_(std::move(ignored)) {}

    void add(Check check);
    /// Adds a line for each problem, or `if_none` as a passed check.
    void add_problems(
        const std::string& id,
        const std::vector<health::Problem>& problems,
        const std::string& if_none
    );
    /// For a problem of the catalogue that only the doctor can find.
    void add_finding(const std::string& id, const std::string& code, const std::string& measured);
    /// The error's hint is the remedy.
    void add_error(const std::string& id, const Error& error);

    [[nodiscard]] const std::vector<Check>& checks() const noexcept { return checks_; }

    /// As the agent's doctor: 1 for a warning, 5 for a failure, otherwise 0.
    [[nodiscard]] int exit_code() const noexcept;

  private:
    std::vector<std::string> ignored_;
    std::vector<Check> checks_;
};

}  // namespace tapline::central_doctor
