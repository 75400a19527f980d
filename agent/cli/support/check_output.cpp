#include "agent/cli/support/check_output.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/support/print_safely.hpp"

namespace tapline::cli {

void print_check(const doctor::Check& check, std::string& subject) {
    if (check.subject != subject) {
        subject = check.subject;
        print_safely("{}\n", subject);
    }
    print_safely("{}", checks::check_text(check));
}

nlohmann::json to_json(const doctor::Report& report) {
    return checks::checks_json(report);
}

}  // namespace tapline::cli
