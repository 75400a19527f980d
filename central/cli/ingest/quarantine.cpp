// quarantine list | show | retry | resolve | write-off | dismiss: pours that wait for a person.
#include "central/ingest/settle/quarantine/quarantine.hpp"

#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/ingest/lost_entries.hpp"
#include "central/cli/ingest/quarantine_output.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/operator_name.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/actions/quarantine_actions.hpp"
#include "central/ingest/fleet/devices/retire.hpp"
#include "central/ingest/pours/input.hpp"
#include "central/ingest/pours/names.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/json_mapping.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/pour.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"
#include "common/system/output.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

constexpr std::int64_t retry_page = 500;

struct QuarantineOptions : Confirmation {
    std::string code;
    std::string journal_id;
    std::int64_t id = 0;
    std::int64_t limit = 100;
    bool all = false;
    bool dismissed = false;
    std::string reason;
    settle::Override instead;
    std::string guest;
    std::optional<std::string> price;
    std::optional<std::int64_t> candidate;
    std::vector<std::string> values;
};

settle::OperatorWord word_of(const Context& context, const QuarantineOptions& options) {
    settle::OperatorWord word;
    word.who = operator_name();
    word.reason = options.dry_run ? "preview" : printable(options.reason, 1'000);
    word.price_from_journal = context.settings().price_from_journal;
    word.guess_uncertain = context.settings().guess_uncertain;
    return word;
}

/// `status` prints a code with spaces.
std::string code_of(QuarantineOptions options) {
    std::ranges::replace(options.code, ' ', '_');
    return options.code;
}

/// Times for people are in the bar's zone.
pg::Session connect_for_display(const Context& context) {
    return context.json ? pg::Session(context.connect_options()) : connect_in_zone(context, "");
}

void list_waiting(const Context& context, const QuarantineOptions& options) {
    pg::Session session = connect_for_display(context);
    settle::QuarantineFilter filter;
    filter.code = code_of(options);
    filter.journal_id = fleet::complete_journal_id(session, options.journal_id);
    filter.dismissed = options.dismissed;
    filter.newest_first = !context.json;  // scripts rely on the order by id
    filter.limit = options.limit;
    const auto items = settle::list_quarantine(session, filter);
    const QuarantinePrinter printer(session, word_of(context, options));
    const auto lost = items.empty() ? std::vector<settle::LostEntry>() : printer.lost_entries();
    if (context.json) {
        auto json = Json::array();
        for (const auto& item : items) {
            json.push_back(quarantine_item_json(item));
        }
        const Json lost_json = lost ? lost_entries_json(*lost) : Json();
        std::cout << json_text(Json{{"quarantine", json}, {"lost", lost_json}}) << '\n';
        return;
    }
    if (items.empty()) {
        std::cout << (filter.code.empty() ? "No pours are waiting.\n" : "None has this code.\n");
        return;
    }
    std::cout << printer.list_text(items);
    if (static_cast<std::int64_t>(items.size()) == options.limit) {
        std::cout << fmt::format("(the newest {}; --limit N shows more)\n", options.limit);
    }
    if (!lost) {
        std::cout << "The bar's tables can't be read now, so lost guests and kegs aren't listed.\n";
    }
    std::cout
        << (lost && !lost->empty()
                ? "\n" + lost_entries_text(session, printer, *lost)
                : fmt::format("Next: tapline-central quarantine show {}\n", items.front().id));
}

void show_waiting(const Context& context, const QuarantineOptions& options) {
    pg::Session session = connect_for_display(context);
    const auto item = settle::find_quarantined(session, options.id);
    const QuarantinePrinter printer(session, word_of(context, options));
    std::cout
        << (context.json ? json_text(printer.details_json(item)) + '\n'
                         : terminal_text(printer.details_text(item)));
}

/// Exit code 5 tells that pours still wait.
void print_results(
    Context& context,
    pg::Session& session,
    const std::vector<settle::MoveResult>& results,
    bool is_preview = false
) {
    const QuarantinePrinter printer(session, {});
    auto json = Json::array();
    std::size_t waiting = 0;
    for (const auto& result : results) {
        waiting += result.outcome == "waiting" ? 1U : 0U;
        json.push_back(QuarantinePrinter::result_json(result));
        if (!context.json) {
            std::cout << printer.result_text(result, is_preview);
        }
    }
    if (context.json) {
        Json answer{{"results", json}, {"waiting", waiting}};
        if (is_preview) {
            answer["dry_run"] = true;
        }
        std::cout << json_text(answer) << '\n';
    } else if (is_preview) {
        std::cout << "Nothing was changed.\n";
    } else if (results.empty()) {
        std::cout << "No pours are waiting.\n";
    }
    if (waiting > 0) {
        context.exit_code = exit_code(ErrorKind::data);
    }
}

void retry(Context& context, const QuarantineOptions& options) {
    const bool many = options.all || !options.code.empty();
    if (many == (options.id != 0)) {
        throw Error(
            ErrorKind::usage,
            "usage",
            "give either an ID, or --all or --code",
            "see `quarantine retry --help`"
        );
    }
    pg::Session session(context.connect_options());
    const auto word = word_of(context, options);
    if (!many) {
        print_results(context, session, {actions::decide(session, options.id, {.word = word})});
        return;
    }
    std::vector<settle::MoveResult> results;
    settle::QuarantineFilter filter;
    filter.code = code_of(options);
    filter.limit = retry_page;
    settle::retry_all(session, filter, word, [&results](const settle::MoveResult& result) {
        results.push_back(result);
    });
    print_results(context, session, results);
}

/// Text that matches no name is passed on as a key, which settling looks up.
std::string payer_key(pg::Session& session, const std::string& key_or_name) {
    const auto guests =
        pours::find_one_guest(session, *bar::choose_rules(session).rules, key_or_name);
    return guests.empty() ? key_or_name : guests.begin()->first;
}

settle::Override override_of(
    pg::Session& session, const QuarantineOptions& options, const settle::OperatorWord& word
) {
    auto instead = options.instead;
    for (const std::string& text : options.values) {
        const std::size_t equals = text.find('=');
        if (equals == 0 || equals == std::string::npos || !is_valid_utf8(text)) {
            throw Error(
                ErrorKind::usage, "usage", "--value takes NAME=VALUE", "write --value foam_ml=12"
            );
        }
        instead.values.push_back({text.substr(0, equals), Text{text.substr(equals + 1)}});
    }
    if (!options.guest.empty()) {
        instead.given.guest_id = payer_key(session, options.guest);
    }
    if (options.price) {
        instead.given.price_cents_per_liter = parse_cents(*options.price, local_style().currency);
    }
    if (options.candidate) {
        instead.given = actions::find_candidate(
            session, options.id, {.word = word, .instead = instead}, *options.candidate
        );
    }
    return instead;
}

/// --card charges whoever held the card at the pour's time. If somebody else holds it today, the
/// operator may mean that guest.
void warn_of_former_holder(pg::Session& session, const settle::Preview& preview) {
    if (preview.guest_id.empty()) {
        return;
    }
    const std::string holder = settle::current_card_holder(session, preview.card_uid);
    if (holder.empty() || holder == preview.guest_id) {
        return;
    }
    const QuarantinePrinter printer(session, {});
    std::cerr << fmt::format(
        "This charges {} to {}, who held the card at the pour's time. Today it belongs to {}; "
        "--guest names the payer.\n",
        settle::money_text(preview.amount_cents),
        printer.guest_text(preview.guest_id),
        printer.guest_text(holder)
    );
}

void resolve_lost(Context& context, const QuarantineOptions& options) {
    const bool is_guest = !options.guest.empty();
    if (is_guest != options.instead.keg_id.empty()) {
        throw Error(
            ErrorKind::usage,
            "usage",
            "--all needs either --guest or --keg",
            "`tapline-central quarantine list` prints a command for each lost guest and keg"
        );
    }
    pg::Session session(context.connect_options());
    const auto word = word_of(context, options);
    const settle::Replacement replacement{
        options.id,
        is_guest ? settle::LostKind::guest : settle::LostKind::keg,
        is_guest ? payer_key(session, options.guest) : options.instead.keg_id};
    const auto results_of = [&](const std::vector<settle::Preview>& effects, bool is_done) {
        std::vector<settle::MoveResult> results;
        for (const settle::Preview& one : effects) {
            results.push_back(one.result);
            results.back().pour_id = is_done ? one.result.pour_id : "";
        }
        return results;
    };
    std::optional<std::string> shown = options.dry_run ? std::optional("") : std::nullopt;
    options.require(context, [&] {
        const QuarantinePrinter printer(session, word);
        const auto effects = actions::replace_lost(session, replacement, word, "");
        shown = actions::mark_of(effects);
        std::string text;
        for (const settle::MoveResult& result : results_of(effects, false)) {
            text += printer.result_text(result, true);
        }
        const std::string& key = replacement.new_key;
        return text + fmt::format(
                          "All these pours will name {}.\n",
                          is_guest ? printer.guest_text(key) : printer.keg_text(key)
                      );
    });
    const auto effects = actions::replace_lost(session, replacement, word, shown);
    const bool is_done = !shown || actions::mark_of(effects) == *shown;
    print_results(context, session, results_of(effects, is_done), !is_done);
    if (!is_done && !options.dry_run) {
        std::cerr << "The effect has changed since you were asked. Repeat the command.\n";
        context.exit_code = exit_code(ErrorKind::data);
    }
}

void decide(Context& context, const QuarantineOptions& options, actions::Verdict verdict) {
    pg::Session session(context.connect_options());
    const auto word = word_of(context, options);
    const actions::Decision decision{verdict, word, override_of(session, options, word)};
    const auto preview = [&] { return actions::preview(session, options.id, decision); };
    if (!options.instead.card_uid.empty() && decision.instead.given.guest_id.empty()) {
        warn_of_former_holder(session, preview());
    }
    const QuarantinePrinter printer(session, word);
    std::optional<std::string> shown;
    if (options.asks(context)) {
        const settle::Preview effect = preview();
        shown = actions::mark_of(effect);
        const std::string text = printer.result_text(effect.result, true);
        // A pour that goes on waiting leaves nothing to confirm.
        if (effect.result.outcome != "waiting") {
            options.require(context, [&] {
                return verdict == actions::Verdict::resolve
                           ? text
                           : printer.list_text({settle::find_quarantined(session, options.id)}) +
                                 text + "This is final.\n";
            });
        }
    }
    const auto result =
        options.dry_run ? preview().result : actions::decide(session, options.id, decision, shown);
    print_results(context, session, {result}, options.dry_run);
    if (!context.json && result.code == settle::assignment_uncertain_code) {
        // The numbers must be those that --candidate takes, which excludes --guest, --keg and
        // --price.
        auto recorded = options.instead;
        recorded.keg_id.clear();
        std::cout << printer.candidates_text(
            settle::candidates_of(session, options.id, word, recorded)
        );
    }
}

void add_looking_verbs(Command& family, Context& context) {
    const auto options = std::make_shared<QuarantineOptions>();
    Command* verb = add_verb(
        family,
        context,
        "list",
        "list the pours that wait in quarantine, newest first; with --json oldest first",
        {.examples = {"tapline-central quarantine list --code unknown_card"}}
    );
    verb->add_option("--code", options->code, "only this code");
    verb->add_option("--journal", options->journal_id, "only this journal")->type_name("UUID");
    verb->add_option("--limit", options->limit, "show at most N pours")
        ->in_range(std::int64_t{1}, settle::max_listed)
        ->type_name("N");
    verb->add_flag("--dismissed", options->dismissed, "include dismissed pours");
    verb->callback([&context, options] { list_waiting(context, *options); });

    const auto shown = std::make_shared<QuarantineOptions>();
    verb = add_verb(
        family,
        context,
        "show",
        "show one pour in full, with its amount, candidates and decisions",
        {.examples = {"tapline-central quarantine show 17"}}
    );
    verb->add_option("id", shown->id, "a pour's id from `quarantine list`")->required();
    verb->callback([&context, shown] { show_waiting(context, *shown); });
}

void add_retry_verb(Command& family, Context& context) {
    const auto options = std::make_shared<QuarantineOptions>();
    Command* verb = add_verb(
        family,
        context,
        "retry",
        "retry settling after you have corrected the card, tap or keg",
        {.examples =
             {"tapline-central quarantine retry 17",
              "tapline-central quarantine retry --code unknown_card"},
         .notes = "Exit code 5: some pours still wait."}
    );
    verb->add_option("id", options->id, "a pour's id from `quarantine list`");
    verb->add_flag("--all", options->all, "retry all waiting pours");
    verb->add_option("--code", options->code, "retry all waiting pours with this code");
    options->reason = "retried";
    verb->add_option("--reason", options->reason, "the reason to record")->type_name("WHY");
    verb->callback([&context, options] { retry(context, *options); });
}

void add_pour_value_options(Command& command, const Context& context, QuarantineOptions& options) {
    command.add_option("id", options.id, "a pour's id from `quarantine list`")->required();
    command.add_option("--tap", options.instead.tap_id, "the number of the tap to use instead")
        ->in_range(0, 2147483647);
    add_volume_option(command, context, "--volume", options.instead.volume_ml, "the volume poured")
        ->in_range(std::int64_t{0}, max_volume_ml);
    command.add_option("--keg", options.instead.keg_id, keg_option_help)->type_name("KEG");
    options.add_to(command, add_reason_option(command, options.reason));
}

void add_resolve_command(Command& family, Context& context) {
    const auto options = std::make_shared<QuarantineOptions>();
    Command* verb = add_verb(
        family,
        context,
        "resolve",
        "settle a pour manually, with the guest, volume, keg or price that you specify",
        {.examples =
             {"tapline-central quarantine resolve 17 --card 8c5efc0c --reason 'worn card' "
              "--dry-run",
              "tapline-central quarantine resolve 18 --volume 400 --reason 'it came as 400.5 ml'",
              "tapline-central quarantine resolve 19 --guest Lovelace --reason 'card entered late'",
              "tapline-central quarantine resolve 20 --candidate 2 --reason 'after the keg change'",
              "tapline-central quarantine resolve 21 --all --guest Hopper --reason 'entered "
              "again'"},
         .notes = "A pour that staff booked by hand replaces that booking, so the guest pays "
                  "once.\nExit code 5: the pour still waits."}
    );
    add_pour_value_options(*verb, context, *options);
    verb->add_option(
            "--card", options->instead.card_uid, "a card_uid; its holder at the pour's time pays"
    )
        ->type_name("UID");
    verb->add_option(
            "--guest", options->guest, "the payer's key, or a name that only one guest has"
    )
        ->type_name("GUEST")
        ->check([](const std::string& text) {
            return trimmed(text).empty() ? "must not be blank" : "";
        });
    verb->add_option("--price", options->price, "the price per litre, such as 9.50")->money();
    verb->add_option(
            "--candidate", options->candidate, "a candidate's number from `quarantine show`"
    )
        ->in_range(1, 2147483647)
        ->type_name("N")
        ->excludes("--guest")
        ->excludes("--keg")
        ->excludes("--price");
    verb->add_option("--value", options->values, "the value for an added column; may be repeated")
        ->type_name("NAME=VALUE")
        ->one_value_per_use();
    verb->add_flag(
        "--separate",
        options->instead.separate,
        "charge in full: what was booked earlier was other beer"
    );
    Option* all = verb->add_flag(
        "--all", options->all, "with --guest or --keg: all pours of this pour's lost guest or keg"
    );
    for (const char* other :
         {"--card", "--tap", "--volume", "--price", "--candidate", "--value", "--separate"}) {
        all->excludes(other);
    }
    verb->callback([&context, options] {
        options->all ? resolve_lost(context, *options)
                     : decide(context, *options, actions::Verdict::resolve);
    });
}

void add_write_off_commands(Command& family, Context& context) {
    const auto options = std::make_shared<QuarantineOptions>();
    Command* verb = add_verb(
        family,
        context,
        "write-off",
        "charge nobody, and deduct the beer from its keg",
        {.examples =
             {"tapline-central quarantine write-off 17 --reason 'line cleaning'",
              "tapline-central quarantine write-off 18 --volume 0 --reason 'only water flowed'"}}
    );
    add_pour_value_options(*verb, context, *options);
    verb->callback([&context, options] { decide(context, *options, actions::Verdict::write_off); });

    const auto dismissed = std::make_shared<QuarantineOptions>();
    verb = add_verb(
        family,
        context,
        "dismiss",
        "keep the pour but charge nobody (in production, only salvage reports can be dismissed)",
        {.examples = {"tapline-central quarantine dismiss 17 --reason 'cleaning water'"}}
    );
    verb->add_option("id", dismissed->id, "a pour's id from `quarantine list`")->required();
    dismissed->add_to(*verb, add_reason_option(*verb, dismissed->reason));
    verb->callback([&context, dismissed] { decide(context, *dismissed, actions::Verdict::dismiss); }
    );
}

}  // namespace

void add_quarantine_verbs(Command& app, Context& context) {
    Command* family =
        app.add_subcommand("quarantine", "manage pours that wait for an operator's decision");
    family->footer(
        {.examples = {"tapline-central quarantine list", "tapline-central quarantine retry --all"}}
    );
    family->require_subcommand();
    add_looking_verbs(*family, context);
    add_retry_verb(*family, context);
    add_resolve_command(*family, context);
    add_write_off_commands(*family, context);
}

}  // namespace tapline::cli
