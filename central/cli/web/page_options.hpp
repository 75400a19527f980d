// From flags, central.toml and systemd's credentials to what the page needs.
#pragma once

#include "central/cli/support/context.hpp"
#include "central/web/service.hpp"

namespace tapline::cli {

/// nullopt: there is no page. Its database_url is empty if it has no role of its own.
/// Error{usage, "config" | "listen_address" | "tls_files"}; Error{refused, "page_beyond_loopback"}.
/// With only_check, it skips the files that only the service can read.
[[nodiscard]] std::optional<page::Options> page_options(
    const Context& context, const std::string& flag, bool only_check
);

/// Whether this process can't read that file although the service may: it is a credential, or
/// belongs to another user.
[[nodiscard]] bool is_only_for_service(const Context& context, const std::string& name);

}  // namespace tapline::cli
