// status: the start page's reading on one screen.
#include <algorithm>
#include <iostream>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/ingest/problems_output.hpp"
#include "central/cli/ingest/rollout_output.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/pending_journals.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/access/current_schema.hpp"
#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/ops/backup/recovery_key.hpp"
#include "central/ops/health/disk_loss.hpp"
#include "central/ops/health/server_problems.hpp"
#include "central/ops/setup/machine_zone.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "central/web/data/alerts.hpp"
#include "central/web/data/read.hpp"
#include "central/web/views/views.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/revision/title.hpp"
#include "common/strings.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

/// With a prompt below, this fills a screen of 24 lines.
constexpr std::size_t max_status_lines = 22;

struct StatusOptions {
    std::optional<std::string> bar;
    std::string directory;
    int watch_s = 0;
    bool all = false;
};

struct StatusReport {
    page::DashboardData data;
    page::Findings findings{};
    std::string revisions{};
    page::Totals totals{};
    bool is_refused = false;  ///< by the gate, so that nothing else was read

    [[nodiscard]] std::int64_t count(ProblemSeverity severity) const {
        return findings.severities.contains(severity) ? findings.severities.at(severity) : 0;
    }
};

/// The problems of the server and of the quarantine stay, because they concern every bar.
void keep_only_bar(page::DashboardData& data, const std::string& name) {
    if (data.empty_kegs + data.low_kegs > page::max_kegs) {
        data.unread["kegs"] = {"too many are low to tell this bar's; leave --bar out"};
    }
    data.empty_kegs = data.low_kegs = 0;
    std::erase_if(data.devices, [&](const auto& device) { return device.bar != name; });
    std::erase_if(data.kegs, [&](const auto& keg) { return keg.bar != name && !keg.bar.empty(); });
    std::erase_if(data.tap_volumes, [&](const auto& row) { return row.bar != name; });
    std::erase_if(data.today, [&](const auto& day) { return day.first != name; });
    std::erase_if(data.takings, [&](const auto& day) { return day.first != name; });
}

bool has_device_without_zone(pg::Session& session) {
    constexpr std::string_view sql =
        "SELECT FROM tapline.controller c LEFT JOIN tapline.bar b ON b.name = c.bar WHERE "
        "b.time_zone IS NULL LIMIT 1";
    return !pours::query_or_empty(session, sql).empty();
}

/// The applied revisions, and how many are pending.
std::string schema_summary(pg::Session& session, const std::string& directory) {
    revision::LineageOptions files;
    files.both = true;
    revision::LineageSet lineages;
    std::string unknown;
    try {
        const std::string named =
            directory.empty() ? project_directory(Revisions::postgres) : directory;
        files.directory = revision::LineageSelection{"", named}.root();
        lineages = revision::load_lineages(files);
    } catch (const Error& error) {
        // A mistake in the developer's files must not hide the state of the bar.
        unknown = fmt::format("; pending revisions are unknown: {}", error.what());
        files.directory.reset();
        lineages = revision::load_lineages(files);
    }
    std::vector<std::string> parts;
    for (const auto& each : revision::without_foreign_app(std::move(lineages), session)) {
        auto heads = revision::Ledger(session).heads(each.name);
        const bool is_known = revision::heads_with_files(each.lineage, heads) == heads;
        const std::size_t pending = each.lineage.revisions().size() -
                                    revision::applied_with_files(each.lineage, heads).size();
        for (std::string& id : heads) {
            const std::string title =
                is_known ? revision::title_of(id, each.lineage.at(id).message) : id;
            id = title == id ? id : fmt::format("\"{}\"", title);
        }
        parts.push_back(
            joined(heads) + (is_known && pending > 0 ? fmt::format(" ({} pending)", pending) : "")
        );
    }
    const std::string journals =
        unknown.empty() ? read_pending_journals(session, directory).text : "";
    return joined(parts) + unknown + (journals.empty() ? "" : "; " + journals);
}

StatusReport refused_report(const Error& obstacle) {
    StatusReport report{.data = {}, .is_refused = true};
    report.findings.alerts = {health::schema_problem(obstacle)};
    report.findings.severities[ProblemSeverity::critical] = 1;
    return report;
}

StatusReport read_status(
    const Context& context, const StatusOptions& options, health::IdleTapFinder& idle_taps
) {
    const auto connect = [&context] {
        pg::Session session = connect_in_zone(context, "");
        // A part that a migration has locked is reported as unread.
        session.run("SET jit = off; SET lock_timeout = '1s'; SET statement_timeout = '20s'");
        return session;
    };
    pg::Session session = connect();
    health::State schema;
    std::string revisions;
    std::optional<Error> obstacle;
    health::read_part(session, schema, "schema", [&] {
        obstacle = access::find_schema_obstacle(session);
        revisions = obstacle ? "" : schema_summary(session, options.directory);
    });
    if (obstacle) {
        return refused_report(*obstacle);
    }
    pg::Session second = connect();
    const change::Settings& settings = context.settings().change;
    StatusReport report{
        page::read_dashboard(session, &second, settings.directory, idle_taps),
        {},
        std::move(revisions)};
    page::DashboardData& data = report.data;
    data.unread.merge(schema.unread);
    health::read_stale_grants(session, data);
    if (options.bar) {
        keep_only_bar(data, options.bar->empty() ? "" : fleet::get_bar(session, *options.bar).name);
    }
    page::Findings& findings = report.findings;
    data.policy = context.settings().alerts.policy;
    findings =
        page::evaluate(data, options.all || context.json ? SIZE_MAX : page::max_alerts_per_kind);
    if (const auto problem = health::no_central_problem(data)) {
        findings.alerts.insert(findings.alerts.begin(), *problem);
        ++findings.severities[ProblemSeverity::critical];
    }
    const auto key = backup::find_key_on_server(context.beside_config(backup::public_key_name));
    if (key && !std::ranges::contains(data.policy.accepted, "recovery_key_here")) {
        findings.alerts.push_back({"recovery_key_here", *key, {}, *key});
        ++findings.severities[ProblemSeverity::notice];
    }
    const std::string zone = setup::machine_zone("/");
    if (!zone.empty() && context.settings().page.zone == "UTC" &&
        !std::ranges::contains(data.policy.accepted, "utc_days") &&
        has_device_without_zone(session)) {
        findings.alerts.push_back({"utc_days", zone, {}, zone});
        ++findings.severities[ProblemSeverity::notice];
    }
    report.totals = page::totals_of(data, findings);
    return report;
}

std::string status_problems_text(const StatusReport& report, std::size_t most) {
    const auto& ranked = report.findings.alerts;
    const auto featured = page::choose_featured(ranked, most);
    std::vector<health::Problem> shown;
    for (std::size_t i = 0; i < ranked.size(); ++i) {
        if (featured[i]) {
            shown.push_back(ranked[i]);
        }
    }
    std::int64_t hidden = -std::ssize(shown);
    for (const auto& [severity, count] : report.findings.severities) {
        hidden += count;
    }
    const std::string more =
        fmt::format("and {} more{}\n", hidden, most == SIZE_MAX ? "" : "; --all lists them");
    return problems_text(shown, report.data.now) + (hidden > 0 ? more : "");
}

std::string tap_volumes_text(const page::DashboardData& data) {
    constexpr std::size_t max_named_taps = 8;
    std::vector<std::string> parts;
    for (const page::TapVolume& row : data.tap_volumes) {
        if (row.is_today) {
            parts.push_back(fmt::format(
                "{}{}tap {}: {}",
                row.bar,
                row.bar.empty() ? "" : " ",
                row.tap_id,
                bulk_text(row.volume_ml)
            ));
        }
    }
    return parts.empty() ? "nothing yet" : first_few(parts, max_named_taps);
}

std::string status_text(const StatusReport& report, const StatusOptions& options) {
    const page::DashboardData& data = report.data;
    std::string text = verdict_line(
        report.count(ProblemSeverity::critical),
        report.count(ProblemSeverity::warning),
        std::ssize(report.findings.unchecked)
    );
    if (report.is_refused) {
        return text + status_problems_text(report, SIZE_MAX);
    }
    const auto add = [&](const char* title, const char* part, const std::string& value) {
        text += wrapped(
            data.unread.contains(part) ? "couldn't be read" : printable(value, 500),
            fmt::format("  {:<12}", title)
        );
    };
    const auto& [fleet, quarantined, today, yesterday] = report.totals;
    add("Devices",
        "devices",
        fleet.devices == 0 ? "none; `tapline-central devices enroll NAME` adds one"
                           : fmt::format(
                                 "{} of {} online; {} on them",
                                 fleet.online,
                                 fleet.online + fleet.offline,
                                 counted(fleet.unsent, "pour waits", "pours wait")
                             ));
    add("Quarantine",
        "quarantine",
        counted(quarantined, "pour waits", "pours wait") + " for a decision" +
            (options.bar ? " (all bars)" : ""));
    const auto sales = [&data](const page::Today& day) {
        return (data.charges ? amount_text(day.cents) + " for " : "") + bulk_text(day.volume_ml);
    };
    add("Today", "yesterday", sales(today) + "; yesterday " + sales(yesterday));
    if (!data.charges) {
        add("By tap", "kegs", tap_volumes_text(data));
    }
    add("Schema", "schema", report.revisions);
    add("Rollout",
        "rollout",
        data.rollout ? split_at(rollout_heading(data.rollout->overview), '\n').front() : "none");
    add("Last backup", "safety", time_with_age(data.backup, data.now));
    add("Lost disk", "", "would cost " + disk_loss_text(health::disk_loss_of(data), data.now));
    if (const auto& unchecked = report.findings.unchecked; !unchecked.empty()) {
        const std::string names = terminal_columns()
                                      ? page::unchecked_text(english_view(), unchecked).plain_text()
                                      : joined(unchecked);
        add("Not checked", "", names + "; `tapline-central doctor` says why");
    }
    if (const auto& accepted = report.findings.accepted; !accepted.empty()) {
        add("Accepted",
            "",
            terminal_columns() ? page::accepted_text(english_view(), accepted).plain_text()
                               : joined(accepted));
    }
    const auto lines = static_cast<std::size_t>(std::ranges::count(text, '\n'));
    const std::size_t max_problem_lines = max_status_lines - std::min(lines, max_status_lines - 4);
    std::size_t most = options.all ? SIZE_MAX : max_problem_lines;
    std::string problems = status_problems_text(report, most);
    while (!options.all && most > 1 && split_at(problems, '\n').size() > max_problem_lines + 1) {
        problems = status_problems_text(report, --most);
    }
    return text + problems;
}

nlohmann::ordered_json status_json(const StatusReport& report, int exit_code) {
    using nlohmann::ordered_json;
    const page::DashboardData& data = report.data;
    const auto if_read = [&](const char* part, const ordered_json& value) {
        return report.is_refused || data.unread.contains(part) ? ordered_json() : value;
    };
    const auto& [fleet, quarantined, today, yesterday] = report.totals;
    auto taps = ordered_json::array();
    for (const page::TapVolume& row : data.tap_volumes) {
        taps.push_back(
            {{"day", row.day},
             {"bar", row.bar},
             {"tap", row.tap_id},
             {"pours", row.pours},
             {"volume_ml", row.volume_ml}}
        );
    }
    return {
        {"critical", report.count(ProblemSeverity::critical)},
        {"warnings", report.count(ProblemSeverity::warning)},
        {"devices",
         if_read(
             "devices",
             {{"total", fleet.devices}, {"online", fleet.online}, {"waiting", fleet.unsent}}
         )},
        {"quarantined_pours", if_read("quarantine", quarantined)},
        {"today",
         if_read("yesterday", {{"charged_cents", today.cents}, {"charged_ml", today.volume_ml}})},
        {"yesterday",
         if_read(
             "yesterday", {{"charged_cents", yesterday.cents}, {"charged_ml", yesterday.volume_ml}}
         )},
        {"charges", if_read("kegs", data.charges)},
        {"taps", data.charges ? ordered_json() : if_read("kegs", taps)},
        {"schema", report.revisions},
        {"rollout",
         data.rollout ? ordered_json(to_string(data.rollout->overview.progress)) : ordered_json()},
        {"last_backup", data.backup.known() ? ordered_json(data.backup.iso_utc()) : ordered_json()},
        {"disk_loss", if_read("", disk_loss_json(health::disk_loss_of(data)))},
        {"problems", problems_json(report.findings.alerts)},
        {"not_checked", report.findings.unchecked},
        {"accepted", report.findings.accepted},
        {"exit_code", exit_code}};
}

void run_central_status(Context& context, const StatusOptions& options) {
    health::IdleTapFinder idle_taps;
    const auto show = [&] {
        const StatusReport report = read_status(context, options, idle_taps);
        context.exit_code = report.count(ProblemSeverity::critical) > 0
                                ? exit_code(ErrorKind::data)
                                : static_cast<int>(report.count(ProblemSeverity::warning) > 0);
        print(context, status_json(report, context.exit_code), status_text(report, options));
    };
    if (options.watch_s == 0) {
        show();
        return;
    }
    watch_output(std::chrono::seconds(options.watch_s), context.json, [&] {
        try {
            show();
        } catch (const Error& error) {
            // A database that is away is what somebody watches for.
            if (error.kind() == ErrorKind::usage) {
                throw;
            }
            print(
                context,
                {{"error", {{"kind", error.code()}, {"message", error.what()}}}},
                render_error(program_name, error)
            );
        }
        std::cout.flush();
    });
}

}  // namespace

void add_status_command(Command& app, Context& context) {
    const auto options = std::make_shared<StatusOptions>();
    Command& command = *add_verb(
        app,
        context,
        "status",
        "show what is wrong, and what to do about it",
        {.examples = {"tapline-central status", "tapline-central status --bar Harbour --watch"},
         .notes = "It reads only the database, where `serve` and `backup take` store what they "
                  "check.\nExit codes: 0 all is well, 1 a warning, 4 the database is unreachable, "
                  "5 a critical problem."}
    );
    add_bar_filter(command, options->bar);
    add_dir_option(command, options->directory, Revisions::postgres)->fallback([] {
        return std::string();
    });
    command.add_flag("--all", options->all, "list every problem");
    command
        .add_option(
            "--watch", options->watch_s, "refresh at this interval, or every 5s without one"
        )
        ->duration(std::chrono::seconds(1))
        ->value_if_bare("5")
        ->in_range(1, 3'600);
    command.callback([&context, options] { run_central_status(context, *options); });
}

}  // namespace tapline::cli
