// upgrade, downgrade, stamp, ensure-version: Alembic's words, on both lineages.
#include <algorithm>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/schema/revision_text.hpp"
#include "central/cli/support/interrupt.hpp"
#include "central/cli/support/production_hints.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/access/environment.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/migration/version_mismatch.hpp"
#include "central/schema/preflight/dry_run.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/preflight/parity.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "central/schema/revision/script.hpp"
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

/// Tables whose rows a script of downgrades must not lose, step by step.
std::vector<std::vector<std::string>> script_guards(
    const LineageSet& set, const revision::OfflineSteps& offline, const RevisionOptions& options
) {
    std::vector<std::vector<std::string>> tables(offline.steps.size());
    lint::Catalog catalog = preflight::catalog_at(set, offline.from);
    for (std::size_t i = 0; i < offline.steps.size(); ++i) {
        const revision::PartStep& step = offline.steps[i];
        if (step.step.direction == Direction::downgrade && !options.discard_rows) {
            tables[i] = preflight::dropped_tables(catalog, set[step.part], step.step);
        }
    }
    return tables;
}

/// Refuses what happens only inside a change. True: an empty database that nobody has said anything
/// of, which becomes what a developer works on.
bool allow(const Context& context, Direction direction) {
    pg::Session session(context.connect_options());
    const bool is_new = direction == Direction::upgrade &&
                        access::environment_of(session).source.empty() && access::is_empty(session);
    if (!is_new) {
        access::refuse_in_production(session, revision::to_string(direction));
    }
    return is_new;
}

/// Before the first step, which a kill may leave alone there: then it is no empty database any
/// more.
void begin_new(const Context& context, const LineageSet& set) {
    pg::Session session(context.connect_options());
    revision::Ledger ledger(session);
    for (const revision::DatabaseLineage& one : set) {
        ledger.bootstrap(one.name);
    }
    access::mark_as_dev(session);
}

/// The bar's own program may look at its version as it starts, by files that haven't this id.
void warn_of_alembic(
    pg::Session& session, const LineageSet& set, const std::vector<revision::PartStep>& steps
) {
    // What Alembic has written stands in no log of ours.
    constexpr std::string_view by_alembic_sql =
        "SELECT EXISTS (SELECT FROM public.alembic_version v WHERE NOT EXISTS ("
        "SELECT FROM tapline.revision_log l WHERE l.lineage = 'app' AND l.action = 'upgrade' "
        "AND v.version_num = ANY (l.heads_after)))";
    const auto step = std::find_if(steps.begin(), steps.end(), [&set](const auto& one) {
        return set[one.part].name == revision::LineageName::app;
    });
    const bool has_both = session
                              .run(
                                  "SELECT to_regclass('public.alembic_version') IS NOT NULL AND "
                                  "to_regclass('tapline.revision_log') IS NOT NULL"
                              )[0]
                              .boolean(0);
    if (step != steps.end() && has_both && session.run(by_alembic_sql)[0].boolean(0)) {
        std::cerr << fmt::format(
            "the bar's own Alembic migrated this database and may not know {}. If the application "
            "checks the version at startup, first export the ids to its Alembic project "
            "(`tapline-central export-alembic DIR`)\n",
            step->step.id
        );
    }
}

/// Installing only our lineage beside revisions that we have no files for leaves those to Alembic.
void keep_foreign_alembic(
    const Context& context, const RevisionOptions& options, revision::RunOptions& run
) {
    if (options.only() != revision::LineageName::tapline || options.root()) {
        return;
    }
    pg::Session session(context.connect_options());
    if (revision::Ledger(session).heads(revision::LineageName::tapline).empty() &&
        revision::is_at_foreign_revision(session)) {
        run.inside = [](pg::Session& step_session, const std::string&, bool done) {
            if (done) {
                revision::set_keeps_alembic(step_session, true);
            }
        };
    }
}

void migrate(Context& context, const RevisionOptions& options, Direction direction) {
    check_current(options);
    const LineageSet set = options.load_for(context);
    const std::string& target = options.targets.front();
    if (options.sql && options.show_steps) {
        show_offline(context, set, direction, target);
        return;
    }
    if (options.sql) {
        const revision::OfflineSteps offline = revision::plan_set_offline(set, direction, target);
        if (direction == Direction::upgrade) {
            preflight::refuse_hazards(set, offline.from, offline.steps);
        }
        std::cout << revision::offline_script(set, offline, script_guards(set, offline, options));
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
    const bool is_new = !options.dry_run && allow(context, direction);
    revision::RunOptions run = run_options(context);
    run.discard_rows = options.discard_rows;
    run.stop = &stop_requested();
    if (direction == Direction::downgrade && !options.discard_rows) {
        run.gate = [&set, &context](const revision::AppliedHeads& applied, const auto& steps) {
            pg::Session session(context.connect_options());
            preflight::refuse_row_losses(session, set, applied, steps);
        };
    }
    if (direction == Direction::upgrade) {
        run.gate = [&](const revision::AppliedHeads& applied, const auto& steps) {
            refuse_unstamped(context, options, set, applied);
            preflight::refuse_hazards(set, applied, steps);
            pg::Session session(context.connect_options());
            warn_of_alembic(session, set, steps);
            if (is_new) {
                begin_new(context, set);
            }
        };
    }
    keep_foreign_alembic(context, options, run);
    revision::Runner runner(set, run);
    if (options.dry_run) {
        const auto json = naming_the_mend(context, options, [&] {
            return preflight::dry_run_json(
                runner.session(), set, runner.preview(direction, target)
            );
        });
        print(context, json, preflight::dry_run_text(json));
        return;
    }
    const revision::RunReport report = naming_the_mend(context, options, [&] {
        return direction == Direction::upgrade ? runner.upgrade(target) : runner.downgrade(target);
    });
    if (is_new) {
        access::mark_as_dev(runner.session());
        std::cerr << "this database is new and counts as dev. Before it serves a bar, run: "
                     "tapline-central environment production\n";
    }
    print(context, report_json(report), report_text(set, report));
}

void add_migrate_verb(Verb& app, Context& context, Direction direction) {
    const auto options = std::make_shared<RevisionOptions>();
    const bool up = direction == Direction::upgrade;
    Verb* verb = add_revision_verb(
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
    if (!up) {
        verb->add_flag(
            "--discard-rows",
            options->discard_rows,
            "drop the bar's tables even if they contain rows"
        );
    }
    verb->footer(
        up ? "Examples:\n  tapline-central upgrade\n  tapline-central upgrade --dry-run\n"
             "  tapline-central upgrade +1 --lineage app\n"
             "  tapline-central upgrade visits@head --show-steps\n"
             "  tapline-central upgrade heads --show-steps --dir DIR --current base"
           : "Examples:\n  tapline-central downgrade -1 --lineage tapline\n"
             "  tapline-central downgrade visits@base --show-steps\n"
             "  tapline-central downgrade base"
    );
    verb->callback([&context, options, direction] { migrate(context, *options, direction); });
}

/// With the whole list, which an Error can't carry.
void refuse_stamp(Context& context, const preflight::Parity& parity) {
    const std::vector<catalog::Finding>& findings = parity.blocking;
    const std::string message = fmt::format(
        "the schema doesn't match these revisions: {}", counted(findings.size(), "difference")
    );
    constexpr const char* hint =
        "nothing was stamped; fix the schema, stamp another revision, or accept the differences to "
        "keep: --accept 'OBJECT=REASON' for each";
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
    preflight::Parity parity;
    revision::StampRequest request{options.targets, options.purge, {}, {}};
    request.look = [&](const std::vector<revision::StampPart>& parts) {
        parity = preflight::compare_before_stamp(
            set, parts, context.connect_options(), options.directory, options.accept
        );
        return parity.blocking.empty();
    };
    request.beside = [&](pg::Session& session) {
        catalog::write_accepted(session, parity.accepted, revision::who());
    };
    const std::optional<revision::RunReport> report =
        naming_the_mend(context, options, [&] { return runner.stamp_if(request); });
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

void add_stamp_verb(Verb& app, Context& context) {
    const auto options = std::make_shared<RevisionOptions>();
    Verb* verb = add_revision_verb(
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
        "Examples:\n  tapline-central stamp 0001_m1_baseline\n  tapline-central stamp --purge heads"
    );
    verb->callback([&context, options] { stamp(context, *options); });
}

void ensure_version(Context& context, const RevisionOptions& options) {
    const LineageSet set = options.load_for(context);
    pg::Session session(context.connect_options());
    if (!access::is_empty(session)) {
        access::refuse_in_production(session, "ensure-version");
    }
    revision::Ledger ledger(session);
    pg::Transaction transaction(session);
    revision::AppliedHeads applied;
    for (const revision::DatabaseLineage& one : set) {
        ledger.bootstrap(one.name);
        applied.push_back(ledger.heads(one.name));
    }
    transaction.commit();
    print(context, current_json(set, applied), current_text(set, applied, false));
}

void add_ensure_version_verb(Verb& app, Context& context) {
    const auto options = std::make_shared<RevisionOptions>();
    Verb* verb = add_revision_verb(
        app, context, "ensure-version", "create the version tables if they are missing", *options
    );
    add_database_options(*verb, context);
    verb->footer("Example:\n  tapline-central ensure-version --lineage app");
    verb->callback([&context, options] { ensure_version(context, *options); });
}

}  // namespace

void add_revision_verbs(Verb& app, Context& context) {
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
