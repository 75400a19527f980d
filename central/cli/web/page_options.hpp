// From flags, central.toml and systemd's credentials to what the page needs.
#pragma once

#include "central/cli/support/context.hpp"
#include "central/web/service.hpp"

namespace tapline::cli {

/// nullopt: there is no page. Its database_url is empty if it has no role of its own.
/// Error{usage, "config" | "listen_address" | "tls_files"}; Error{refused, "page_beyond_loopback"}.
[[nodiscard]] std::optional<page::Options> page_options(
    const Context& context, const std::string& flag
);

/// For `serve --check`. It leaves out the page's role and files, because their credentials exist
/// only inside the service.
void check_page(const Context& context, const std::string& flag);

}  // namespace tapline::cli
