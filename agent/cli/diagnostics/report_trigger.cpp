#include "agent/cli/diagnostics/report_trigger.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/doctor/authorisation_check.hpp"
#include "common/json_mapping.hpp"
#include "common/json_text.hpp"

namespace tapline::cli {

namespace {

constexpr std::chrono::minutes routine_report_period{10};
/// During a long outage of central, the routine reports are enough.
constexpr int max_news_tries = 5;

}  // namespace

ReportTrigger::ReportTrigger(const std::string& saved) {
    try {
        const auto state = try_parse_json(saved);
        state.at("suspected").get_to(suspected_);
        state.at("reported_at_s").get_to(reported_at_s_);
        state.at("tries_left").get_to(tries_left_);
        state.at("reported").get_to(reported_);
    } catch (const nlohmann::json::exception&) {
        reported_.reset();
    }
}

std::string ReportTrigger::save() const {
    const nlohmann::json state{
        {"suspected", suspected_},
        {"reported", reported_},
        {"reported_at_s", reported_at_s_},
        {"tries_left", tries_left_}};
    return json_text(state);
}

ReportTrigger::Decision ReportTrigger::decide(
    const doctor::Report& serving, std::chrono::seconds uptime
) {
    Faults faults;
    for (const auto& check : serving) {
        if (check.verdict >= doctor::Verdict::unknown) {
            const auto fault =
                fmt::format("{} {} {}", check.id, checks::name_of(check.verdict), check.subject);
            faults.insert(fault);
            // A run of failures has confirmed itself.
            if (check.id == doctor::authorisation_id && check.verdict == doctor::Verdict::fail) {
                suspected_.insert(fault);
            }
        }
    }
    if (!std::ranges::includes(suspected_, faults)) {
        // They add up, so that alternating faults can't put the report off for ever.
        suspected_.merge(faults);
        return Decision::skip;
    }
    suspected_ = faults;
    if (reported_ != faults) {
        tries_left_ = max_news_tries;
    }
    const bool news = tries_left_ > 0;
    if (!news && uptime - std::chrono::seconds(reported_at_s_) < routine_report_period) {
        return Decision::skip;
    }
    reported_ = faults;
    reported_at_s_ = uptime.count();
    tries_left_ = std::max(tries_left_ - 1, 0);
    return news ? Decision::news : Decision::routine;
}

}  // namespace tapline::cli
