// Finds the primary among a URL's hosts. libpq would always begin with the first one, however long
// that has been dead, and would stop at a standby that refuses the login. Private to central/db/pg.
#pragma once

#include <memory>

#include "central/db/pg/connect_options.hpp"
#include "central/db/pg/libpq.hpp"

namespace tapline::pg {

/// The URL's keywords with our defaults. Throws Error{usage, "database_url"}.
[[nodiscard]] libpq::Settings settings_of(const ConnectOptions& options);

[[nodiscard]] bool has_several_hosts(const libpq::Settings& settings);

/// Tries first the host that this process last found writable, and last those that timed out.
/// Throws Error{unreachable, "connect_failed"} with every host's reason.
[[nodiscard]] std::unique_ptr<libpq::Handle> open_handle(
    const libpq::Settings& settings, bool quiet = false
);

}  // namespace tapline::pg
