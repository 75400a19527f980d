#include "central/ops/setup/rules_check.hpp"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/access/environment.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/history_triggers.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ops/setup/sample_rows.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/error.hpp"
#include "common/revision/syntax.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::setup {

namespace {

constexpr std::string_view has_card_holder_sql =
    "SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass('public.cards') AND "
    "attname = 'guest_id')";

/// Creates the schema tapline and its triggers, unless they exist or the tables aren't the standard
/// ones. No revision is recorded, so the caller must roll its transaction back. Throws as
/// pg::Session.
void create_trial_schema(pg::Session& session) {
    constexpr auto lineage = revision::LineageName::tapline;
    if (!revision::Ledger(session).heads(lineage).empty() ||
        !revision::has_standard_tables(session)) {
        return;
    }
    // Our first revision names this column. In production, the bar drops it after that has run.
    const bool has_card_holder = session.boolean(has_card_holder_sql);
    if (!has_card_holder) {
        session.run("ALTER TABLE public.cards ADD COLUMN guest_id uuid");
    }
    session.run(revision::bootstrap_script(lineage));
    const revision::LineageSet set = revision::load_lineages({std::nullopt, lineage});
    for (const revision::Revision& step : set.front().lineage.revisions()) {
        for (const revision::Statement& statement : step.upgrade.statements) {
            session.run(statement.text);
        }
    }
    if (!has_card_holder) {
        session.run("ALTER TABLE public.cards DROP COLUMN guest_id");
    }
}

constexpr std::size_t max_rules_bytes = 1'000'000;

constexpr std::string_view stored_text_sql =
    "SELECT body FROM tapline.settling_rules WHERE name = $1";
constexpr std::string_view store_rules_sql =
    "INSERT INTO tapline.settling_rules (name, body) VALUES ($1, $2)"
    " ON CONFLICT (name) DO UPDATE SET body = excluded.body, added_at = now()"
    " WHERE settling_rules.body <> excluded.body";

bar::StoredRules read_rules_file(pg::Session& session, const std::string& path) {
    auto bytes = read_file_head(path, max_rules_bytes + 1);
    if (!bytes) {
        throw Error(
            ErrorKind::usage,
            "rules_file",
            fmt::format("the file {} can't be read", path),
            "check its path and permissions"
        );
    }
    std::string& body = *bytes;
    if (body.size() > max_rules_bytes) {
        throw Error(
            ErrorKind::usage,
            "rules_file",
            fmt::format(
                "the file {} has {} bytes, but the limit for rules is one million",
                path,
                std::filesystem::is_regular_file(path) ? std::filesystem::file_size(path)
                                                       : body.size()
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
    std::vector<bar::Rules> known = bar::built_in_rules();
    try {
        for (const bar::Rules* rules : bar::inspect_schema(session).rules) {
            known.push_back(*rules);
        }
    } catch (const Error& error) {
        // This file may be meant to replace the stored rules that are invalid.
        if (error.code() != "bad_rules") {
            throw;
        }
    }
    const std::string name = bar::read_rules({&read, 1}, known).front().name;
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
    std::vector<std::string> sections;
    for (const bar::SqlStatement* statement : bar::sections_of(*complete)) {
        sections.emplace_back(statement->section);
    }
    for (const bar::SqlStatement* statement : bar::sections_of(adapted)) {
        std::erase(sections, statement->section);
    }
    return sections;
}

offline::Trial run_trial(
    pg::Session& session, const RulesCheck& options, const std::optional<bar::StoredRules>& fresh
) {
    try {
        if (!options.store) {
            create_trial_schema(session);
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
        session.query(store_rules_sql, fresh->name, fresh->body);
    }
    const std::int64_t volume_ml = options.pour.volume_ml;
    if (options.tap_id) {
        return offline::try_rules(session, {options.pour.card_uid, *options.tap_id, volume_ml});
    }
    const bar::Situation situation = bar::inspect_schema(session);
    const auto fit = bar::usable(situation.rules, situation.schema);
    if (!fit) {
        return {"", {}, {fit.error()}};
    }
    const bar::Rules& rules = **fit;
    if (!rules.unfilled_columns.empty()) {
        return {rules.name, {}, {bar::partial_fit_text(rules.unfilled_columns)}};
    }
    bar::apply_settings(session);
    offline::Trial trial = offline::try_rules(
        session,
        rules.charges() ? insert_sample_rows(session, volume_ml)
                        : offline::TrialPour{"", 1, volume_ml}
    );
    if (const auto sections = disabled_sections(rules); !sections.empty()) {
        trial.seen.push_back(
            "note: these optional sections lack their columns or privileges and are off: " +
            joined(sections)
        );
    }
    return trial;
}

}  // namespace

HistoryReport record_history(pg::Session& session) {
    bar::forget_rules();
    HistoryReport report;
    for (const auto& [subject, column] :
         bar::add_history_triggers(session, *bar::choose_rules(session).rules)) {
        report.lines.push_back(
            column.empty()
                ? fmt::format(
                      "tapline can't tell which column has the {}, so late pours wait until the "
                      "rules "
                      "have their history (docs/reference/settling.md#history)",
                      subject == "cards" ? "cards' holders" : subject
                  )
                : fmt::format(
                      "the history of {} is recorded from now on, and late pours are charged by it",
                      column
                  )
        );
    }
    bar::forget_rules();
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    report.is_complete = std::ranges::none_of(
        bar::lapses_for_rules(bar::queue_history_lapses(session).get(), rules),
        &bar::HistoryLapse::is_absent
    );
    if (report.lines.empty()) {
        report.lines.emplace_back(
            report.is_complete ? "the rules have all the history that they need"
                               : "the rules read a history that no trigger records "
                                 "(docs/reference/settling.md#history)"
        );
    }
    return report;
}

offline::Trial check_rules(pg::Session& session, const RulesCheck& options) {
    // Without tapline's schema, the trial makes its own.
    if (options.store || level::has(session, level::Feature::settling)) {
        access::require_current_schema(session);
    }
    pg::Transaction transaction(session);
    session.set_local_timeouts(std::chrono::seconds(5), std::chrono::seconds(30));
    std::optional<bar::StoredRules> fresh;
    if (!options.file.empty()) {
        fresh = read_rules_file(session, options.file);
    }
    if (options.store && !revision::is_being_connected(session)) {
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
    if (options.store && trial.faults.empty()) {
        std::ranges::copy(record_history(session).lines, std::back_inserter(trial.seen));
        transaction.commit();
    }
    return trial;
}

std::string stored_rules_text(pg::Session& session, const std::string& name) {
    const pg::Result found = session.query(stored_text_sql, name);
    if (found.empty()) {
        throw Error(
            ErrorKind::usage,
            "unknown_rules",
            fmt::format("there are no settling rules '{:.100}'", name),
            "`tapline-central rules list` lists the available rules"
        );
    }
    return std::string(found[0].text(0));
}

}  // namespace tapline::setup
