// The results of central's doctor. Severities and remedies come from the catalogue of problems.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "central/ops/health/problems.hpp"
#include "common/check.hpp"
#include "common/error.hpp"

namespace tapline::central_doctor {

using Check = checks::Check;
using Verdict = checks::Verdict;

class Report {
  public:
    /// Warnings with these codes are shown as skipped. A failure is never ignored.
    explicit Report(std::vector<std::string> ignored = {}) : ignored_(std::move(ignored)) {}

    void ignore(const std::vector<std::string>& codes) { ignored_ = codes; }

    void add(Check check);
    /// Runs a check. Its failure is a warning, unless this user or role merely may not look.
    void attempt(const std::string& id, const std::function<void()>& check);
    /// Adds a line for each problem, or `if_none` as a passed check.
    void add_problems(
        const std::string& id,
        const std::vector<health::Problem>& problems,
        const std::string& if_none
    );
    /// For a problem of the catalogue that only the doctor can find.
    void add_finding(
        const std::string& id,
        const std::string& code,
        const std::string& measured,
        const std::string& subject = {}
    );
    /// The error's hint is the remedy.
    void add_error(const std::string& id, const Error& error);

    [[nodiscard]] const std::vector<Check>& checks() const noexcept { return checks_; }

  private:
    void accept(Check& check, const std::string& name) const;

    std::vector<std::string> ignored_;
    std::vector<Check> checks_;
};

}  // namespace tapline::central_doctor
