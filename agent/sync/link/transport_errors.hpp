// The errors of HttpsTransport, each with its code and remedy (docs/reference/network.md). All are
// of the kind `unreachable`.
#pragma once

#include <optional>
#include <string>

#include <boost/system/error_code.hpp>
#include <openssl/types.h>

#include "agent/sync/link/https_transport.hpp"

namespace tapline::sync {

/// `what` continues a sentence that starts with the address.
[[nodiscard]] Error central_unreachable(const CentralAddress& address, const std::string& what);
[[nodiscard]] Error proxy_unreachable(const Proxy& proxy, const std::string& what);

/// For a proxy that answered CONNECT with a status other than 2xx.
[[nodiscard]] Error tunnel_error(
    const Proxy& proxy, const CentralAddress& address, unsigned status
);

[[nodiscard]] Error handshake_error(
    const CentralAddress& address,
    const ServerCheck& check,
    const SSL* tls,
    const boost::system::error_code& failure
);

/// For a device that has a certificate. If central saw none, a proxy has terminated TLS.
[[nodiscard]] std::optional<Error> termination_error(
    const CentralAddress& address, const http::Response& response
);

}  // namespace tapline::sync
