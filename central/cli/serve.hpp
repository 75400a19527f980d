// The part of `serve` that the doctor shares.
#pragma once

#include <string>

#include "central/cli/support/context.hpp"

namespace tapline::cli {

struct ServeFlags {
    std::string listen;
    std::string metrics;
    std::string page;
    std::string embedded;
    TlsSettings tls;
    bool check = false;
    bool may_get_tls = false;  ///< by flags that this check can't see
};

/// Throws the error with which `serve` would refuse the settings.
void check_serve_settings(const Context& context, ServeFlags flags);

}  // namespace tapline::cli
