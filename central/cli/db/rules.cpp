// rules: by which SQL pours are settled into this database, and trying others.
#include <chrono>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "central/db/access/current_schema.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/fit.hpp"
#include "central/ops/setup/rules_check.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/command_line.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

void list_rules(Context& context) {
    pg::Session session(context.connect_options());
    const bar::Situation there = bar::inspect_schema(session);
    const auto fit = bar::usable(there.rules, there.schema);
    const bar::Rules* used = fit.value_or(nullptr);
    Json list = Json::array();
    std::string text;
    for (const bar::Rules* rules : there.rules) {
        const bool is_used = used == rules;
        const bool built_in = !bar::built_in_text(rules->name).empty();
        list.push_back(
            {{"name", rules->name},
             {"title", rules->title},
             {"built_in", built_in},
             {"used", is_used}}
        );
        text += fmt::format(
            "{} {}  {}{}\n",
            is_used ? '*' : ' ',
            rules->name,
            rules->title,
            built_in ? "" : " (of this database)"
        );
    }
    text += fit ? "* marks the rules that settle pours\n"
                : fmt::format("pours can't be settled: {}\n", fit.error());
    if (used != nullptr) {
        for (const auto& [name, expression] : used->added_columns) {
            text += fmt::format("they fill the added column {}\n", name);
        }
        for (const std::string& name : used->missing_columns) {
            text += fmt::format("warning: a column rule fills {}, which doesn't exist\n", name);
        }
    }
    const auto unfilled = used != nullptr ? used->unfilled_columns : std::vector<std::string>();
    if (!unfilled.empty()) {
        text += bar::partial_fit_text(unfilled) + '\n';
    }
    context.exit_code = fit ? 0 : 1;
    print(
        context,
        {{"rules", list},
         {"obstacle", fit ? Json(nullptr) : Json(fit.error())},
         {"unfilled_columns", unfilled}},
        text
    );
}

void show_rules(const Context& context, const std::string& name) {
    std::string text(bar::built_in_text(name));
    if (text.empty()) {
        pg::Session session(context.connect_options());
        text = setup::stored_rules_text(session, name);
    }
    print(context, {{"name", name}, {"text", text}}, text);
}

void run_rules_check(Context& context, const setup::RulesCheck& options) {
    pg::Session session(context.connect_options());
    const offline::Trial trial = setup::check_rules(session, options);
    const bool kept = options.store && trial.faults.empty();
    std::string text;
    for (const std::string& line : trial.seen) {
        text += line + '\n';
    }
    for (const std::string& line : trial.faults) {
        text += "wrong: " + line + '\n';
    }
    text +=
        !trial.faults.empty() ? "pours can't be settled like this; nothing was changed\n"
        : kept
            ? fmt::format(
                  "the rules {} are kept, and `serve` uses them; the test pours were rolled back\n",
                  trial.rules
              )
            : fmt::format(
                  "the rules {} settled the test pours; nothing was changed\n", trial.rules
              );
    context.exit_code = trial.faults.empty() ? 0 : 1;
    print(
        context,
        {{"rules", trial.rules.empty() ? Json(nullptr) : Json(trial.rules)},
         {"seen", trial.seen},
         {"faults", trial.faults},
         {"kept", kept}},
        text
    );
}

void start(Context& context) {
    revision::begin_with_own_tables(run_options(context));
    print(
        context,
        {{"started", true}},
        "the schema tapline is ready; next: `tapline-central rules add FILE --card UID --tap N` "
        "(docs/reference/settling.md)\n"
    );
}

void start_history(Context& context) {
    pg::Session session(context.connect_options());
    access::require_current_schema(session);
    pg::Transaction transaction(session);
    session.set_local_timeouts(std::chrono::seconds(5), std::chrono::seconds(30));
    const auto [lines, is_complete] = setup::record_history(session);
    transaction.commit();
    context.exit_code = is_complete ? 0 : 1;
    print(context, {{"complete", is_complete}, {"seen", lines}}, joined(lines, "\n") + '\n');
}

void add_trial_options(Command* verb, Context& context, bool store) {
    const auto options = std::make_shared<setup::RulesCheck>();
    options->store = store;
    verb->add_option(
            "file",
            options->file,
            store ? "the rules file to test and store"
                  : "the rules file to test; default: the rules of this database"
    )
        ->required(store)
        ->type_name("FILE");
    Option* card = verb->add_option(
                           "--card",
                           options->pour.card_uid,
                           "the number of a card that can pay, in the form that a tap reports"
    )
                       ->type_name("UID")
                       ->required(store);
    const Option* tap = verb->add_option("--tap", options->tap_id, "a tap with a keg")
                            ->required(store)
                            ->needs(card)
                            ->in_range(0, 2147483647)
                            ->type_name("N");
    card->needs(tap);
    add_volume_option(
        *verb,
        context,
        "--volume",
        options->pour.volume_ml,
        "the volume of each of the two test pours"
    )
        ->in_range(std::int64_t{1}, max_volume_ml);
    verb->callback([&context, options] { run_rules_check(context, *options); });
}

}  // namespace

void add_rules_commands(Command& app, Context& context) {
    Command* family =
        app.add_subcommand("rules", "manage the SQL by which pours are settled into this database");
    family->require_subcommand();
    Command* verb = add_verb(
        *family,
        context,
        "list",
        "list the available rules and show which are in use",
        {.examples = {"tapline-central rules list"},
         .notes = "Exit code 1: no rules fit the tables."}
    );
    verb->callback([&context] { list_rules(context); });

    const auto shown = std::make_shared<std::string>();
    verb = add_verb(
        *family,
        context,
        "show",
        "print the SQL of a rule set, to use as a template",
        {.examples = {"tapline-central rules show bar_0001"}}
    );
    verb->add_option("name", *shown, "a name from `rules list`")->required();
    verb->callback([&context, shown] { show_rules(context, *shown); });

    verb = add_verb(
        *family,
        context,
        "check",
        "settle two test pours and roll them back",
        {.examples =
             {"tapline-central rules check",
              "tapline-central rules check my_bar.sql --card 8C5EFC0C --tap 1"},
         .notes = "Without --card and --tap it uses sample rows, so it also works on an empty CI "
                  "database.\nExit code 1: the check failed; each problem is listed."}
    );
    add_trial_options(verb, context, false);
    verb = add_verb(
        *family,
        context,
        "add",
        "check the rules and store them if they pass",
        {.examples = {"tapline-central rules add my_bar.sql --card 8C5EFC0C --tap 1"},
         .notes = "On production, once pours have been settled, rules must come in a revision "
                  "(docs/reference/settling.md)."}
    );
    add_trial_options(verb, context, true);
    verb = add_verb(
        *family,
        context,
        "start",
        "create tapline's tables, in the schema `tapline`, beside your own",
        {.examples = {"tapline-central rules start"},
         .notes =
             "Existing tables aren't changed. For the bar's standard tables, `upgrade` does this."}
    );
    verb->callback([&context] { start(context); });
    verb = add_verb(
        *family,
        context,
        "history",
        "record the history of cards, kegs and prices in your own tables",
        {.examples = {"tapline-central rules history"},
         .notes = "It creates triggers, so run it as the tables' owner.\nExit code 1: a history is "
                  "still missing."}
    );
    verb->callback([&context] { start_history(context); });
}

}  // namespace tapline::cli
