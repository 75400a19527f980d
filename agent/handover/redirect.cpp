#include "agent/handover/redirect.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/handover/endpoint_files.hpp"
#include "agent/handover/switch_on.hpp"
#include "agent/handover/systemctl.hpp"
#include "agent/handover/tap_restart.hpp"
#include "agent/handover/texts.hpp"
#include "agent/journal/file/owner.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::handover {

namespace {

using doctor::EndpointConfig;

constexpr std::chrono::seconds endpoint_start_timeout{10};

/// Returns whether the file changed.
bool update_file(const std::filesystem::path& path, const std::string& text) {
    if (read_file_if_exists(path) == text) {
        return false;
    }
    std::error_code ignored;  // replace_file reports a missing directory
    std::filesystem::create_directories(path.parent_path(), ignored);
    replace_file(path, text);
    test_stop_at("handover.step");
    return true;
}

/// An endpoint that is its own backend would forward in a circle.
bool is_usable_backend(const std::string& url, const EndpointConfig& config) {
    const auto port = config.listen.substr(config.listen.rfind(':') + 1);
    const auto normalized = doctor::shown_url(url);
    return is_backend_url(url) && normalized != config.url() &&
           normalized != "http://localhost:" + port;
}

bool runs_with(const EndpointConfig& config) {
    const auto state = doctor::query_endpoint(config.url(), endpoint_start_timeout);
    return state && state->journals == config.journals && state->backend == config.backend;
}

bool tap_calls_endpoint(const RedirectPlan& plan) {
    const auto programs = plan.tap.programs();
    const auto uses_endpoint = [&](const auto& program) {
        return calls(program, plan.config.url());
    };
    // A stopped unit gets the address when it starts.
    return plan.tap.unit.empty() ? std::ranges::any_of(programs, uses_endpoint)
                                 : std::ranges::all_of(programs, uses_endpoint);
}

void require_compatible(const EndpointConfig& installed, const EndpointConfig& planned) {
    const bool shared = planned.journals.size() > 1 && !installed.backend.empty();
    if (installed.listen != planned.listen || (shared && installed.backend != planned.backend)) {
        throw Error(
            ErrorKind::refused,
            "endpoint_conflict",
            fmt::format(
                "this machine's endpoint already listens on {} and forwards to {}",
                installed.listen,
                doctor::shown_url(installed.backend)
            ),
            "Use these addresses, or first run: sudo tapline-agent journal handover --undo "
            "--keep-agent"
        );
    }
}

std::string start_endpoint(const RedirectPlan& plan) {
    const auto& look = plan.tap.look;
    const auto owner = journal::owner_names(plan.tap.journal);
    const auto drop_in = drop_in_text(
        {owner.user,
         owner.group,
         plan.tap.journal.parent_path().string(),
         journal::has_same_owner(plan.tap.journal, plan.config.journals)},
        read_file_if_exists(look.at(endpoint_service_drop_in))
    );
    if (!drop_in.refusal.empty()) {
        throw Error(
            ErrorKind::refused,
            "endpoint_conflict",
            fmt::format("{} is left as it is: {}", endpoint_service_drop_in, drop_in.refusal),
            drop_in.what_to_do
        );
    }
    const bool config_changed =
        update_file(look.at(doctor::endpoint_config_file), endpoint_config_text(plan.config));
    update_file(look.at(endpoint_socket_drop_in), socket_drop_in_text(plan.config));
    const bool unit_changed = update_file(look.at(endpoint_service_drop_in), drop_in.text);
    systemctl(look, {"daemon-reload"});
    systemctl(look, {"enable", "--now", endpoint_socket});
    if (config_changed || unit_changed || !runs_with(plan.config)) {
        systemctl(look, {"restart", endpoint_service});
    }
    if (!runs_with(plan.config)) {
        throw Error(
            ErrorKind::unreachable,
            "endpoint_unreachable",
            fmt::format("the endpoint doesn't answer at {}", plan.config.url()),
            "See why: journalctl -u tapline-endpoint -e"
        );
    }
    return fmt::format("{} listens on {}", endpoint_socket, plan.config.listen);
}

std::string probe_backend(const EndpointConfig& config) {
    const auto state = doctor::query_backend(config.url(), std::chrono::seconds(0));
    if (!state || !state->backend_error.empty()) {
        throw Error(
            ErrorKind::unreachable,
            "backend_unreachable",
            fmt::format("the endpoint can't reach {}", config.backend),
            "Start the backend, or give its address with --backend. --unproven skips this check."
        );
    }
    return fmt::format("{} answers through the endpoint", config.backend);
}

std::string write_tap_drop_in(const RedirectPlan& plan) {
    const auto& look = plan.tap.look;
    const auto path = tap_drop_in_path(plan.tap.unit);
    const auto agent =
        plan.follows_unit ? std::filesystem::read_symlink("/proc/self/exe").string() : "";
    update_file(look.at(tap_environment_file), "SERVER_URL=" + plan.config.url() + "\n");
    update_file(look.at(path), tap_drop_in_text(plan.config.url(), agent));
    systemctl(look, {"daemon-reload"});
    return fmt::format("{} sets SERVER_URL={}", path, plan.config.url());
}

std::string redirect_tap(const RedirectPlan& plan, std::chrono::seconds timeout) {
    const auto& unit = plan.tap.unit;
    if (tap_calls_endpoint(plan)) {
        return plan.tap.programs().empty()
                   ? unit + " is stopped, and will call the endpoint when it starts"
                   : "the tap's program already has the endpoint's address";
    }
    if (unit.empty()) {
        throw Error(
            ErrorKind::refused,
            "restart_needed",
            "the tap's program has no systemd unit that could restart it",
            fmt::format(
                "While nobody pours, restart it with SERVER_URL={}, and put that into its start "
                "script. "
                "Then run this command again.",
                plan.config.url()
            )
        );
    }
    restart_when_idle(plan.tap, timeout);
    if (!tap_calls_endpoint(plan)) {
        throw Error(
            ErrorKind::refused,
            "server_url_overridden",
            fmt::format("{} was restarted, but something overrides the drop-in's SERVER_URL", unit),
            fmt::format(
                "Move SERVER_URL from its command or start script (systemctl cat {}) to {}. "
                "Then run this command again.",
                unit,
                doctor::usual_device_env
            )
        );
    }
    return unit + " was restarted with its valve closed";
}

}  // namespace

RedirectPlan plan_redirect(const Order& order) {
    RedirectPlan plan;
    if (order.no_endpoint || !has_systemd(order.look)) {
        plan.obstacle = order.no_endpoint ? "--no-endpoint was given" : "systemd doesn't run here";
        return plan;
    }
    plan.tap = find_tap(order.look, journal::real_journal_path(order.journal));
    const auto installed = doctor::read_endpoint_config(order.look);
    auto& config = plan.config = installed.value_or(EndpointConfig{});
    config.listen = order.listen.value_or(config.listen);
    const bool known_journal = std::ranges::contains(config.journals, plan.tap.journal.string());
    if (!known_journal) {
        config.journals.push_back(plan.tap.journal.string());
    }
    if (order.backend && !is_usable_backend(*order.backend, config)) {
        throw Error(
            ErrorKind::usage,
            "backend_url",
            "--backend is the endpoint's own address",
            "Give the address of the bar's backend."
        );
    }
    auto backend = order.backend.value_or("");
    if (!order.backend && !plan.tap.unit.empty()) {
        backend = configured_backend(order.look, plan.tap.unit);
        plan.follows_unit = is_usable_backend(backend, config);
    }
    if (!order.backend && !plan.follows_unit && known_journal) {
        backend = config.backend;
    }
    if (!is_usable_backend(backend, config)) {
        plan.obstacle = plan.tap.unit.empty()
                            ? "no systemd unit of the tap's program was found"
                            : plan.tap.unit + " has no SERVER_URL of the form http://HOST:PORT";
        return plan;
    }
    config.backend = backend;
    config.refresh_screens = config.refresh_screens || order.refresh_screens || !installed;
    if (installed) {
        require_compatible(*installed, config);
    }
    return plan;
}

bool is_redirected(const RedirectPlan& plan) {
    const auto& tap = plan.tap;
    return doctor::read_endpoint_config(tap.look) == plan.config && tap_calls_endpoint(plan) &&
           (tap.unit.empty() || tap.look.exists(tap_drop_in_path(tap.unit))) &&
           unit_is(tap.look, "active", endpoint_socket);
}

std::vector<Step> preparation_steps(const RedirectPlan& plan, const Order& order) {
    std::vector<Step> steps{{"endpoint_enabled", [&] { return start_endpoint(plan); }}};
    if (!order.unproven) {
        steps.push_back({"backend_reachable", [&] { return probe_backend(plan.config); }});
    }
    // Starting the agent beside a tap that then stays busy would leave two senders.
    if (!plan.tap.unit.empty() && !tap_calls_endpoint(plan)) {
        const auto wait = [&] {
            return wait_until_idle(plan.tap, order.wait) ? "nobody is pouring"
                                                         : "the tap doesn't report its state";
        };
        steps.push_back({"tap_state", wait});
    }
    return steps;
}

std::vector<Step> redirect_steps(const RedirectPlan& plan, const Order& order) {
    std::vector<Step> steps;
    if (!plan.tap.unit.empty()) {
        steps.push_back({"tap_drop_in", [&] { return write_tap_drop_in(plan); }});
    }
    steps.push_back({"tap_redirected", [&] { return redirect_tap(plan, order.wait); }});
    return steps;
}

void refresh_backend(const doctor::Look& look, const std::string& unit) {
    auto config = doctor::read_endpoint_config(look);
    if (!config) {
        return;
    }
    const auto backend = configured_backend(look, unit);
    if (!is_usable_backend(backend, *config)) {
        throw Error(
            ErrorKind::usage,
            "backend_url",
            fmt::format(
                "{} has no usable SERVER_URL, so the endpoint keeps {}",
                unit,
                doctor::shown_url(config->backend)
            ),
            "Set SERVER_URL to the backend's http://HOST:PORT in the tap's settings."
        );
    }
    if (backend != config->backend) {
        config->backend = backend;
        update_file(look.at(doctor::endpoint_config_file), endpoint_config_text(*config));
    }
    if (!runs_with(*config)) {
        systemctl(look, {"restart", endpoint_service});
    }
}

}  // namespace tapline::handover
