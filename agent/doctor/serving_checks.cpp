// Checks whether this tap can serve a guest. They run every minute, so they open no journal.
#include <unistd.h>

#include <fmt/format.h>

#include "agent/doctor/authorisation_check.hpp"
#include "agent/doctor/local_endpoint.hpp"
#include "agent/doctor/looks.hpp"
#include "agent/doctor/tap_health.hpp"
#include "agent/service/systemd_unit.hpp"
#include "common/log.hpp"
#include "common/system/clock.hpp"

namespace tapline::doctor {

namespace {

/// Unlike real_journal_path(), this accepts a missing journal, which another check reports.
std::filesystem::path resolved_journal(const std::string& journal) {
    std::error_code unreadable;
    return std::filesystem::weakly_canonical(std::filesystem::absolute(journal), unreadable);
}

/// Finds the unit also while it is stopped, by the handover's drop-in or its usual name.
std::optional<UnitState> find_tap_unit(const Look& look, const std::filesystem::path& journal) {
    std::vector<std::string> names;
    for (const auto& directory : look.each(service::unit_directory, service::tap_drop_in_name)) {
        names.push_back(directory.stem().string());
    }
    const bool is_the_only_one = names.size() == 1;
    if (names.empty()) {
        names.emplace_back(tap_unit);
    }
    for (const auto& name : names) {
        auto unit = read_unit(look, name);
        std::error_code missing;
        const bool beside =
            std::filesystem::equivalent(unit["WorkingDirectory"], journal.parent_path(), missing);
        if ((is_the_only_one || beside) && unit.error.empty() && unit["LoadState"] != "not-found") {
            return unit;
        }
    }
    return std::nullopt;
}

TapFacts inspect_tap(const Look& look, const std::filesystem::path& journal) {
    TapFacts facts;
    facts.programs = find_tap_programs(look, journal);
    std::erase_if(facts.programs, [](const TapProgram& program) { return program.shell; });
    facts.handed_over = look.exists(service::drop_in_file);
    facts.has_endpoint = has_endpoint(look, journal);
    facts.sees_all_processes = ::geteuid() == 0;
    if (facts.handed_over && look.exists(service::systemd_runs)) {
        facts.unit = find_tap_unit(look, journal);
    }
    facts.uptime = system_clock().now_mono().time_since_epoch();
    return facts;
}

/// Returns the addresses at which the endpoint of these journals may listen.
std::vector<std::string> endpoint_urls(const Look& look, const std::vector<std::string>& journals) {
    const auto config = read_endpoint_config(look);
    std::vector<std::string> urls;
    for (const auto& journal : journals) {
        if (config && configures_journal(config, journal)) {
            return {config->url()};
        }
        for (const auto& program : find_tap_programs(look, resolved_journal(journal))) {
            if (!program.shell && program.settings.server) {
                urls.push_back(program.settings.server->value);
            }
        }
    }
    return urls;
}

void check_backend(
    const std::vector<std::string>& urls, std::chrono::seconds max_age, const Tell& tell
) {
    for (const auto& url : urls) {
        const auto state = query_backend(url, max_age);
        if (!state) {
            continue;
        }
        const auto backend = shown_url(state->backend);
        const auto error = printable(state->backend_error);
        auto check = fail_if(
            !error.empty(),
            "backend",
            error.empty()
                ? "the backend answers"
                : fmt::format("no guest can pour, because the backend {} fails: {}", backend, error)
        );
        check.subject = backend;
        tell(check);
        return tell(check_authorisations(*state));
    }
    if (urls.empty()) {
        tell({"backend", Verdict::skip, "no tap program with a SERVER_URL was found"});
    } else {
        tell({"backend", Verdict::unknown, "no local endpoint tells whether the backend works"});
    }
    tell({authorisation_id, Verdict::skip, "this needs the endpoint"});
}

}  // namespace

Group tap_group(const Look& look, const std::string& journal) {
    Group group;
    group.ids = {"tap_program"};
    group.subject = journal;
    group.limit = 2 * systemd_answer_limit;
    group.look = [look, journal](const Tell& tell) {
        tell(evaluate_tap_program(inspect_tap(look, resolved_journal(journal))));
    };
    return group;
}

std::vector<Group> serving_groups(const Scope& scope, const std::vector<std::string>& journals) {
    Group backend;
    backend.ids = {"backend", authorisation_id};
    backend.limit += query_backend_timeout;
    backend.look = [look = scope.look, max_age = scope.backend_age, journals](const Tell& tell) {
        check_backend(endpoint_urls(look, journals), max_age, tell);
    };
    std::vector<Group> groups{backend};
    for (const auto& journal : journals) {
        groups.push_back(tap_group(scope.look, journal));
    }
    return groups;
}

}  // namespace tapline::doctor
