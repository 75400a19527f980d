#include "agent/doctor/local_endpoint.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <nlohmann/json.hpp>

#include "agent/doctor/tap_program.hpp"
#include "agent/sync/link/https_transport.hpp"
#include "common/config.hpp"
#include "common/json_text.hpp"

namespace tapline::doctor {

namespace {

constexpr std::chrono::seconds backend_probe_timeout{5};

std::optional<http::Response> get_from_loopback(
    const std::string& url, const char* target, std::chrono::milliseconds timeout
) {
    const auto address = server_address(url);
    if (!address || !url.starts_with("http://") || !sync::is_loopback(address->host)) {
        return std::nullopt;
    }
    boost::asio::io_context io(1);
    sync::HttpsTransport transport(sync::CentralAddress{false, address->host, address->port});
    std::optional<http::Response> result;
    boost::asio::co_spawn(
        io,
        transport.send(http::Request("GET", target), timeout),
        [&result](const std::exception_ptr& failure, http::Response response) {
            if (!failure) {
                result = std::move(response);
            }
        }
    );
    io.run();
    return result;
}

}  // namespace

std::optional<EndpointConfig> read_endpoint_config(const Look& look) {
    if (!look.exists(endpoint_config_file)) {
        return std::nullopt;
    }
    std::vector<Error> ignored;
    auto file = ConfigFile::read_around(look.at(endpoint_config_file), false, ignored);
    EndpointConfig config;
    config.backend = file.text("backend").value_or("");
    config.journals = file.texts("journals");
    config.listen = file.text("listen").value_or(config.listen);
    config.refresh_screens = file.boolean("refresh_screens").value_or(false);
    config.backend_fallback = file.boolean("backend_fallback").value_or(true);
    return config;
}

std::optional<EndpointState> query_endpoint(
    const std::string& url, std::chrono::milliseconds timeout
) {
    const auto response = get_from_loopback(url, "/tapline/endpoint", timeout);
    if (!response || response->status != 200) {
        return std::nullopt;
    }
    try {
        const auto body = parse_json(response->body);
        EndpointState state;
        body.at("backend").get_to(state.backend);
        body.at("journals").get_to(state.journals);
        body.at("intercepted_ids").get_to(state.intercepted_ids);
        state.booked_by_backend = body.value("booked_by_backend", std::int64_t{0});
        return state;
    } catch (const nlohmann::json::exception&) {
        return std::nullopt;  // Some other server listens there.
    }
}

bool endpoint_reaches_backend(const std::string& url) {
    const auto response = get_from_loopback(url, "/api/system/status", backend_probe_timeout);
    return response && response->status < 500;
}

}  // namespace tapline::doctor
