#include "agent/handover/endpoint_files.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/handover/texts.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::handover {

namespace {

constexpr const char* generated_notice =
    "# Written by `tapline-agent journal handover`; its --undo removes this file.\n";

}  // namespace

std::string tap_drop_in_path(const std::string& unit) {
    return fmt::format("{}/{}.d/{}", unit_directory, unit, tap_drop_in_name);
}

std::string endpoint_config_text(const doctor::EndpointConfig& config) {
    auto journals = config.journals;
    std::ranges::transform(journals, journals.begin(), in_quotes);
    return fmt::format(
        "{}backend = {}\njournals = [{}]\nlisten = {}\nrefresh_screens = {}\n{}",
        generated_notice,
        in_quotes(config.backend),
        joined(journals),
        in_quotes(config.listen),
        config.refresh_screens,
        config.backend_fallback ? "" : "backend_fallback = false\n"
    );
}

std::string socket_drop_in_text(const doctor::EndpointConfig& config) {
    return fmt::format(
        "{}[Socket]\nListenStream=\nListenStream={}\n", generated_notice, config.listen
    );
}

std::string tap_drop_in_text(const std::string& endpoint_url, const std::string& agent_program) {
    // With Requires=, stopping the socket would kill the tap's program in the middle of a pour.
    auto text = fmt::format(
        "{0}[Unit]\nWants={1}\nAfter={1}\n\n[Service]\n"
        "# Environment= would lose against the unit's own files, so a file sets SERVER_URL={2}\n"
        "EnvironmentFile=-{3}\n",
        generated_notice,
        endpoint_socket,
        endpoint_url,
        tap_environment_file
    );
    if (!agent_program.empty()) {
        text += fmt::format(
            "# The endpoint forwards to the SERVER_URL that this unit would have without tapline.\n"
            "ExecStartPre={} journal handover --refresh-backend %n\n",
            systemd_path("-+" + agent_program)
        );
    }
    return text;
}

bool is_backend_url(const std::string& url) {
    try {
        static_cast<void>(endpoint::parse_backend_url(url));
        return true;
    } catch (const Error&) {
        return false;
    }
}

bool is_listen_address(const std::string& address) {
    return address.starts_with("127.0.0.1:") && !std::ranges::contains(address, '/') &&
           is_backend_url("http://" + address);
}

}  // namespace tapline::handover
