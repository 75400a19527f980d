// recognise: which revision a database is, whatever its version table says; changes nothing.
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/schema/revision_text.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/fit.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/migration/version_mismatch.hpp"
#include "central/schema/preflight/parity.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

Json one_json(const migration::Recognition& one, const std::vector<draft::Item>& items) {
    return {
        {"lineage", to_string(one.lineage)},
        {"state", to_string(one.state)},
        {"message", migration::describe(one)},
        {"version_table", one.has_table},
        {"rows", one.rows},
        {"equal", one.equal},
        {"nearest", one.nearest.heads},
        {"differences", one.nearest.findings.size()},
        {"comments", one.nearest.comments},
        {"public_creates", one.nearest.public_creates},
        {"findings", catalog::findings_json(one.nearest.findings)},
        {"rename_first", one.renames},
        {"reconcile", preflight::repair_json(items)}};
}

/// By which rules pours are settled into these tables, or why by none. null: there is no table of
/// pours.
Json settling_json(const Context& context) {
    pg::Session session(context.connect_options());
    const bar::Situation there = bar::inspect_schema(session);
    if (!there.schema.columns.contains("pours.client_tx_id")) {
        return nullptr;
    }
    const auto fit = bar::usable(there.rules, there.schema);
    if (!fit) {
        return {{"rules", nullptr}, {"obstacle", fit.error()}};
    }
    const bar::Rules& rules = **fit;
    Json json{{"rules", rules.name}, {"obstacle", nullptr}};
    if (!rules.unfilled_columns.empty()) {
        json["unfilled_columns"] = rules.unfilled_columns;
    }
    return json;
}

void run_recognise(Context& context, const RevisionOptions& options) {
    const migration::Scope scope = options.scope(context);
    const std::vector<migration::Recognition> all = migration::recognise(scope);
    const std::string command = migration::repair_command(all, scope);
    Json list = Json::array();
    std::string text;
    for (const migration::Recognition& one : all) {
        const std::vector<draft::Item> items = migration::repair_items(scope, one);
        list.push_back(one_json(one, items));
        text += fmt::format("{}: {}\n", to_string(one.lineage), migration::describe(one));
        if (!one.is_fine()) {
            text += catalog::findings_text(one.nearest.findings) + preflight::repair_text(items);
            context.exit_code = 1;
        }
        if (one.nearest.public_creates) {
            text += public_creates_text;
        }
        if (one.nearest.comments > 0 && !one.nearest.heads.empty()) {
            text +=
                fmt::format("comments that differ, which is allowed: {}\n", one.nearest.comments);
        }
    }
    const Json settling = settling_json(context);
    if (!settling.is_null() && settling.at("rules").is_null()) {
        text += fmt::format(
            "pours can't be settled here yet: {} (docs/reference/settling.md)\n",
            settling.at("obstacle").get<std::string>()
        );
    }
    if (settling.contains("unfilled_columns")) {
        text +=
            bar::partial_fit_text(settling.at("unfilled_columns").get<std::vector<std::string>>()) +
            '\n';
    }
    const std::string advice = migration::repair_advice(all, scope, "");
    text += advice.empty() ? "" : advice + '\n';
    print(
        context,
        {{"lineages", list},
         {"command", command.empty() ? Json(nullptr) : Json(command)},
         {"files_first", migration::has_files_elsewhere(all)},
         {"settling", settling}},
        text
    );
}

}  // namespace

void add_recognise_verb(Command& app, Context& context) {
    const auto options = std::make_shared<RevisionOptions>();
    Command* verb = add_revision_verb(
        app,
        context,
        "recognise",
        "identify the revision from the schema itself and suggest a fix for the version table",
        *options
    );
    add_database_options(*verb, context);
    verb->footer(
        {.examples = {"tapline-central recognise --lineage app"},
         .notes = "This changes nothing. Exit code 1: the version table doesn't match; a command "
                  "to fix it is printed."}
    );
    verb->callback([&context, options] { run_recognise(context, *options); });
}

}  // namespace tapline::cli
