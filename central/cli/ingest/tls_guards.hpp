// Refuses the `tls` commands that would leave devices behind: Error{refused, "devices_behind"},
// which names them, or Error{refused, "devices_unknown"} if no database can tell.
#pragma once

#include <string>

#include "central/cli/support/context.hpp"
#include "central/ingest/trust/files.hpp"

namespace tapline::cli {

/// Before `rotate --finish`. If no database can tell and the old CA will cross-sign the new one,
/// this returns a warning instead of refusing. Otherwise it returns "".
[[nodiscard]] std::string require_new_root(const Context& context, const std::string& directory);

/// Before `rotate --remove-old`. Also Error{refused, "tokens_behind"} for image tokens.
void require_new_certificates(const Context& context, const std::string& directory);

/// Before `renew --remove-name`.
void require_unused_names(
    const Context& context, const std::string& directory, const trust::NameChanges& changes
);

/// Before `init`. If the directory has ca.key but no ca.pem, writes the root that the database's
/// devices trust, and returns what to tell the operator. Otherwise it returns "".
[[nodiscard]] std::string restore_lost_root(const Context& context, const std::string& directory);

}  // namespace tapline::cli
