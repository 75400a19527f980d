#include "central/ingest/gateway/handshake_log.hpp"

#include <algorithm>

#include <boost/asio/ssl/error.hpp>
#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

namespace tapline::gateway {

namespace {

constexpr std::chrono::minutes handshake_log_interval{1};
constexpr std::array certificate_alerts{
    SSL_R_SSLV3_ALERT_BAD_CERTIFICATE,
    SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED,
    SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN,
    SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE,
    SSL_R_TLSV1_ALERT_UNKNOWN_CA};

}  // namespace

HandshakeFault handshake_fault_of(const boost::system::error_code& failure) {
    const bool rejected =
        failure.category() == boost::asio::error::get_ssl_category() &&
        std::ranges::contains(
            certificate_alerts, ERR_GET_REASON(static_cast<unsigned>(failure.value()))
        );
    return rejected ? HandshakeFault::rejected : HandshakeFault::broken;
}

std::optional<std::string> HandshakeLog::record(
    HandshakeFault fault, const std::string& address, const std::string& detail, Time now
) {
    const auto index = static_cast<std::size_t>(fault);
    Window& window = windows_.at(index);
    if (fault == HandshakeFault::silent || now < window.end) {
        ++window.suppressed;
        return std::nullopt;
    }
    std::string line = fmt::format(
        "TLS handshake with {} failed ({}): {}", address, handshake_fault_names.at(index), detail
    );
    if (window.suppressed > 0) {
        line += fmt::format("; {} more since the last such line", window.suppressed);
    }
    if (fault == HandshakeFault::rejected) {
        line +=
            "; the client doesn't accept this server's certificate: check its names, dates and "
            "root with `tapline-central tls show`";
    }
    window = {now + handshake_log_interval, 0};
    return line;
}

}  // namespace tapline::gateway
