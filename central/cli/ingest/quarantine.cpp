// quarantine list | show | retry | resolve | dismiss: pours that wait for a person.
#include "central/ingest/settle/quarantine.hpp"

#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/support/context.hpp"
#include "central/cli/support/operator_name.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/json_mapping.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/pour.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

constexpr std::int64_t retry_page = 500;

struct QuarantineOptions {
    std::string code;
    std::string journal_id;
    std::int64_t id = 0;
    std::int64_t limit = 100;
    bool all = false;
    bool dismissed = false;
    std::string reason;
    settle::Override instead;
    std::int64_t tap_id = 0;
    std::int64_t volume_ml = -1;
};

settle::OperatorWord word_of(const Context& context, const QuarantineOptions& options) {
    settle::OperatorWord word;
    word.who = operator_name();
    word.reason = printable(options.reason, 1'000);
    word.price_from_journal = context.settings().price_from_journal;
    return word;
}

Json item_json(const settle::QuarantineItem& item) {
    auto raw = try_parse_json<Json>(item.raw);
    Json json{
        {"id", item.id},
        {"controller", item.controller},
        {"journal_id", item.journal_id},
        {"epoch", item.epoch},
        {"seq", item.seq},
        {"revision", item.revision},
        {"code", item.code},
        {"detail", item.detail},
        {"state", item.state},
        {"client_tx_id", item.client_tx_id},
        {"created_at", item.created_at},
    };
    json["row"] = raw.is_discarded() ? Json(nullptr) : std::move(raw);
    return json;
}

Json result_json(const settle::MoveResult& result) {
    Json json{{"id", result.id}, {"outcome", result.outcome}};
    if (!result.code.empty()) {
        json["code"] = result.code;
        json["detail"] = result.detail;
    }
    if (!result.pour_id.empty()) {
        json["pour_id"] = result.pour_id;
    }
    return json;
}

std::string result_line(const settle::MoveResult& result) {
    if (result.outcome == "waiting") {
        return fmt::format(
            "{}: still waiting, {}: {}{}",
            result.id,
            result.code,
            result.detail,
            result.code.starts_with("volume_")
                ? "; give the volume poured with `resolve --volume ML`"
                : ""
        );
    }
    if (result.outcome == "duplicate") {
        return fmt::format(
            "{}: the table pours already has this pour ({}), so nobody was charged",
            result.id,
            result.pour_id
        );
    }
    if (result.outcome == "settled" && !result.pour_id.empty()) {
        return fmt::format("{}: settled as {}", result.id, result.pour_id);
    }
    return fmt::format("{}: {}", result.id, result.outcome);
}

pg::Session connect(const Context& context) {
    pg::Session session(context.connect_options());
    settle::require_quarantine(session);
    return session;
}

void list_waiting(const Context& context, const QuarantineOptions& options) {
    pg::Session session = connect(context);
    settle::QuarantineFilter filter;
    filter.code = options.code;
    filter.journal_id = options.journal_id;
    filter.dismissed = options.dismissed;
    filter.newest_first = !context.json;  // scripts rely on the order by id
    filter.limit = options.limit;
    const auto items = settle::list_quarantine(session, filter);
    if (context.json) {
        auto json = Json::array();
        for (const auto& item : items) {
            json.push_back(item_json(item));
        }
        std::cout << json_text(Json{{"quarantine", json}}) << '\n';
        return;
    }
    if (items.empty()) {
        std::cout << "No pours are waiting.\n";
        return;
    }
    const TextTable table(
        {{"ID", 8, TextTable::right, 2},
         {"CODE", 26},
         {"CONTROLLER", 16},
         {"SEQ", 8, TextTable::right, 2},
         {"DETAIL"}}
    );
    std::cout << table.header();
    for (const auto& item : items) {
        const std::string detail = printable(item.detail, 100);
        std::cout << table.row(item.id, item.code, item.controller, item.seq, detail);
    }
    if (static_cast<std::int64_t>(items.size()) == options.limit) {
        std::cout << fmt::format("(the newest {}; --limit N shows more)\n", options.limit);
    }
}

void show_waiting(const Context& context, const QuarantineOptions& options) {
    pg::Session session = connect(context);
    const auto item = settle::find_quarantined(session, options.id);
    const auto decisions = settle::decisions_on(session, options.id);
    auto json = item_json(item);
    json["decisions"] = Json::array();
    for (const auto& past : decisions) {
        json["decisions"].push_back(
            {{"at", past.decided_at},
             {"who", past.who},
             {"action", past.action},
             {"reason", past.reason},
             {"outcome", past.outcome}}
        );
    }
    // One layout for people and one for programs; the row itself is JSON in both.
    std::cout << json_text(json, context.json ? -1 : 2) << '\n';
}

/// Exit code 5 tells that pours still wait.
void print_results(Context& context, const std::vector<settle::MoveResult>& results) {
    auto json = Json::array();
    std::size_t waiting = 0;
    for (const auto& result : results) {
        waiting += result.outcome == "waiting" ? 1U : 0U;
        json.push_back(result_json(result));
        if (!context.json) {
            std::cout << result_line(result) << '\n';
        }
    }
    if (context.json) {
        std::cout << json_text(Json{{"results", json}, {"waiting", waiting}}) << '\n';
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
    pg::Session session = connect(context);
    const auto word = word_of(context, options);
    if (!many) {
        print_results(context, {settle::retry_quarantined(session, options.id, word)});
        return;
    }
    std::vector<settle::MoveResult> results;
    settle::QuarantineFilter filter;
    filter.code = options.code;
    filter.limit = retry_page;
    settle::retry_all(session, filter, word, [&results](const settle::MoveResult& result) {
        results.push_back(result);
    });
    print_results(context, results);
}

void resolve(Context& context, const QuarantineOptions& options) {
    auto instead = options.instead;
    if (options.tap_id != 0) {
        instead.tap_id = options.tap_id;
    }
    if (options.volume_ml >= 0) {
        instead.volume_ml = options.volume_ml;
    }
    pg::Session session = connect(context);
    const bool is_key =
        instead.keg_id.empty() || is_uuid(instead.keg_id) || revision::has_own_tables(session);
    if (!is_key) {
        throw Error(
            ErrorKind::usage,
            "usage",
            "--keg isn't a UUID in lower case",
            "use a keg_id from the kegs table"
        );
    }
    const auto word = word_of(context, options);
    print_results(context, {settle::resolve_quarantined(session, options.id, instead, word)});
}

void dismiss(Context& context, const QuarantineOptions& options) {
    pg::Session session = connect(context);
    const auto word = word_of(context, options);
    print_results(context, {settle::dismiss_quarantined(session, options.id, word)});
}

void add_looking_verbs(Command& family, Context& context) {
    const auto options = std::make_shared<QuarantineOptions>();
    Command* verb = add_verb(
        family,
        context,
        "list",
        "list the pours that wait in quarantine, newest first; with --json oldest first",
        "Example:\n  tapline-central quarantine list --code unknown_card"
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
        "show one pour in full, with the decisions on it",
        "Example:\n  tapline-central quarantine show 17"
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
        "Examples:\n"
        "  tapline-central quarantine retry 17\n"
        "  tapline-central quarantine retry --code unknown_card\n"
        "Exit code 5: some pours still wait."
    );
    verb->add_option("id", options->id, "a pour's id from `quarantine list`");
    verb->add_flag("--all", options->all, "retry all waiting pours");
    verb->add_option("--code", options->code, "retry all waiting pours with this code");
    options->reason = "retried";
    verb->add_option("--reason", options->reason, "the reason to record");
    verb->callback([&context, options] { retry(context, *options); });
}

void add_deciding_verbs(Command& family, Context& context) {
    const auto options = std::make_shared<QuarantineOptions>();
    Command* verb = add_verb(
        family,
        context,
        "resolve",
        "settle a pour manually, with the card, volume, tap or keg that you specify",
        "Example:\n"
        "  tapline-central quarantine resolve 17 --card 8c5efc0c --reason 'worn card, guest "
        "asked'\n"
        "  tapline-central quarantine resolve 18 --volume 400 --reason 'it came as 400.5 ml'\n"
        "A pour that staff booked by hand replaces that booking, so the guest pays once.\n"
        "Exit code 5: the pour still waits."
    );
    verb->add_option("id", options->id, "a pour's id from `quarantine list`")->required();
    verb->add_option("--card", options->instead.card_uid, "a card_uid from the cards table");
    verb->add_option("--tap", options->tap_id, "the number of the tap to use instead")
        ->in_range(1, 2147483647);
    verb->add_option("--volume", options->volume_ml, "the volume poured, in whole millilitres")
        ->in_range(std::int64_t{0}, max_volume_ml)
        ->type_name("ML");
    verb->add_option("--keg", options->instead.keg_id, "the keg's key in its table")
        ->type_name("KEY");
    verb->add_flag(
        "--separate",
        options->instead.separate,
        "charge in full: what staff booked by hand was other beer"
    );
    add_reason_option(*verb, options->reason);
    verb->callback([&context, options] { resolve(context, *options); });

    const auto dismissed = std::make_shared<QuarantineOptions>();
    verb = add_verb(
        family,
        context,
        "dismiss",
        "keep the pour but charge nobody (in production, only salvage reports can be dismissed)",
        "Example:\n  tapline-central quarantine dismiss 17 --reason 'cleaning water'"
    );
    verb->add_option("id", dismissed->id, "a pour's id from `quarantine list`")->required();
    add_reason_option(*verb, dismissed->reason);
    verb->callback([&context, dismissed] { dismiss(context, *dismissed); });
}

}  // namespace

void add_quarantine_verbs(Command& app, Context& context) {
    Command* family =
        app.add_subcommand("quarantine", "manage pours that wait for an operator's decision");
    family->footer(
        "Examples:\n  tapline-central quarantine list\n  tapline-central quarantine retry --all"
    );
    family->require_subcommand();
    add_looking_verbs(*family, context);
    add_retry_verb(*family, context);
    add_deciding_verbs(*family, context);
}

}  // namespace tapline::cli
