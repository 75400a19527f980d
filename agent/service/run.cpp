#include "agent/service/run.hpp"

#include <malloc.h>

#include "agent/service/service.hpp"
#include "common/log.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::service {

int run(const SettingsLoader& loader, const Environment& environment) {
    forbid_core_dumps();
    // Two threads need no arenas of their own; on a Pi each costs memory for nothing.
    ::mallopt(M_ARENA_MAX, 1);
    const LoadedSettings first = loader.load_or_fall_back();
    start_logging("tapline-agent", first.settings.log_level);
    Service service(loader, first, environment);
    return service.run();
}

void check(const Flags& flags, const Environment& environment) {
    SystemClock clock;
    const Access access = find_access(SettingsLoader(flags, environment, true).load(), clock);
    if (access.fault) {
        throw Error(*access.fault);
    }
}

}  // namespace tapline::service
