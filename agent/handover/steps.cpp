#include "agent/handover/steps.hpp"

#include "common/error.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::handover {

std::string run_steps(const std::vector<Step>& steps, const doctor::Tell& report) {
    for (const auto& step : steps) {
        try {
            report({step.id, doctor::Verdict::ok, step.run(), "", ""});
        } catch (const Error& error) {
            report({step.id, doctor::Verdict::fail, error.what(), error.hint(), ""});
            return error.code();
        }
        test_stop_at("handover.step");
    }
    return {};
}

std::string outcome_code(const std::string& failure, const char* otherwise) {
    const bool documented =
        failure == "tap_busy" || failure == "restart_needed" || failure == "pours_waiting";
    return documented ? failure : otherwise;
}

}  // namespace tapline::handover
