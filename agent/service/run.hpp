// The running agent: wires journals, syncers, transports and the outside world together.
#pragma once

#include "agent/service/settings_loader.hpp"

namespace tapline::service {

/// Serves until SIGTERM or SIGINT; then what is on the wire is finished, the journals are
/// checkpointed and closed, for 5 s at most in all (docs/reference/service.md). SIGHUP takes the
/// settings that `loader` finds then, or keeps the old ones. 0, or throws Error for what keeps it
/// from starting.
int run(const SettingsLoader& loader, const Environment& environment);

/// Throws what is wrong with the settings or the identity. Opens no journal and no connection.
void check(const Flags& flags, const Environment& environment);

}  // namespace tapline::service
