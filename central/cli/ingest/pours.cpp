// pours list | show | void | amend | seen: find, explain and correct settled pours.
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/ingest/pours_output.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/operator_name.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ingest/pours/input.hpp"
#include "central/ingest/pours/pours_csv.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/pour.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

constexpr const char* pour_id_help =
    "the pour's id from `pours list`, the tap's id for it, or its short id";

struct PourListOptions {
    pours::Filter filter;
    std::optional<std::string> bar;
    std::string zone;
    std::string day;
    std::string from;
    std::string until;
    std::string through;
    bool csv = false;
    std::string amount;
    std::string min_amount;
    std::string max_amount;
    std::vector<std::string> flags;
};

struct PourShowOptions {
    std::string id;
    std::string zone;
};

struct PourCorrectionOptions : Confirmation {
    pours::CorrectionRequest request;
    std::string zone;
    std::string amount;
};

struct PoursSeenOptions {
    std::string id;
    std::vector<std::string> flags;
    bool all = false;
};

/// An unset shell variable must not widen a search or drop a part of a correction.
Option* add_nonblank_option(
    Command& command, const char* name, std::string& value, const char* help
) {
    return command.add_option(name, value, help)->check([](const std::string& text) {
        return std::string(trimmed(text).empty() ? "the value is empty" : "");
    });
}

void add_pours_zone_option(Command& command, std::string& zone) {
    command.add_option("--zone", zone, "the time zone; by default `zone` in [page], or UTC")
        ->type_name("NAME");
}

std::optional<std::int64_t> parse_amount(const Context& context, const std::string& text) {
    return text.empty() ? std::nullopt
                        : std::optional(parse_cents(text, context.settings().page.currency));
}

settle::Flags parse_flag_options(const std::vector<std::string>& names) {
    settle::Flags flags = 0;
    for (const std::string& name : names) {
        flags |= pours::parse_flag(code_of_word("flag.", name));
    }
    return flags;
}

void list_settled_pours(const Context& context, const PourListOptions& options) {
    pours::Filter filter = options.filter;
    filter.flags = parse_flag_options(options.flags);
    filter.min_cents =
        parse_amount(context, options.amount.empty() ? options.min_amount : options.amount);
    filter.max_cents =
        parse_amount(context, options.amount.empty() ? options.max_amount : options.amount);
    pg::Session session = connect_in_zone(context, options.zone);
    use_bar_wording(session);
    if (options.bar || !options.day.empty() || !options.from.empty() || !options.until.empty() ||
        !options.through.empty()) {
        const pours::TypedPeriod period{
            options.day, options.from, options.until, options.through, options.zone.empty()};
        pours::set_days(filter, pours::searched_days(session, period), options.bar);
    }
    const pours::Store store(session);
    if (options.csv) {
        if (const std::string day = pours::archived_before(session, filter); !day.empty()) {
            std::cerr << "Pours before " << day << " have been archived, and are missing here.\n";
        }
        for (pours::PoursCsv csv(filter, false); !csv.is_done() && std::cout;) {
            std::cout << csv.next_lines(store) << std::flush;
        }
        if (!std::cout) {
            throw Error(
                ErrorKind::storage,
                "write_failed",
                "the CSV is incomplete, because it couldn't be written",
                "make room for it, and repeat the command"
            );
        }
        return;
    }
    const pours::SearchPage page = pours::search(store, filter);
    print(
        context,
        pours_output::page_json(page),
        context.json ? "" : pours_output::page_text(session, page)
    );
}

void show_settled_pour(const Context& context, const PourShowOptions& options) {
    pg::Session session = connect_in_zone(context, options.zone);
    use_bar_wording(session);
    const pours::Explanation explanation = pours::explain(pours::Store(session), options.id);
    print(
        context,
        pours_output::explanation_json(explanation),
        pours_output::explanation_text(session, explanation)
    );
}

void correct_settled_pour(const Context& context, const PourCorrectionOptions& options) {
    pours::CorrectionRequest request = options.request;
    request.amount_cents = parse_amount(context, options.amount);
    request.who = operator_name();
    pg::Session session = connect_in_zone(context, options.zone);
    use_bar_wording(session);
    const pours::Store store(session);
    pours::Effect effect = pours::preview_correction(store, request);
    if (!context.json) {
        std::cout << pours_output::effect_text(session, effect) << std::flush;
    }
    std::string outcome = fmt::format(
        "Nothing was done. To apply exactly this, replace --dry-run with --expect {}\n",
        effect.token
    );
    if (effect.changed && !options.dry_run) {
        if (!trimmed(request.reason).empty()) {
            options.require(context, [] { return ""; });  // Scripts see the effect too.
        }
        request.token = effect.token;
        effect = pours::apply_correction(store, request);
        outcome = "The pour is corrected.\n";
    }
    if (!effect.changed) {
        outcome = "The pour has these values already, so nothing was done.\n";
    }
    print(context, pours_output::effect_json(effect, !options.dry_run), outcome);
}

void mark_pours_seen(const Context& context, const PoursSeenOptions& options) {
    pours::SeenRequest request;
    request.who = operator_name();
    if (!options.flags.empty()) {
        request.flags = parse_flag_options(options.flags);
    }
    pg::Session session(context.connect_options());
    std::int64_t marked = 0;
    std::string text;
    if (options.all || !options.flags.empty() || !options.id.empty()) {
        if (!options.id.empty()) {
            request.receipt = pours::find_pour(pours::Store(session), options.id).receipt;
        }
        marked = pours::mark_seen(session, request);
        text = fmt::format("Marked {} as seen.\n", counted(marked, "pour"));
    }
    const auto flags = pours::count_unseen(session);
    const auto gaps = settle::list_gaps(session, settle::GapFilter::unseen);
    auto json = pours_output::unseen_json(flags, gaps);
    json["marked"] = marked;
    print(context, json, text + pours_output::unseen_text(flags, gaps));
}

void add_pours_list(Command& family, Context& context) {
    const auto options = std::make_shared<PourListOptions>();
    pours::Filter& filter = options->filter;
    Command& command = *add_verb(
        family,
        context,
        "list",
        "search the settled pours, newest first",
        {.examples =
             {"tapline-central pours list --card '8C 5E FC 0C' --day 'last friday'",
              "tapline-central pours list --guest Ivanova --min-amount 50",
              "tapline-central pours list --unseen",
              "tapline-central pours list --from 2026-11-01 --through 2026-11-30 --csv"},
         .notes = "Days are each bar's own (docs/reference/bars.md). With --zone they run from "
                  "midnight to midnight."}
    );
    add_nonblank_option(command, "--id", filter.id, pour_id_help);
    add_nonblank_option(command, "--card", filter.card, "a card's number, in any spelling")
        ->type_name("UID");
    add_nonblank_option(command, "--guest", filter.guest, "a guest's key, or parts of the name")
        ->type_name("GUEST");
    command.add_option("--tap", filter.tap_id, "a tap's number")->in_range(0, 2147483647);
    add_bar_filter(command, options->bar);
    add_nonblank_option(command, "--day", options->day, "a date, today, yesterday or 'last friday'")
        ->type_name("DAY");
    add_nonblank_option(command, "--from", options->from, "from this day or time on")
        ->type_name("TIME")
        ->excludes("--day");
    add_nonblank_option(command, "--until", options->until, "before this day or time")
        ->type_name("TIME")
        ->excludes("--day");
    add_nonblank_option(command, "--through", options->through, "the last day, which counts too")
        ->type_name("DAY")
        ->excludes("--day")
        ->excludes("--until");
    add_pours_zone_option(command, options->zone);
    add_nonblank_option(command, "--amount", options->amount, "exactly this amount, such as 86.40")
        ->money();
    add_nonblank_option(command, "--min-amount", options->min_amount, "at least this amount")
        ->money()
        ->excludes("--amount");
    add_nonblank_option(command, "--max-amount", options->max_amount, "at most this amount")
        ->money()
        ->excludes("--amount");
    command.add_option("--flag", options->flags, "any of these flags, such as overdrawn")
        ->delimiter(',');
    command.add_flag("--unseen", filter.unseen, "only pours with a flag that nobody has seen");
    command.add_flag("--corrected", filter.corrected, "only voided and amended pours");
    command.add_option("--limit", filter.limit, "show at most N pours")
        ->in_range(std::int64_t{1}, pours::max_page_size)
        ->type_name("N")
        ->capture_default_str();
    command.add_option(
        "--after", filter.after, "continue at the `next` of the previous page's JSON"
    );
    command.add_flag("--csv", options->csv, "print all that match as CSV for a spreadsheet")
        ->excludes("--json")
        ->excludes("--limit")
        ->excludes("--after");
    command.callback([&context, options] { list_settled_pours(context, *options); });
}

void add_pours_show(Command& family, Context& context) {
    const auto options = std::make_shared<PourShowOptions>();
    Command& command = *add_verb(
        family,
        context,
        "show",
        "explain a charge: its device, time, guest, keg, price and corrections",
        {.examples = {"tapline-central pours show ID"}}
    );
    command.add_option("id", options->id, pour_id_help)->required();
    add_pours_zone_option(command, options->zone);
    command.callback([&context, options] { show_settled_pour(context, *options); });
}

void add_pour_correction_options(
    Command& command, Context& context, const std::shared_ptr<PourCorrectionOptions>& options
) {
    command.add_option("id", options->request.id, pour_id_help)->required();
    command
        .add_option(
            "--reason",
            options->request.reason,
            "the reason to record; required except with --dry-run"
        )
        ->type_name("WHY");
    options->add_to(command);
    add_nonblank_option(
        command,
        "--expect",
        options->request.token,
        "refuse unless the effect is still that of this --dry-run"
    )
        ->type_name("TOKEN");
    add_pours_zone_option(command, options->zone);
    command.callback([&context, options] { correct_settled_pour(context, *options); });
}

void add_pours_void(Command& family, Context& context) {
    const auto options = std::make_shared<PourCorrectionOptions>();
    options->request.kind = pours::CorrectionKind::void_pour;
    Command& command = *add_verb(
        family,
        context,
        "void",
        "strike a pour: refund it, and put its volume back into the keg",
        {.examples = {"tapline-central pours void ID --reason 'the meter counted gas'"},
         .notes = "To refund beer that did leave the keg, use `pours amend --amount 0`."}
    );
    add_pour_correction_options(command, context, options);
}

void add_pours_amend(Command& family, Context& context) {
    const auto options = std::make_shared<PourCorrectionOptions>();
    pours::CorrectionRequest& request = options->request;
    Command& command = *add_verb(
        family,
        context,
        "amend",
        "change a pour's guest, keg, volume or amount",
        {.examples =
             {"tapline-central pours amend ID --guest Petrov --reason 'cards were mixed up'",
              "tapline-central pours amend ID --volume 300 --dry-run"},
         .notes = "Another volume or keg changes the amount too, unless you give --amount."}
    );
    add_nonblank_option(command, "--guest", request.guest, "the key or name of the guest who pays")
        ->type_name("GUEST");
    add_nonblank_option(command, "--card", request.card, "charge whoever had this card at the time")
        ->type_name("UID")
        ->excludes("--guest");
    add_nonblank_option(command, "--keg", request.keg_id, keg_option_help)->type_name("KEG");
    add_volume_option(command, context, "--volume", request.volume_ml, "the volume poured")
        ->in_range(std::int64_t{0}, max_volume_ml);
    add_nonblank_option(command, "--amount", options->amount, "what it costs, such as 4.50")
        ->money();
    add_pour_correction_options(command, context, options);
}

void add_pours_seen(Command& family, Context& context) {
    const auto options = std::make_shared<PoursSeenOptions>();
    Command& command = *add_verb(
        family,
        context,
        "seen",
        "mark flags as seen, and show what is still unseen",
        {.examples = {"tapline-central pours seen", "tapline-central pours seen --flag overdrawn"},
         .notes = "Without arguments, it marks nothing."}
    );
    const Option* id = add_nonblank_option(command, "id", options->id, "only this pour");
    command.add_option("--flag", options->flags, "only these flags")
        ->delimiter(',')
        ->one_value_per_use();
    command.add_flag("--all", options->all, "the flags of all pours")->excludes(id);
    command.callback([&context, options] { mark_pours_seen(context, *options); });
}

}  // namespace

void add_pours_commands(Command& app, Context& context) {
    Command& family = *app.add_subcommand("pours", "find, explain and correct settled pours");
    family.footer(
        {.examples =
             {"tapline-central pours list --card 8c5efc0c --day 'last friday'",
              "tapline-central pours void ID --reason 'the meter counted gas'"}}
    );
    family.require_subcommand();
    add_pours_list(family, context);
    add_pours_show(family, context);
    add_pours_void(family, context);
    add_pours_amend(family, context);
    add_pours_seen(family, context);
}

}  // namespace tapline::cli
