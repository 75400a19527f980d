#include "agent/handover/switch_on.hpp"

#include <functional>
#include <optional>
#include <thread>

#include <fmt/format.h>

#include "agent/doctor/group.hpp"
#include "agent/handover/systemctl.hpp"
#include "agent/handover/texts.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/own_table/location.hpp"
#include "agent/service/living.hpp"
#include "agent/service/systemd_unit.hpp"
#include "common/log.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/shell.hpp"

namespace fs = std::filesystem;

namespace tapline::handover {

namespace {

using namespace std::chrono_literals;
using doctor::Check;
using doctor::Verdict;
using service::drop_in_file;
using service::ServedBy;
using service::systemd_runs;
using service::unit;

constexpr std::chrono::milliseconds serving_limit = 30s;
constexpr std::chrono::milliseconds step_limit = 8min;
constexpr std::chrono::milliseconds between_looks = 250ms;

bool same_file(const std::string& one, const std::string& other) {
    std::error_code missing;
    return one == other || fs::equivalent(one, other, missing);
}

NewText drop_in_of(const SwitchOn& order) {
    const fs::path file = own_table::program_file_of(order.journal);
    const auto owner = journal::owner_names(file);
    const DropIn wanted{
        owner.user,
        owner.group,
        order.journal.parent_path().string(),
        journal::has_same_owner(file, ConfigFile::read(order.config, false).texts("journal"))};
    return drop_in_text(wanted, read_file_if_exists(order.look.at(drop_in_file)));
}

NewText settings_of(const SwitchOn& order) {
    const std::string file = own_table::program_file_of(order.journal);
    return settings_text(read_file_if_exists(order.config), file, &same_file);
}

/// Puts it in place; the word of the check.
Check put(const char* id, const fs::path& file, const NewText& wanted) {
    if (!wanted.refusal.empty()) {
        return {
            id,
            Verdict::warn,
            fmt::format("{} is left as it is: {}", file.string(), wanted.refusal),
            wanted.what_to_do,
            ""};
    }
    if (!wanted.changed) {
        return {id, Verdict::ok, fmt::format("{} is already up to date", file.string()), "", ""};
    }
    std::error_code failure;  // told by the writing
    fs::create_directories(file.parent_path(), failure);
    replace_file(file, wanted.text);
    return {id, Verdict::ok, fmt::format("written to {}", file.string()), "", ""};
}

bool serves(const ServedBy& served) {
    switch (served.journal.state) {
        case sync::SyncState::sending:
        case sync::SyncState::idle:
        case sync::SyncState::held:
            return true;
        case sync::SyncState::starting:
        case sync::SyncState::missing:
        case sync::SyncState::not_adopted:
        case sync::SyncState::refused:
        case sync::SyncState::storage_error:
        case sync::SyncState::damaged:
        case sync::SyncState::away:
        case sync::SyncState::fork:
        case sync::SyncState::upgrade:
        case sync::SyncState::waiting:
            return false;
    }
    return false;
}

std::optional<ServedBy> server_of(const SwitchOn& order) {
    const auto agents = service::living_agents(order.status_file, order.environment);
    return service::served_by(agents, order.journal.string());
}

Check enable(const SwitchOn& order, bool files_changed) {
    const bool active = unit_is(order.look, "active", unit);
    const bool enabled = unit_is(order.look, "enabled", unit);
    // A service that runs already has its old settings.
    const bool restart = active && (files_changed || !server_of(order));
    if (active && enabled && !restart) {
        return {
            "service_enabled", Verdict::ok, "the service is already enabled and running", "", ""};
    }
    systemctl(order.look, {"daemon-reload"});
    systemctl(order.look, {"enable", "--now", unit});
    if (restart) {
        systemctl(order.look, {"restart", unit});
    }
    const auto* done = restart ? "enabled and restarted" : "enabled and started";
    return {"service_enabled", Verdict::ok, done, "", ""};
}

Check wait_until_served(const SwitchOn& order) {
    const auto end = std::chrono::steady_clock::now() + serving_limit;
    std::optional<ServedBy> served;
    do {
        served = server_of(order);
        if (served && serves(*served)) {
            return {
                "serving",
                Verdict::ok,
                fmt::format(
                    "tapline-agent, process {}, serves the journal: {}",
                    served->pid,
                    sync::name_of(served->journal.state)
                ),
                "",
                ""};
        }
        std::this_thread::sleep_for(between_looks);
    } while (std::chrono::steady_clock::now() < end);
    Check check{"serving", Verdict::warn, "", "", ""};
    if (served) {
        const auto advice = served->journal.hint.empty()
                                ? std::string(sync::what_to_do(served->journal.state))
                                : served->journal.hint;
        check.measured = fmt::format(
            "process {} has the journal, but its state is {}: {}",
            served->pid,
            sync::name_of(served->journal.state),
            printable(served->journal.last_error, 300)
        );
        check.what_to_do = advice.empty() ? "See tapline-agent status." : advice;
    } else {
        check.measured = fmt::format(
            "no agent reported within {} s that it serves the journal", serving_limit / 1s
        );
        check.what_to_do =
            "See why: journalctl -u tapline-agent -e; can the journal's owner read "
            "agent.toml and the certificate?";
    }
    return check;
}

/// In a process of its own, where an error of the disk is the step's verdict.
Check take(const char* id, const std::function<Check()>& step) {
    doctor::Group group;
    group.ids = {id};
    group.limit = step_limit;
    group.look = [&step](const doctor::Tell& tell) { tell(step()); };
    return doctor::look_at(group, {}, std::chrono::steady_clock::now() + step_limit).front();
}

}  // namespace

bool has_systemd(const doctor::Look& look) {
    return look.exists(systemd_runs);
}

doctor::Report switch_on(const SwitchOn& order, const doctor::Tell& tell) {
    const auto settings = settings_of(order);
    const auto drop_in = drop_in_of(order);
    const bool changed = settings.changed || drop_in.changed;
    std::vector<std::pair<const char*, std::function<Check()>>> steps{
        {"agent_settings", [&] { return put("agent_settings", order.config, settings); }},
        {"drop_in", [&] { return put("drop_in", order.look.at(drop_in_file), drop_in); }},
        {"service_enabled", [&] { return enable(order, changed); }},
        {"serving", [&] { return wait_until_served(order); }}};
    if (!drop_in.refusal.empty()) {
        // A service that can't be this journal's mustn't have it in its settings.
        std::swap(steps[0], steps[1]);
    }
    doctor::Report report;
    std::string failed;
    for (const auto& [id, step] : steps) {
        Check check{id, Verdict::skip, "not done: see " + failed, "", ""};
        if (failed.empty()) {
            check = take(id, step);
        }
        if (failed.empty() && check.verdict != Verdict::ok) {
            failed = id;
        }
        check.subject = order.journal.string();
        tell(check);
        report.push_back(std::move(check));
    }
    return report;
}

std::vector<std::string> commands_for(const SwitchOn& order) {
    std::vector<std::string> commands;
    const auto settings = settings_of(order);
    if (settings.changed || !settings.refusal.empty()) {
        commands.push_back(fmt::format(
            "name the journal in {}: {}",
            order.config.string(),
            settings.changed
                ? fmt::format(
                      "journal = \"{}\"", own_table::program_file_of(order.journal).string()
                  )
                : settings.to_write
        ));
    }
    const auto owner = journal::owner_names(order.journal);
    commands.push_back(fmt::format(
        "sudo -u {} tapline-agent run --config {}",
        owner.user,
        in_shell_quotes(order.config.string())
    ));
    return commands;
}

bool is_on(const SwitchOn& order) {
    const auto served = server_of(order);
    if (!served || !serves(*served)) {
        return false;
    }
    const auto drop_in = drop_in_of(order);
    const auto settings = settings_of(order);
    return !drop_in.changed && drop_in.refusal.empty() && !settings.changed &&
           settings.refusal.empty() && unit_is(order.look, "enabled", unit);
}

}  // namespace tapline::handover
