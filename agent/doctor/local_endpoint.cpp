#include "agent/doctor/local_endpoint.hpp"

#include <algorithm>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <nlohmann/json.hpp>

#include "agent/doctor/tap_program.hpp"
#include "agent/sync/link/https_transport.hpp"
#include "common/config.hpp"
#include "common/json_text.hpp"

namespace tapline::doctor {

namespace {

std::optional<http::Response> get_from_loopback(
    const std::string& url, const std::string& target, std::chrono::milliseconds timeout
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

std::optional<EndpointState> parse_endpoint_state(const std::optional<http::Response>& response) {
    if (!response || response->status != 200) {
        return std::nullopt;
    }
    try {
        const auto body = parse_json(response->body);
        EndpointState state;
        body.at("backend").get_to(state.backend);
        body.at("journals").get_to(state.journals);
        body.at("intercepted_ids").get_to(state.intercepted_ids);
        body.at("booked_by_backend").get_to(state.booked_by_backend);
        body.at("backend_error").get_to(state.backend_error);
        body.at("uid").get_to(state.uid);
        state.failure = endpoint::parse_failure(body.value("authorisation_failure", ""));
        return state;
    } catch (const nlohmann::json::exception&) {
        return std::nullopt;  // Some other server listens there.
    }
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
    return parse_endpoint_state(get_from_loopback(url, "/tapline/endpoint", timeout));
}

std::optional<EndpointState> query_backend(const std::string& url, std::chrono::seconds max_age) {
    const auto target = "/tapline/endpoint?backend_age_s=" + std::to_string(max_age.count());
    return parse_endpoint_state(get_from_loopback(url, target, query_backend_timeout));
}

bool configures_journal(
    const std::optional<EndpointConfig>& config, const std::filesystem::path& journal
) {
    return config && std::ranges::any_of(config->journals, [&](const auto& path) {
               std::error_code missing;
               return std::filesystem::equivalent(path, journal, missing);
           });
}

bool has_endpoint(const Look& look, const std::filesystem::path& journal) {
    return configures_journal(read_endpoint_config(look), journal) ||
           runs_endpoint_for(look, journal);
}

}  // namespace tapline::doctor
