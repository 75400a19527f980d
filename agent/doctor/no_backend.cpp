#include "agent/doctor/no_backend.hpp"

#include <algorithm>

#include "agent/doctor/local_endpoint.hpp"
#include "agent/doctor/tap_program.hpp"
#include "agent/doctor/unit_state.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/schema/ledger.hpp"

namespace tapline::doctor {

bool has_no_backend(const Look& look, const std::string& journal) {
    const auto calls_backend = [](const TapProgram& program) {
        return program.settings.server || program.settings.interval || program.unit == tap_unit;
    };
    try {
        const auto file = journal::real_journal_path(journal);
        if (look.exists(usual_device_env) || has_endpoint(look, file) ||
            std::ranges::any_of(find_tap_programs(look, file), calls_backend)) {
            return false;
        }
        const journal::AsOwner as_owner(file);
        auto reading = journal::open_for_reading(file);
        const auto steps = journal::read_ledger(reading.database);
        // The tap's program may only be stopped.
        return !steps.empty() && steps.front().found == "empty" &&
               read_unit(look, tap_unit)["LoadState"] != "loaded";
    } catch (const Error&) {
        return false;  // The checks of the journal report it.
    }
}

}  // namespace tapline::doctor
