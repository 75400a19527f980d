#include "central/ops/doctor/report.hpp"

#include <algorithm>
#include <filesystem>

#include "common/one_line.hpp"

namespace tapline::central_doctor {

namespace {

constexpr std::size_t max_check_text_bytes = 2'000;

Verdict verdict_of(ProblemSeverity severity) {
    return severity == ProblemSeverity::critical ? Verdict::fail : Verdict::warn;
}

}  // namespace

void Report::accept(Check& check, const std::string& name) const {
    if (check.verdict == Verdict::warn && std::ranges::contains(ignored_, name)) {
        check.verdict = Verdict::skip;
        check.measured += " (in alerts.ignore)";
        check.what_to_do.clear();
    }
}

void Report::add(Check check) {
    check.measured = printable_message(check.measured, max_check_text_bytes);
    check.what_to_do = printable_message(check.what_to_do, max_check_text_bytes);
    accept(check, check.code);
    checks_.push_back(std::move(check));
}

void Report::attempt(const std::string& id, const std::function<void()>& check) {
    const auto fail = [&](bool is_denied, const std::string& why) {
        if (is_denied) {
            add(
                {id,
                 Verdict::unknown,
                 why,
                 "Run the doctor with sudo, and as the database's owner."}
            );
        } else {
            add_finding(id, "check_error", "The check " + id + " could not run: " + why);
        }
    };
    try {
        check();
    } catch (const Error& error) {
        fail(error.code() == "insufficient_privilege", error.what());
    } catch (const std::filesystem::filesystem_error& error) {
        fail(error.code() == std::errc::permission_denied, error.what());
    }
}

void Report::add_problems(
    const std::string& id, const std::vector<health::Problem>& problems, const std::string& if_none
) {
    if (problems.empty()) {
        add({id, Verdict::ok, if_none});
    }
    for (const health::Problem& problem : problems) {
        Check check{id, verdict_of(health::severity_of(problem)), health::summary_of(problem)};
        check.what_to_do = health::remedy_of(problem);
        check.subject = problem.key;
        check.code = health::code_of(problem);
        accept(check, problem.kind);
        add(std::move(check));
    }
}

void Report::add_finding(
    const std::string& id,
    const std::string& code,
    const std::string& measured,
    const std::string& subject
) {
    TAPLINE_CHECK(find_problem_type(code) != nullptr);
    add(
        {id,
         verdict_of(problem_severity(code)),
         measured,
         problem_remedy(code, subject),
         subject,
         code}
    );
}

void Report::add_error(const std::string& id, const Error& error) {
    add({id, Verdict::fail, error.what(), error.hint(), "", error.code()});
}

}  // namespace tapline::central_doctor
