#include "agent/sync/link/transport_errors.hpp"

#include <algorithm>
#include <array>
#include <string_view>

#include <boost/asio/ssl/error.hpp>
#include <fmt/format.h>
#include <openssl/ssl.h>

#include "common/log.hpp"
#include "common/wire/wire.hpp"

namespace tapline::sync {

namespace {

/// `tls init` and `tls rotate` start the name of every root with this.
constexpr std::string_view own_issuer_prefix = "tapline ";

std::string server_text(const CentralAddress& address) {
    return "the server at " + host_and_port(address.host, address.port);
}

std::string proxy_text(const Proxy& proxy) {
    return "the proxy " + printable(host_and_port(proxy.host, proxy.port));
}

/// The issuer of the server's certificate, unless that is the authority of some tapline fleet.
std::optional<std::string> foreign_issuer(const SSL* tls) {
    const STACK_OF(X509)* chain = SSL_get_peer_cert_chain(tls);
    if (chain == nullptr || sk_X509_num(chain) == 0) {
        return std::nullopt;
    }
    std::array<char, 128> name{};
    X509_NAME_get_text_by_NID(
        X509_get_issuer_name(sk_X509_value(chain, 0)), NID_commonName, name.data(), name.size()
    );
    const std::string issuer = name.data();
    return issuer.starts_with(own_issuer_prefix) ? std::nullopt : std::optional(issuer);
}

Error tls_intercepted(const std::string& what) {
    return Error(
        ErrorKind::unreachable,
        "tls_intercepted",
        what,
        "TLS must reach central unopened: check the address, exempt it from TLS inspection and "
        "login pages, and set a reverse proxy to TCP passthrough; don't enrol again"
    );
}

const char* certificate_hint(const std::string& code) {
    if (code == "wrong_host") {
        return "use a host name from central's certificate; `tapline-central tls show` lists them";
    }
    if (code == "server_certificate_dates") {
        return "compare the date of this device with central's; if both are right, run "
               "`tapline-central tls renew`";
    }
    return "another server answers at that address, or central's certificate authority has "
           "changed: ask the operator before enrolling again";
}

}  // namespace

bool is_handshake_failure(const Error& failure) {
    constexpr std::array<std::string_view, 7> codes{
        "proxy_auth",
        "proxy_refused",
        "server_certificate_dates",
        "tls_handshake",
        "tls_intercepted",
        "wrong_authority",
        "wrong_host"};
    return std::ranges::contains(codes, failure.code());
}

Error central_unreachable(const CentralAddress& address, const std::string& what) {
    return Error(
        ErrorKind::unreachable,
        "central_unreachable",
        fmt::format("{} {}", host_and_port(address.host, address.port), what),
        "check the network and the address, and that `tapline-central serve` is running; pours are "
        "kept meanwhile"
    );
}

Error proxy_unreachable(const Proxy& proxy, const std::string& what) {
    return Error(
        ErrorKind::unreachable,
        "proxy_unreachable",
        fmt::format("{} {}", proxy_text(proxy), what),
        "check the network, and the proxy's address in agent.toml or https_proxy; proxy = \"\" in "
        "agent.toml connects directly"
    );
}

Error tunnel_error(const Proxy& proxy, const CentralAddress& address, unsigned status) {
    const std::string answered = fmt::format("{} answered {}", proxy_text(proxy), status);
    // tinyproxy answers a wrong password with 401.
    if (status == 407 || status == 401) {
        return Error(
            ErrorKind::unreachable,
            "proxy_auth",
            answered +
                (proxy.authorization.empty() ? ": it requires a login" : ": it rejects the login"),
            "put the proxy's user and password into `proxy` in agent.toml, as "
            "docs/reference/network.md "
            "shows; the proxy must accept Basic authentication"
        );
    }
    if (status >= 500 || status == 408 || status == 429) {
        return central_unreachable(address, "can't be reached: " + answered);
    }
    const std::string target = host_and_port(address.host, address.port);
    return Error(
        ErrorKind::unreachable,
        "proxy_refused",
        fmt::format("{}: it refuses a tunnel to {}", answered, target),
        "ask the network's administrator to allow CONNECT to central's host and port; many proxies "
        "allow only port 443"
    );
}

Error handshake_error(
    const CentralAddress& address,
    const ServerCheck& check,
    const SSL* tls,
    const boost::system::error_code& failure
) {
    if (const auto issuer = foreign_issuer(tls); issuer && check.code == "wrong_authority") {
        return tls_intercepted(fmt::format(
            "{} shows a certificate from \"{}\": a proxy or another server ends TLS in central's "
            "place",
            server_text(address),
            printable(*issuer)
        ));
    }
    if (!check.code.empty()) {
        return Error(
            ErrorKind::unreachable,
            check.code,
            fmt::format("{} isn't trusted: {}", server_text(address), check.why),
            certificate_hint(check.code)
        );
    }
    const std::string what = "failed the TLS handshake: " + failure.message();
    if (failure.category() != boost::asio::error::get_ssl_category()) {
        return central_unreachable(address, what);
    }
    return Error(
        ErrorKind::unreachable,
        "tls_handshake",
        fmt::format("{} {}", server_text(address), what),
        "check the port, that central runs with --tls, and that no login page or firewall answers "
        "in its place"
    );
}

std::optional<Error> termination_error(
    const CentralAddress& address, const http::Response& response
) {
    if (response.status != 403) {
        return std::nullopt;
    }
    const std::string code = wire::decode_problem(response.status, response.body).code;
    if (code != "no_certificate" && code != "tls_required") {
        return std::nullopt;
    }
    return tls_intercepted(
        server_text(address) +
        " is a proxy that ends TLS: this device's certificate doesn't reach central"
    );
}

}  // namespace tapline::sync
