// upgrade, downgrade, stamp, ensure-version: Alembic's words, on both lineages.
#include "central/cli/schema/revision_verbs.hpp"

#include <future>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/schema/revision_text.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/interrupt.hpp"
#include "central/cli/support/pending_journals.hpp"
#include "central/cli/support/production_hints.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/access/environment.hpp"
#include "central/db/access/grants.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/migration/migrate.hpp"
#include "central/schema/migration/stamp.hpp"
#include "central/schema/preflight/dry_run.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/revision/range.hpp"

namespace tapline::cli {

namespace {

using revision::Direction;
using revision::LineageSet;

/// --current says where a database would be; it must not steer what runs on a real one.
void check_current(const RevisionOptions& options) {
    if (options.current && !options.show_steps) {
        throw Error(
            ErrorKind::usage,
            "current_without_show_steps",
            "--current requires --show-steps: revisions only run from the database's actual state",
            "add --show-steps, or leave --current out"
        );
    }
}

void show_offline(
    const Context& context, const LineageSet& set, Direction direction, const std::string& target
) {
    const revision::OfflineSteps offline = revision::plan_set_offline(set, direction, target);
    print(
        context,
        preflight::steps_json(set, offline.from, offline.steps),
        steps_text(set, offline.steps)
    );
}

void preview_migration(Context& context, const RevisionOptions& options, Direction direction) {
    const LineageSet set = options.load_for(context);
    const std::string& target = options.targets.front();
    if (options.sql && options.show_steps) {
        show_offline(context, set, direction, target);
        return;
    }
    const migration::Request request{direction, target, options.discard_rows};
    if (options.sql) {
        std::cout << migration::generate_script(set, request, std::cerr);
        return;
    }
    revision::refuse_range(target);
    if (options.show_steps) {
        const revision::AppliedHeads applied = applied_heads(context, options, set);
        const revision::IdSet elsewhere =
            options.current ? revision::IdSet{}
                            : revision::Runner(set, run_options(context)).applied_elsewhere();
        const auto steps = revision::plan_set(set, applied, direction, target, elsewhere);
        print(context, preflight::steps_json(set, applied, steps), steps_text(set, steps));
        return;
    }
    const migration::Scope scope = options.scope(context);
    revision::RunOptions run = run_options(context);
    run.stop = &stop_requested();
    const auto json = migration::dry_run(scope, set, request, run, std::cerr);
    print(context, json, preflight::dry_run_text(json));
}

void add_migrate_verb(Command& app, Context& context, Direction direction) {
    const auto options = std::make_shared<RevisionOptions>();
    const bool up = direction == Direction::upgrade;
    Command* verb = add_revision_verb(
        app,
        context,
        up ? "upgrade" : "downgrade",
        up ? "apply revisions up to a target"
           : "revert revisions down to a target, which stays applied",
        *options
    );
    add_database_options(*verb, context);
    add_current_option(*verb, *options);
    options->targets = {up ? "heads" : ""};
    verb->add_option(
            "revision",
            options->targets.front(),
            fmt::format(
                "the target: an id, id prefix, branch label, head, heads, base, {} or label@…; "
                "with --sql, a range FROM:TO",
                up ? "+N" : "-N"
            )
    )
        ->required(!up);
    verb->add_flag("--show-steps", options->show_steps, "print the steps without running them");
    verb->add_flag(
            "--dry-run",
            options->dry_run,
            "run the preflight checks and print each statement and its locks; change nothing"
    )
        ->excludes("--show-steps");
    verb->add_flag(
        "--sql",
        options->sql,
        "print a psql script for the range FROM:TO without connecting to a database"
    );
    if (up) {
        verb->add_flag(
                "--revert",
                options->revert,
                "on a dev database, first revert the revisions whose files were edited or are gone"
        )
            ->excludes("--dry-run");
    }
    verb->add_flag(
        "--discard-rows", options->discard_rows, "drop the bar's tables even if they contain rows"
    );
    verb->footer(
        up ? HelpFooter{.examples = {"tapline-central upgrade", "tapline-central upgrade --dry-run", "tapline-central upgrade +1", "tapline-central upgrade visits@head --show-steps", "tapline-central upgrade heads --show-steps --dir DIR --current base"}}
           : HelpFooter{.examples = {"tapline-central downgrade -1", "tapline-central downgrade visits@base --show-steps", "tapline-central downgrade base"}}
    );
    verb->callback([&context, options, direction] {
        migrate(context, *options, direction);
        if (direction == Direction::upgrade && options->lineage.empty() && !options->sql &&
            !options->show_steps) {
            note_pending_journals(context, options->directory);
        }
    });
}

/// With the whole list, which an Error can't carry.
void refuse_stamp(Context& context, const preflight::Parity& parity) {
    const std::vector<catalog::Finding>& findings = parity.blocking;
    const std::string message = fmt::format(
        "the schema doesn't match these revisions: {}", counted(findings.size(), "difference")
    );
    const std::string hint =
        "nothing was stamped; fix the schema, stamp another revision, or accept the differences to "
        "keep: --accept 'OBJECT=REASON' for each" +
        catalog::rule_advice(findings);
    if (context.json) {
        print(
            context,
            {{"error",
              {{"kind", "not_equal"},
               {"message", message},
               {"hint", hint},
               {"findings", catalog::findings_json(findings)},
               {"reconcile", preflight::repair_json(parity.reconcile)}}}},
            ""
        );
    } else {
        std::cerr << catalog::findings_text(findings) << preflight::repair_text(parity.reconcile);
    }
    const Error error(ErrorKind::refused, "not_equal", message, hint);
    std::cerr << render_error(program_name, error);
    context.exit_code = exit_code(error.kind());
}

void stamp(Context& context, const RevisionOptions& options) {
    check_current(options);
    const LineageSet set = options.load_for(context);
    if (options.show_steps) {
        const revision::AppliedHeads rows = applied_heads(context, options, set);
        const auto parts = revision::plan_set_stamp(set, rows, options.targets, options.purge);
        print(context, stamp_json(set, parts), stamp_text(set, rows, parts));
        return;
    }
    revision::Runner runner(set, run_options(context));
    access::refuse_in_production(runner.session(), "stamp", stamp_by_change(set, options));
    const auto [report, parity] = migration::stamp(
        options.scope(context), set, runner, {options.targets, options.purge, options.accept}
    );
    if (!parity.comments.empty()) {
        std::cerr << "comments differ, which is allowed:\n"
                  << catalog::findings_text(parity.comments);
    }
    if (parity.public_creates) {
        std::cerr << public_creates_text;
    }
    if (!report) {
        refuse_stamp(context, parity);
        return;
    }
    print(context, report_json(*report), report_text(set, *report));
}

void add_stamp_verb(Command& app, Context& context) {
    const auto options = std::make_shared<RevisionOptions>();
    Command* verb = add_revision_verb(
        app,
        context,
        "stamp",
        "set the version without running revisions, if the schema matches",
        *options
    );
    add_database_options(*verb, context);
    add_current_option(*verb, *options);
    verb->add_option("revision", options->targets, "ids, labels, head, heads, base, label@…")
        ->required();
    verb->add_option(
            "--accept",
            options->accept,
            "a difference to accept, with the reason; stored in the database"
    )
        ->type_name("OBJECT=REASON");
    verb->add_flag(
        "--purge", options->purge, "delete the existing version rows, even unknown ones"
    );
    verb->add_flag(
        "--show-steps", options->show_steps, "print the resulting version rows without writing them"
    );
    verb->footer(
        {.examples =
             {"tapline-central stamp 0001_m1_baseline", "tapline-central stamp --purge heads"}}
    );
    verb->callback([&context, options] { stamp(context, *options); });
}

void ensure_version(Context& context, const RevisionOptions& options) {
    const LineageSet set = options.load_for(context);
    pg::Session session(context.connect_options());
    const revision::AppliedHeads applied = migration::ensure_version_tables(session, set);
    print(context, current_json(set, applied), current_text(set, applied, false));
}

void add_ensure_version_verb(Command& app, Context& context) {
    const auto options = std::make_shared<RevisionOptions>();
    Command* verb = add_revision_verb(
        app, context, "ensure-version", "create the version tables if they are missing", *options
    );
    add_database_options(*verb, context);
    verb->footer({.examples = {"tapline-central ensure-version --lineage app"}});
    verb->callback([&context, options] { ensure_version(context, *options); });
}

/// Grants what tapline's tables and the settling rules now need. The revisions are already
/// committed, so a failure is only a warning.
void update_settling_roles(const Context& context, pg::Session& used, bool migrated) {
    try {
        // A revision may have changed the database's search_path, which only a new session sees.
        std::optional<pg::Session> fresh;
        pg::Session& session = migrated ? fresh.emplace(context.connect_options()) : used;
        for (const std::string& role : access::renew_grants(session)) {
            std::cerr << fmt::format("renewed the grants of {}\n", role);
        }
    } catch (const Error& error) {
        std::cerr << fmt::format(
            "warning: pours may not settle until the database's owner repeats `tapline-central "
            "grants --gateway-role ROLE`: {}\n",
            error.what()
        );
    }
}

}  // namespace

void migrate(Context& context, const RevisionOptions& options, Direction direction) {
    check_current(options);
    if (options.sql || options.show_steps || options.dry_run) {
        preview_migration(context, options, direction);
        return;
    }
    migration::Request request{
        direction, options.targets.front(), options.discard_rows, options.is_rehearsed};
    request.allows_revert = [&](const std::string& effect) {
        if (options.revert) {
            std::cerr << effect;
            return true;
        }
        return !context.json && runs_at_terminal() &&
               ask_yes_or_no(effect + "Go ahead? [y/N]") == true;
    };
    // Connecting takes about as long as reading a thousand files.
    auto connecting = std::async(std::launch::async, [&] {
        revision::RunOptions run = run_options(context);
        run.stop = &stop_requested();
        const migration::Scope scope{{options.lineage, options.directory}, run.connect};
        return std::make_unique<migration::Migration>(scope, request, run, std::cerr);
    });
    LineageSet set = options.load();
    revision::refuse_range(request.target);
    const auto job = connecting.get();
    if (options.directory.empty() && options.lineage.empty()) {
        set = revision::without_foreign_app(std::move(set), job->session());
    }
    const revision::RunReport report = job->run(std::move(set));
    print(context, report_json(report), report_text(job->lineages(), report));
    update_settling_roles(context, job->session(), !report.steps.empty());
}

void add_revision_verbs(Command& app, Context& context) {
    add_migrate_verb(app, context, Direction::upgrade);
    add_migrate_verb(app, context, Direction::downgrade);
    add_stamp_verb(app, context);
    add_list_verbs(app, context);
    add_new_verbs(app, context);
    add_ensure_version_verb(app, context);
    add_export_verb(app, context);
    add_init_verbs(app, context);
}

}  // namespace tapline::cli
