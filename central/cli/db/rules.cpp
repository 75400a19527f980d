// rules: by which SQL pours are settled into this database, and trying others.
#include <algorithm>
#include <fstream>
#include <iostream>
#include <iterator>
#include <memory>
#include <variant>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "central/cli/support/rules_text.hpp"
#include "central/db/access/environment.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/offline/rules_trial.hpp"
#include "central/ops/setup/sample_rows.hpp"
#include "central/ops/setup/trial_schema.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/revision/syntax.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

constexpr std::size_t max_rules_bytes = 1'000'000;

constexpr std::string_view stored_text_sql =
    "SELECT body FROM tapline.settling_rules WHERE name = $1";
constexpr std::string_view keep_sql =
    "INSERT INTO tapline.settling_rules (name, body) VALUES ($1, $2)"
    " ON CONFLICT (name) DO UPDATE SET body = excluded.body, added_at = now()";

struct RulesOptions {
    std::string name;
    std::string file;
    offline::TrialPour pour;
    bool keep = false;
};

void list_rules(Context& context) {
    pg::Session session(context.connect_options());
    const bar::Situation there = bar::look(session);
    const auto fit = bar::usable(there.rules, there.schema);
    const auto* used = std::get_if<const bar::Rules*>(&fit);
    Json list = Json::array();
    std::string text;
    for (const bar::Rules* rules : there.rules) {
        const bool is_used = used != nullptr && *used == rules;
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
    const auto* obstacle = std::get_if<std::string>(&fit);
    text += obstacle == nullptr ? "* marks the rules that settle pours\n"
                                : fmt::format("pours can't be settled: {}\n", *obstacle);
    const auto unfilled = used != nullptr ? (*used)->unfilled_columns : std::vector<std::string>();
    if (!unfilled.empty()) {
        text += partial_fit_text(unfilled) + '\n';
    }
    context.exit_code = obstacle == nullptr ? 0 : 1;
    print(
        context,
        {{"rules", list},
         {"obstacle", obstacle == nullptr ? Json(nullptr) : Json(*obstacle)},
         {"unfilled_columns", unfilled}},
        text
    );
}

void show_rules(const Context& context, const std::string& name) {
    std::string text(bar::built_in_text(name));
    if (text.empty()) {
        pg::Session session(context.connect_options());
        const pg::Result found = session.query(stored_text_sql, name);
        if (found.empty()) {
            throw Error(
                ErrorKind::usage,
                "unknown_rules",
                fmt::format("there are no settling rules '{:.100}'", name),
                "`tapline-central rules list` lists the available rules"
            );
        }
        text = found[0].text(0);
    }
    print(context, {{"name", name}, {"text", text}}, text);
}

bar::StoredRules read_file(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    std::string body(std::istreambuf_iterator<char>(file), {});
    if (!file) {
        throw Error(
            ErrorKind::usage,
            "rules_file",
            fmt::format("the file {} can't be read", path),
            "check its path and permissions"
        );
    }
    if (body.size() > max_rules_bytes) {
        throw Error(
            ErrorKind::usage,
            "rules_file",
            fmt::format(
                "the file {} has {} bytes, but the limit for rules is one million",
                path,
                body.size()
            ),
            "check that this is the right file"
        );
    }
    try {
        static_cast<void>(revision::normalise({path}, body));
    } catch (const Error& error) {
        throw Error(
            ErrorKind::usage,
            "rules_file",
            error.what(),
            "save it as UTF-8 with LF or CRLF line ends"
        );
    }
    const bar::RulesFile read{path, body};
    const std::string name = bar::read_rules({&read, 1}, bar::built_in_rules()).front().name;
    if (!bar::built_in_text(name).empty()) {
        throw Error(
            ErrorKind::usage,
            "rules_name",
            fmt::format("{}: the name {} is already used by built-in settling rules", path, name),
            "give your rules another name in the line `-- Rules: NAME`"
        );
    }
    return {name, std::move(body)};
}

/// The sections of built-in rules that were switched off to fit this database.
std::vector<std::string> disabled_sections(const bar::Rules& adapted) {
    const auto& built_in = bar::built_in_rules();
    const auto complete = std::ranges::find(built_in, adapted.name, &bar::Rules::name);
    if (complete == built_in.end()) {
        return {};
    }
    const auto section_of = [](const bar::Text* text) { return std::string(text->section); };
    std::vector<std::string> sections;
    std::ranges::transform(bar::texts_of(*complete), std::back_inserter(sections), section_of);
    for (const bar::Text* text : bar::texts_of(adapted)) {
        std::erase(sections, section_of(text));
    }
    return sections;
}

offline::Trial run_trial(
    pg::Session& session, const RulesOptions& options, const std::optional<bar::StoredRules>& fresh
) {
    try {
        if (!options.keep) {
            setup::create_trial_schema(session);
        }
    } catch (const Error& error) {
        // SQLSTATE class 42 means that a table, column or type isn't what our revisions expect.
        if (!error.sqlstate().starts_with("42") || error.code() == "insufficient_privilege") {
            throw;
        }
        return {
            "", {}, {fmt::format("tapline's schema doesn't fit these tables: {}", error.what())}};
    }
    if (fresh) {
        session.query(keep_sql, fresh->name, fresh->body);
    }
    if (options.pour.tap_id != 0) {
        return offline::try_rules(session, options.pour);
    }
    const bar::Situation situation = bar::look(session);
    const auto fit = bar::usable(situation.rules, situation.schema);
    if (const auto* obstacle = std::get_if<std::string>(&fit)) {
        return {"", {}, {*obstacle}};
    }
    const bar::Rules& rules = *std::get<const bar::Rules*>(fit);
    if (!rules.unfilled_columns.empty()) {
        return {rules.name, {}, {partial_fit_text(rules.unfilled_columns)}};
    }
    offline::Trial trial =
        offline::try_rules(session, setup::insert_sample_rows(session, options.pour.volume_ml));
    if (const auto sections = disabled_sections(rules); !sections.empty()) {
        trial.seen.push_back(
            "note: these optional sections lack their columns or privileges and are off: " +
            joined(sections)
        );
    }
    return trial;
}

void check_rules(Context& context, const RulesOptions& options) {
    pg::Session session(context.connect_options());
    pg::Transaction transaction(session);
    session.set_local_timeouts(std::chrono::seconds(5), std::chrono::seconds(30));
    std::optional<bar::StoredRules> fresh;
    if (!options.file.empty()) {
        fresh = read_file(options.file);
    }
    if (options.keep && !revision::is_being_connected(session)) {
        access::refuse_in_production(session, "rules add");
    }
    const std::string name = fresh ? fresh->name : "";
    offline::Trial trial = run_trial(session, options, fresh);
    if (trial.faults.empty() && !name.empty() && trial.rules != name) {
        trial.faults.push_back(fmt::format(
            "the rules {} fit these tables, but the rules {} don't: compare their `Needs` lines",
            trial.rules,
            name
        ));
    }
    const bool kept = options.keep && trial.faults.empty();
    if (kept) {
        transaction.commit();
    }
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
                  name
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
        "(docs/settling.md)\n"
    );
}

void add_trial_verb(
    Verb& family,
    Context& context,
    const char* name,
    const char* help,
    const char* footer,
    bool keep
) {
    const auto options = std::make_shared<RulesOptions>();
    options->keep = keep;
    Verb* verb = add_verb(family, context, name, help, footer);
    verb->add_option(
            "file",
            options->file,
            keep ? "the rules file to test and store"
                 : "the rules file to test; default: the rules of this database"
    )
        ->required(keep)
        ->type_name("FILE");
    Option* card = verb->add_option(
                           "--card",
                           options->pour.card_uid,
                           "the number of a card that can pay, in the form that a tap reports"
    )
                       ->required(keep)
                       ->type_name("UID");
    const Option* tap = verb->add_option("--tap", options->pour.tap_id, "a tap with a keg")
                            ->required(keep)
                            ->needs(card)
                            ->in_range(1, 2147483647)
                            ->type_name("N");
    card->needs(tap);
    verb->add_option("--ml", options->pour.volume_ml, "the volume of each of the two test pours")
        ->in_range(std::int64_t{1}, max_volume_ml)
        ->type_name("ML");
    verb->callback([&context, options] { check_rules(context, *options); });
}

}  // namespace

void add_rules_verbs(Verb& app, Context& context) {
    Verb* family =
        app.add_subcommand("rules", "manage the SQL by which pours are settled into this database");
    family->require_subcommand();
    Verb* verb = add_verb(
        *family,
        context,
        "list",
        "list the available rules and show which are in use",
        "Example:\n"
        "  tapline-central rules list\n"
        "Exit code 1: no rules fit the tables."
    );
    verb->callback([&context] { list_rules(context); });

    const auto shown = std::make_shared<RulesOptions>();
    verb = add_verb(
        *family,
        context,
        "show",
        "print the SQL of a rule set, to use as a template",
        "Example:\n  tapline-central rules show bar_0001"
    );
    verb->add_option("name", shown->name, "a name from `rules list`")->required();
    verb->callback([&context, shown] { show_rules(context, shown->name); });

    add_trial_verb(
        *family,
        context,
        "check",
        "settle two test pours and roll them back",
        "Examples:\n"
        "  tapline-central rules check\n"
        "  tapline-central rules check my_bar.sql --card 8C5EFC0C --tap 1\n"
        "Without --card and --tap it uses sample rows, so it also works on an empty CI database.\n"
        "Exit code 1: the check failed; each problem is listed.",
        false
    );
    add_trial_verb(
        *family,
        context,
        "add",
        "check the rules and store them if they pass",
        "Example:\n"
        "  tapline-central rules add my_bar.sql --card 8C5EFC0C --tap 1\n"
        "On production, once pours have been settled, rules must come in a revision "
        "(docs/settling.md).",
        true
    );
    verb = add_verb(
        *family,
        context,
        "start",
        "create tapline's tables, in the schema `tapline`, beside your own",
        "Example:\n"
        "  tapline-central rules start\n"
        "Existing tables aren't changed. For the bar's standard tables, `upgrade` does this."
    );
    verb->callback([&context] { start(context); });
}

}  // namespace tapline::cli
