// The sync loop that the tap's program had before tapline, as far as it shows without a try: the
// program's own settings. The try is `journal handover --check`.
#include <fmt/format.h>

#include "agent/doctor/local_endpoint.hpp"
#include "agent/doctor/looks.hpp"
#include "agent/doctor/no_backend.hpp"
#include "agent/doctor/tap_program.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/service/living.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::doctor {

namespace {

constexpr std::chrono::seconds old_loop_limit{3};

/// The settings of each; the first one whose loop would run, when an agent serves the journal.
Check settings_check(
    const std::vector<TapProgram>& programs, bool served, const std::string& journal
) {
    Check check{"old_loop_settings", Verdict::ok, "", "", ""};
    for (const auto& program : programs) {
        check.measured += fmt::format(
            "{}process {}: {}",
            check.measured.empty() ? "" : "; ",
            program.pid,
            describe(program.settings)
        );
        const auto interval = interval_of(program.settings);
        const bool timer_off = interval && *interval >= long_interval;
        const auto& server = program.settings.server;
        if (served && !timer_off && check.verdict == Verdict::ok &&
            !(server && query_endpoint(server->value, std::chrono::seconds(1)))) {
            check.verdict = Verdict::warn;
            check.what_to_do = fmt::format(
                "The old sync loop of process {} may be running beside the agent. Point it at the "
                "local endpoint: sudo tapline-agent journal handover {}",
                program.pid,
                in_shell_quotes(journal)
            );
        }
    }
    return check;
}

void look_at_loop(
    const Look& look,
    const service::Settings& settings,
    const std::string& journal,
    const Tell& tell
) {
    auto programs = find_tap_programs(look, journal::real_journal_path(journal));
    std::erase_if(programs, [](const TapProgram& program) { return program.shell; });
    if (programs.empty()) {
        tell({"old_loop_settings", Verdict::skip, "no tap program was found", "", ""});
        return;
    }
    if (has_no_backend(look, journal)) {
        tell({"old_loop_settings", Verdict::skip, "the tap has no backend", "", ""});
        return;
    }
    const auto agents = service::living_agents(settings.status_file, process_environment());
    tell(settings_check(programs, service::served_by(agents, journal).has_value(), journal));
}

}  // namespace

std::string describe_all(const std::vector<TapProgram>& programs) {
    std::vector<std::string> parts;
    for (const auto& program : programs) {
        parts.push_back(describe(program));
    }
    return joined(parts, "; ");
}

Group old_loop_group(
    const Look& look, const service::Settings& settings, const std::string& journal
) {
    Group group;
    group.ids = {"old_loop_settings"};
    group.subject = journal;
    group.limit = old_loop_limit;
    group.needs = {"journal_file"};
    group.look = [look, settings, journal](const Tell& tell) {
        look_at_loop(look, settings, journal, tell);
    };
    return group;
}

}  // namespace tapline::doctor
