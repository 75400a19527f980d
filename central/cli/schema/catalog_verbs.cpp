// diff, snapshot, check: what a database's schema is, against what it should be.
#include <algorithm>
#include <filesystem>
#include <iostream>
#include <memory>
#include <set>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/context.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/pg/private_server.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/repair.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/exclusion_checks.hpp"
#include "central/schema/catalog/expectation.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/catalog/names.hpp"
#include "central/schema/catalog/privileges.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/migration/drift.hpp"
#include "central/schema/preflight/parity.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;

constexpr int negative_finding = 1;

struct CatalogOptions {
    std::string from;
    std::string to;
    RevisionOptions files;
    bool sql = false;
};

void add_lineage_options(Command& verb, RevisionOptions& files) {
    verb.add_option("--lineage", files.lineage, "only this lineage: app or tapline");
    add_dir_option(verb, files.directory, Revisions::postgres);
}

/// accepted: how many a check let stand; nullopt: nothing was accepted or not, as in `diff`.
void report_findings(
    Context& context,
    const std::vector<catalog::Finding>& findings,
    const std::set<std::string>& excluded,
    const migration::Drift* drift = nullptr
) {
    const bool only_tapline = drift != nullptr && drift->only_tapline;
    if (context.json) {
        nlohmann::ordered_json json{{"findings", catalog::findings_json(findings)}};
        if (drift != nullptr) {
            json["accepted"] = drift->accepted;
        }
        if (!excluded.empty()) {
            json["excluded"] = excluded;
        }
        if (only_tapline) {
            json["compared"] = {"tapline"};
            json["not_compared"] = {"app"};
        }
        std::cout << json_text(json) << '\n';
    } else {
        if (only_tapline) {
            std::cout
                << "compared: the schema tapline, and tapline's triggers on the bar's tables\n"
                   "not compared: the bar's tables, which its own Alembic manages; `rules check` "
                   "tests settling into them\n";
        }
        std::cout << (excluded.empty() ? "" : "excluded: " + joined(excluded) + "\n")
                  << catalog::findings_text(findings)
                  << (findings.empty() ? std::string("no differences\n")
                                       : counted(findings.size(), "difference") + "\n");
    }
    if (!findings.empty()) {
        context.exit_code = negative_finding;
    }
}

std::set<std::string> excluded_in(const pg::ConnectOptions& database) {
    pg::Session session(database);
    const std::vector<std::string> names = catalog::checked_exclusions(session).names;
    return {names.begin(), names.end()};
}

pg::ConnectOptions options_for(
    const Context& context, const std::string& flag, const std::string& text
) {
    pg::ConnectOptions options;
    options.url = pg::database_url_from_flag(text, flag).url;
    options.application_name = program_name;
    // `diff` needs no settings, so it also works for those who may not read the server's.
    const bool has_settings =
        !context.config_path.empty() || ::access(default_config_path, R_OK) == 0;
    return has_settings ? pg::excluding(options, context.settings().exclude) : options;
}

void run_diff(Context& context, const CatalogOptions& options) {
    const pg::ConnectOptions from = options_for(context, "--reference", options.from);
    const pg::ConnectOptions to = options_for(context, "--compare", options.to);
    std::set<std::string> excluded = excluded_in(from);
    excluded.merge(excluded_in(to));
    const catalog::Catalog expected = catalog::read_catalog(from);
    const catalog::Catalog found = catalog::read_catalog(to, expected.owners);
    if (expected.server_major != found.server_major) {
        std::cerr << fmt::format(
            "note: PostgreSQL {} and {} may print the same definition differently\n",
            expected.server_major,
            found.server_major
        );
    }
    report_findings(context, catalog::compare(expected, found), excluded);
}

void tell_about_comments(const std::vector<catalog::Finding>& findings) {
    const auto comments = std::ranges::count_if(findings, catalog::is_comment_only);
    if (comments > 0) {
        std::cerr << fmt::format(
            "{} of {} comments only, which doesn't count as drift\n",
            comments,
            counted(findings.size(), "difference is", "differences are")
        );
    }
}

/// An ORM makes tables at the application's start, and nothing in the schema says so.
void tell_about_tables(const std::vector<catalog::Finding>& findings) {
    std::vector<std::string> tables;
    for (const catalog::Finding& finding : findings) {
        const catalog::ObjectId& object = finding.object;
        if (finding.change == catalog::Change::added && object.kind() == "table" &&
            object.part_kind().empty()) {
            tables.push_back(object.rest());
        }
    }
    if (!tables.empty()) {
        std::cerr << fmt::format(
            "no revision made {}: was it the application's create_all? Revoke CREATE from the "
            "application's role (`tapline-central grants --app-role ROLE`), and create the tables "
            "in a revision\n",
            joined(tables)
        );
    }
}

/// "@owner" is a word for whoever owns most; a person needs the name.
void tell_about_owners(
    const std::vector<catalog::Finding>& findings, const catalog::Owners& owners
) {
    if (owners.app.empty()) {
        return;  // --sql says it in SQL
    }
    for (const catalog::Finding& finding : findings) {
        const auto expected = finding.expected.find("owner");
        if (finding.change != catalog::Change::changed || expected == finding.expected.end() ||
            expected->second != catalog::owner_word) {
            continue;
        }
        const bool ours = finding.object.text().find(" tapline.") != std::string::npos;
        const std::string& owner = ours ? owners.tapline : owners.app;
        std::cerr << fmt::format(
            "@owner is {0}, who owns the other objects. As {0} or a superuser, run: ALTER {1} "
            "OWNER TO {0}\n",
            catalog::quoted(owner),
            finding.object
        );
        return;  // one shows how
    }
}

void run_check(Context& context, const CatalogOptions& options) {
    const migration::Scope scope = options.files.scope(context);
    const auto result = migration::check_drift(scope, options.sql);
    pg::Session session(scope.connect);
    const std::vector<catalog::Finding>& findings = result.findings;
    if (options.sql) {
        print(
            context,
            {{"reconcile", preflight::repair_json(result.repairs)}},
            draft::script_of(result.repairs)
        );
    } else {
        const auto excluded = pg::read_exclusions(session).names;
        report_findings(context, findings, {excluded.begin(), excluded.end()}, &result);
    }
    context.exit_code =
        std::ranges::all_of(findings, catalog::is_comment_only) ? 0 : negative_finding;
    tell_about_comments(findings);
    tell_about_tables(findings);
    const std::string rules = context.json ? "" : catalog::rule_advice(findings);
    if (const std::string others =
            findings.empty() ? "" : rules + catalog::exclusion_advice(session);
        !others.empty()) {
        std::cerr << trimmed(others) << '\n';
    }
    std::cerr << pg::unmatched_patterns_text(session);
    tell_about_owners(findings, result.owners);
    if (result.accepted > 0) {
        std::cerr << fmt::format(
            "{} ignored; `tapline-central accepted` lists them\n",
            counted(result.accepted, "accepted difference")
        );
    }
}

void run_snapshot(Context& context, CatalogOptions options) {
    if (options.files.directory.empty()) {
        options.files.directory = revision::default_source_directory;
    }
    if (!fs::is_directory(options.files.directory)) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            fmt::format("there is no directory {} to put snapshots into", options.files.directory),
            "name it with --dir DIR, or run this in the source tree"
        );
    }
    tell_passed_over(options.files.directory);
    const revision::LineageSet set = migration::load_with_dependencies({options.files, {}});
    const std::optional<revision::LineageName> only = options.files.only();
    std::optional<pg::PrivateServer> server;
    const pg::ConnectOptions connect = server_or_private(context, server);
    nlohmann::ordered_json written = nlohmann::ordered_json::array();
    for (const catalog::Snapshot& snapshot : catalog::make_snapshots(set, connect)) {
        const revision::LineageName name = revision::parse_lineage_name(snapshot.lineage);
        if (only && *only != name) {
            continue;
        }
        const fs::path file = catalog::snapshot_directory(options.files.directory, name) /
                              catalog::snapshot_file_name(snapshot.heads);
        catalog::write_snapshot(file, snapshot);
        written.push_back(
            {{"lineage", snapshot.lineage},
             {"heads", snapshot.heads},
             {"file", file.string()},
             {"objects", snapshot.catalog.objects.size()}}
        );
        if (!context.json) {
            std::cout << fmt::format(
                "{}: {}\n", file.string(), counted(snapshot.catalog.objects.size(), "object")
            );
        }
    }
    if (context.json) {
        std::cout << json_text(nlohmann::ordered_json{{"snapshots", written}}) << '\n';
    }
}

}  // namespace

void add_catalog_verbs(Command& app, Context& context) {
    const auto options = std::make_shared<CatalogOptions>();
    Command* check = add_verb(
        app, context, "check", "compare the database with its revisions; exit 1 if it differs"
    );
    add_lineage_options(*check, options->files);
    check->footer({.examples = {"tapline-central check --json"}});
    check->add_flag("--sql", options->sql, "print the SQL that would remove the differences");
    check->callback([&context, options] { run_check(context, *options); });

    Command* diff =
        app.add_subcommand("diff", "compare the schemas of two databases; exit 1 if they differ");
    add_json_option(*diff, context);
    diff->add_option("--config", context.config_path, "configuration file")->type_name("FILE");
    diff->add_option(
            "--reference", options->from, "URL of the reference database, without a password"
    )
        ->type_name("URL")
        ->required();
    diff->add_option("--compare", options->to, "URL of the database to compare, without a password")
        ->type_name("URL")
        ->required();
    diff->footer(
        {.examples = {"tapline-central diff --reference postgresql:///bar_copy --compare "
                      "postgresql:///bar"}}
    );
    diff->callback([&context, options] { run_diff(context, *options); });

    Command* snapshot = add_verb(
        app,
        context,
        "snapshot",
        "run the revisions in a scratch database and save the resulting schema"
    );
    add_lineage_options(*snapshot, options->files);
    snapshot->footer(
        {.examples = {"tapline-central snapshot --dir migrations/postgres"},
         .notes = "The scratch database is created on the server of DATABASE_URL, or else on a "
                  "private one."}
    );
    snapshot->callback([&context, options] { run_snapshot(context, *options); });
}

}  // namespace tapline::cli
