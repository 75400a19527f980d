// What systemd hands a service by LoadCredential= (systemd.exec(5), "Credentials"): files that only
// this process can read. One that is blank counts as not given, so that a unit may name them all.
#pragma once

#include <filesystem>
#include <optional>

#include "central/cli/support/context.hpp"
#include "central/db/pg/url.hpp"
#include "central/ingest/trust/files.hpp"
#include "common/config.hpp"

namespace tapline::cli {

/// The credential of this name. Throws as parse_database_url does.
[[nodiscard]] std::optional<pg::DatabaseUrl> credential_database(
    const Environment& environment, const std::string& name = "database_url"
);

/// server.pem, ca.pem and ca.key as `tls init` makes them; the last may be missing.
[[nodiscard]] std::optional<trust::Paths> credential_tls(const Environment& environment);

/// Whether systemd has started this process as that unit, such as "tapline-backup.service".
[[nodiscard]] bool runs_as_unit(const Environment& environment, const std::string& unit);

/// Where a file of [page] is. A relative name is one of systemd's credentials, if there are any.
[[nodiscard]] std::filesystem::path page_file(const Context& context, const std::string& name);

}  // namespace tapline::cli
