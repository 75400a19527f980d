// Runs those checks of a rebuild that concern only a backup's contents. They need its secrets, so
// they run before the backup is sealed.
#pragma once

#include <string>
#include <vector>

#include "central/ops/backup/bundle.hpp"

namespace tapline::rebuild {

/// Returns a line for each reason why `rebuild` would refuse this bundle on an empty machine.
/// `has_devices`: some device has a certificate. It writes nothing.
[[nodiscard]] std::vector<std::string> check_bundle(
    const backup::Store& store, backup::Bundle bundle, bool has_devices
);

}  // namespace tapline::rebuild
