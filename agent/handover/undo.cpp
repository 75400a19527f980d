#include "agent/handover/undo.hpp"

#include <algorithm>

#include <unistd.h>

#include <fmt/format.h>

#include "agent/handover/endpoint_files.hpp"
#include "agent/handover/steps.hpp"
#include "agent/handover/switch_on.hpp"
#include "agent/handover/systemctl.hpp"
#include "agent/handover/tap_restart.hpp"
#include "agent/handover/texts.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/reading.hpp"
#include "agent/service/systemd_unit.hpp"
#include "common/counted.hpp"
#include "common/system/files.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::handover {

namespace {

constexpr std::string_view sql_held_pours = "SELECT count(*) FROM pours WHERE status = 'held'";

void remove_file(const std::filesystem::path& path) {
    std::error_code error;
    std::filesystem::remove(path, error);
    if (error) {
        throw Error(
            ErrorKind::storage,
            "write_file",
            fmt::format("can't remove {}: {}", path.string(), error.message()),
            "Run `tapline-agent doctor`; the SD card may be read-only."
        );
    }
    if (path.parent_path().extension() == ".d") {
        ::rmdir(path.parent_path().c_str());  // This fails if somebody has other drop-ins there.
    }
    test_stop_at("handover.step");
}

/// The tap's own sender takes only `new` rows, so nobody would ever send a `held` one.
std::string require_no_held_pours(const std::vector<std::string>& journals) {
    for (const auto& file : journals) {
        if (std::error_code missing; !std::filesystem::exists(file, missing)) {
            continue;
        }
        const journal::AsOwner as_owner(file);
        const auto held =
            journal::open_to_look(journal::real_journal_path(file)).integer(sql_held_pours);
        if (held > 0) {
            throw Error(
                ErrorKind::refused,
                "pours_waiting",
                fmt::format("{} has {} that only the agent can send", file, counted(held, "pour")),
                "Wait until `tapline-agent status` shows no waiting pours, or add --keep-agent."
            );
        }
    }
    return "no pour waits for the agent";
}

/// Looks at processes, because an interrupted undo may have removed the drop-in already.
std::vector<Tap> redirected_taps(const doctor::Look& look, const doctor::EndpointConfig& config) {
    std::vector<Tap> taps;
    for (const auto& file : config.journals) {
        auto tap = find_tap(look, file);
        if (std::ranges::any_of(tap.programs(), [&](const auto& program) {
                return calls(program, config.url());
            })) {
            taps.push_back(std::move(tap));
        }
    }
    return taps;
}

std::string restore_address(const Order& order, const doctor::EndpointConfig& config) {
    const auto& look = order.look;
    auto taps = redirected_taps(look, config);
    std::erase_if(taps, [](const Tap& tap) { return tap.unit.empty(); });
    for (const auto& tap : taps) {
        static_cast<void>(wait_until_idle(tap, order.wait));  // A busy tap keeps its drop-in.
    }
    for (const auto& directory : look.each(unit_directory, tap_drop_in_name)) {
        remove_file(look.at((directory / tap_drop_in_name).string()));
    }
    remove_file(look.at(tap_environment_file));
    if (has_systemd(look)) {
        systemctl(look, {"daemon-reload"});
    }
    for (const auto& tap : taps) {
        restart_when_idle(tap, order.wait);
    }
    if (!redirected_taps(look, config).empty()) {
        throw Error(
            ErrorKind::refused,
            "restart_needed",
            "the tap's own settings or start script point at the endpoint",
            fmt::format(
                "Set SERVER_URL={} there, and restart the tap's program while nobody pours. Then "
                "run this command again.",
                config.backend
            )
        );
    }
    return taps.empty()
               ? "no tap program calls the endpoint"
               : "the tap was restarted with its valve closed, and calls the backend directly";
}

std::string remove_endpoint(const doctor::Look& look) {
    if (has_systemd(look)) {
        systemctl(look, {"disable", "--now", endpoint_socket});
        systemctl(look, {"stop", endpoint_service});
    }
    // endpoint.toml goes last, because it tells the package's scripts that there is work left.
    for (const auto* file :
         {endpoint_socket_drop_in, endpoint_service_drop_in, doctor::endpoint_config_file}) {
        remove_file(look.at(file));
    }
    if (has_systemd(look)) {
        systemctl(look, {"daemon-reload"});
    }
    return "the endpoint is stopped and its settings are removed";
}

std::string disable_agent(const doctor::Look& look, const std::vector<std::string>& journals) {
    systemctl(look, {"stop", service::unit});
    try {
        require_no_held_pours(journals);
    } catch (const Error&) {
        // A guest has poured since the first check.
        systemctl(look, {"start", service::unit});
        throw;
    }
    systemctl(look, {"disable", service::unit});
    systemctl(look, {"stop", "tapline-report.timer"});
    if (is_generated_drop_in(read_file_if_exists(look.at(service::drop_in_file)).value_or(""))) {
        remove_file(look.at(service::drop_in_file));
    }
    systemctl(look, {"daemon-reload"});
    return "the agent is stopped and disabled";
}

void require_only_journal(const std::string& named, const std::vector<std::string>& journals) {
    for (const auto& file : journals) {
        if (std::error_code missing;
            file != named && !std::filesystem::equivalent(file, named, missing)) {
            throw Error(
                ErrorKind::usage,
                "other_journals",
                fmt::format("--undo applies to the whole machine, which includes {}", file),
                "Leave out the file to undo the handover of every journal."
            );
        }
    }
}

}  // namespace

Outcome undo_handover(const Order& order, bool keep_agent, const doctor::Tell& report) {
    require_root(order.look);
    auto config = doctor::read_endpoint_config(order.look).value_or(doctor::EndpointConfig{});
    const auto journals =
        service::readable_settings(order.flags, order.environment).settings.journals;
    if (config.journals.empty()) {
        config.journals = journals;
    }
    if (!order.journal.empty()) {
        require_only_journal(order.journal, journals);
        require_only_journal(order.journal, config.journals);
    }
    std::vector<Step> steps{
        {"tap_restored", [&] { return restore_address(order, config); }},
        {"endpoint_removed", [&] { return remove_endpoint(order.look); }}};
    if (!keep_agent) {
        steps.insert(steps.begin(), Step{"backlog", [&] {
                                             return require_no_held_pours(journals);
                                         }});
        steps.push_back({"service_disabled", [&] { return disable_agent(order.look, journals); }});
    }
    Outcome outcome;
    const auto failure = run_steps(steps, [&](const doctor::Check& check) {
        report(check);
        outcome.checks.push_back(check);
    });
    outcome.code = failure.empty() ? "undone" : outcome_code(failure, "not_undone");
    outcome.exit_code = failure.empty() ? 0 : 1;
    return outcome;
}

}  // namespace tapline::handover
