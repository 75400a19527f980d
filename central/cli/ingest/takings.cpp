#include "central/cli/ingest/takings.hpp"

#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/pours/takings_csv.hpp"
#include "common/counted.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

struct TakingsOptions {
    pours::TakingsRequest request;
    bool csv = false;
};

nlohmann::ordered_json with_takings(nlohmann::ordered_json json, const pours::TakingsSum& sum) {
    json["pours"] = sum.pours;
    json["charged_ml"] = sum.charged_ml;
    json["charged_cents"] = sum.charged_cents;
    return json;
}

nlohmann::ordered_json takings_json(const pours::TakingsReport& report, const std::string& by) {
    auto rows = nlohmann::ordered_json::array();
    for (const pours::TakingsRow& row : report.rows) {
        rows.push_back(with_takings({{"day", row.day}, {"bar", row.bar}}, row.sum));
        rows.back()["complete"] = row.is_complete;
    }
    auto unsent = nlohmann::ordered_json::array();
    for (const auto& [device, bar, first_day, last_day, waiting_pours] : report.unsent) {
        unsent.push_back(
            {{"device", device},
             {"bar", bar},
             {"from", first_day},
             {"to", last_day},
             {"waiting_pours", waiting_pours}}
        );
    }
    auto bars = nlohmann::ordered_json::array();
    for (const pours::TakingsRow& row : report.bar_totals) {
        bars.push_back(with_takings({{"bar", row.bar}}, row.sum));
    }
    auto differences = nlohmann::ordered_json::array();
    for (const auto& [day, bar, cause, sum] : report.differences) {
        differences.push_back(with_takings({{"day", day}, {"bar", bar}, {"cause", cause}}, sum));
    }
    auto groups = nlohmann::ordered_json::array();
    for (const auto& [name, bar, sum] : report.groups) {
        groups.push_back(with_takings({{"name", name}, {"bar", bar}}, sum));
    }
    return {
        {"from", report.from},
        {"to", report.until},
        {"by", by},
        {"rows", rows},
        {"groups", groups},
        {"bars", bars},
        {"total", with_takings({}, report.total)},
        {"quarantined_pours", report.quarantined_pours},
        {"incomplete_through", report.incomplete_through},
        {"complete", report.is_complete()},
        {"unsent", unsent},
        {"differences", differences},
        {"bar_table", with_takings({}, report.total_in_bar_table())}};
}

std::string takings_text(const pours::TakingsReport& report, const std::string& by, bool charges) {
    std::string text = fmt::format(
        "{} from {} to {}\n", charges ? "Takings" : "Volumes", report.from, report.until
    );
    std::vector<TextTable::Column> columns{
        {by, by == "beer" ? 24U : 10U},
        {"pours", 9, TextTable::right},
        {"litres", 12, TextTable::right},
        {charges ? "amount" : "", charges ? 12U : 0U, TextTable::right, 2},
        {"bar"}};
    if (local_style().units != Units::metric) {
        columns.at(2).title = "gallons";
    }
    const TextTable table(std::move(columns));
    const auto line = [&](std::string_view day, const pours::TakingsRow& row) {
        return table.row(
            day,
            row.sum.pours,
            bulk_measure(row.sum.charged_ml, local_style().units, 3).number(),
            charges ? amount_text(row.sum.charged_cents) : "",
            (row.bar.empty() ? "(no bar)" : printable(row.bar)) +
                (row.is_complete ? "" : "  (incomplete)")
        );
    };
    text += report.rows.empty() ? "no settled pours\n" : table.header();
    for (const auto& [name, bar, sum] : report.groups) {
        text += line(
            name.empty() ? "(not known)" : printable(name), {"", bar, sum, report.is_complete()}
        );
    }
    for (const pours::TakingsRow& row : report.rows) {
        text += report.grouping.empty() ? line(row.day, row) : "";
    }
    if (std::max(report.rows.size(), report.groups.size()) > report.bar_totals.size()) {
        for (const pours::TakingsRow& row : report.bar_totals) {
            text += line("total", row);
        }
    }
    if (report.bar_totals.size() > 1) {
        text += line("total", {"", "(all bars)", report.total, report.is_complete()});
    }
    if (!report.differences.empty()) {
        text += "\nThe bar's own table of pours has besides:\n";
        for (const auto& [day, bar, cause, sum] : report.differences) {
            const std::string why = english_view().translate("difference." + cause).plain_text();
            text += line(day, {"", fmt::format("{}{}{}", bar, bar.empty() ? "" : ": ", why), sum});
        }
        text += line("total", {"", "(with the takings)", report.total_in_bar_table()});
    }
    return text;
}

void run_takings(Context& context, const TakingsOptions& options) {
    pg::Session session = connect_in_zone(context, "");
    const pours::TakingsReport report = pours::read_takings(session, options.request);
    const std::string& by = options.request.by;
    if (options.csv) {
        std::cout << pours::takings_csv(report);
    } else {
        print(
            context,
            takings_json(report, by),
            takings_text(report, by, report.total.charged_cents != 0 || !bar::only_records(session))
        );
    }
    if (report.quarantined_pours > 0) {
        std::cerr << fmt::format(
            "Not counted: {} in quarantine (`tapline-central quarantine list`).\n",
            counted(report.quarantined_pours, "pour")
        );
    }
    for (const pours::UnsentPours& unsent : report.unsent) {
        std::cerr << unsent_pours_text(unsent);
        context.exit_code = 1;
    }
    if (report.incomplete_through) {
        std::cerr << fmt::format(
            "The sums up to {} are incomplete: pours that were archived before the revision "
            "t0021_bar_days are only in their archive files.\n",
            *report.incomplete_through
        );
        context.exit_code = 1;
    }
}

}  // namespace

std::string unsent_pours_text(const pours::UnsentPours& unsent) {
    const std::string days =
        unsent.first_day + (unsent.last_day == unsent.first_day ? "" : " to " + unsent.last_day);
    const std::string why =
        unsent.waiting_pours > 0
            ? "it last reported " + counted(unsent.waiting_pours, "waiting pour")
            : "it is silent";
    return fmt::format(
        "Incomplete: {} may still hold pours of {}; {}.\n", printable(unsent.device), days, why
    );
}

void add_takings_command(Command& app, Context& context) {
    const auto options = std::make_shared<TakingsOptions>();
    pours::TakingsRequest& request = options->request;
    Command& command = *add_verb(
        app,
        context,
        "takings",
        "show each bar's takings; exit 1 if they are incomplete",
        {.examples =
             {"tapline-central takings --day yesterday",
              "tapline-central takings --from 2026-01-01 --through 2026-12-31 --by month --csv"},
         .notes = "Each bar's day ends at its closing time (docs/reference/bars.md)."}
    );
    command.add_option("--from", request.from, "the first day; by default 30 days are shown")
        ->type_name("DAY");
    command
        .add_option("--through", request.until, "the last day, such as 2026-11-20; default: today")
        ->type_name("DAY");
    const auto one_day = [&request](const std::string& day) { request.from = request.until = day; };
    command.add_option_function("--day", one_day, "only this day")
        ->type_name("DAY")
        ->excludes("--from")
        ->excludes("--through");
    add_bar_filter(command, request.bar);
    command.add_option("--by", request.by, "what a row sums up")
        ->one_of({"day", "week", "month", "beer", "tap"})
        ->capture_default_str();
    command.add_flag("--csv", options->csv, "print CSV for a spreadsheet")->excludes("--json");
    command.callback([&context, options] { run_takings(context, *options); });
}

}  // namespace tapline::cli
