// lint: what revisions and SQL files would do to a bar that is open.
#include "central/schema/lint/lint.hpp"

#include <filesystem>
#include <iostream>
#include <memory>
#include <set>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/context.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/schema/lint/files.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/revision/lineage_set.hpp"
#include "central/schema/revision/plan_set.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/revision/resolve.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;

struct LintOptions {
    std::vector<std::string> targets;
    std::string schema;
    std::string before;
    RevisionOptions files;
    bool no_transaction = false;
};

/// One run of the verb: the catalog grows from target to target.
class Linting {
  public:
    explicit Linting(const LintOptions& options) : options_(options) {}

    lint::Report run();

  private:
    void lint_revisions(const std::string& target);
    void apply_needs(const revision::LineageSet& set, const revision::IdSet& targets);
    [[nodiscard]] const revision::LineageSet& lineages();

    const LintOptions& options_;
    std::optional<revision::LineageSet> set_;
    revision::IdSet seen_;
    lint::Catalog catalog_;
    lint::Report report_;
};

bool is_file(const std::string& target) {
    return target.ends_with(".sql") || target.find('/') != std::string::npos ||
           fs::is_regular_file(target);
}

const revision::LineageSet& Linting::lineages() {
    if (!set_) {
        const RevisionOptions& files = options_.files;
        if (!files.directory.empty()) {
            tell_passed_over(files.directory);
        }
        set_ = revision::load_lineages({files.root(), files.only()});
    }
    return *set_;
}

/// A revision runs on top of everything that it needs, in its own lineage and elsewhere.
void Linting::apply_needs(const revision::LineageSet& set, const revision::IdSet& targets) {
    revision::IdSet wanted = targets;
    for (std::size_t i = set.size(); i-- > 0;) {
        std::vector<std::string> here;
        for (const std::string& id : wanted) {
            if (set[i].lineage.find(id) != nullptr) {
                here.push_back(id);
            }
        }
        for (const std::string& id : set[i].lineage.with_ancestors(here)) {
            wanted.insert(id);
            for (const std::string& other : set[i].lineage.needs_elsewhere(id)) {
                wanted.insert(other);
            }
        }
    }
    for (const revision::DatabaseLineage& one : set) {
        for (const revision::Revision& each : one.lineage.revisions()) {
            if (!wanted.contains(each.id) || !seen_.insert(each.id).second) {
                continue;
            }
            if (targets.contains(each.id)) {
                report_.append(lint::lint_revision(catalog_, each));
            } else if (options_.schema.empty()) {
                lint::apply(catalog_, each.upgrade, each.file);
                catalog_.mark_in_use();
            }
        }
    }
}

void Linting::lint_revisions(const std::string& target) {
    const revision::LineageSet& set = lineages();
    revision::IdSet targets;
    for (const std::size_t index : revision::owners_of(set, target)) {
        for (const std::string& id : revision::resolve(set[index].lineage, target)) {
            targets.insert(id);
        }
    }
    apply_needs(set, targets);
}

lint::Report Linting::run() {
    for (const std::string& context : {options_.schema, options_.before}) {
        if (!context.empty()) {
            lint::apply_file(catalog_, lint::read_file(context), context);
        }
    }
    for (const std::string& target : options_.targets) {
        if (is_file(target)) {
            report_.append(
                lint::lint_file(catalog_, lint::read_file(target), target, !options_.no_transaction)
            );
        } else {
            lint_revisions(target);
        }
    }
    return std::move(report_);
}

std::string lint_text(const lint::Report& report) {
    std::string text;
    std::size_t blocking = 0;
    for (const lint::Finding& each : report.findings) {
        const bool back = each.direction == revision::Direction::downgrade;
        blocking += each.severity == lint::Severity::block ? 1 : 0;
        text += fmt::format(
            "{}:{}: {} {}: {}{}{}\n    {}\n    instead: {}\n",
            each.file,
            each.line,
            lint::to_string(each.severity),
            lint::to_string(each.hazard),
            each.object,
            each.lock == lint::Lock::none ? "" : fmt::format(" ({})", lint::to_string(each.lock)),
            back ? ", in the downgrade" : "",
            each.message,
            each.safe_way
        );
    }
    for (const lint::UnusedAllowance& each : report.unused) {
        text += fmt::format(
            "{}:{}: 'allow {}' matches no finding; remove it\n", each.file, each.line, each.hazard
        );
    }
    return text + fmt::format(
                      "{}, {}\n",
                      counted(report.findings.size(), "finding"),
                      counted(blocking, "of them blocks", "of them block")
                  );
}

}  // namespace

void add_lint_verb(Verb& app, Context& context) {
    const auto options = std::make_shared<LintOptions>();
    Verb* verb = app.add_subcommand("lint", "find migrations that are unsafe on a live database");
    add_json_option(*verb, context);
    verb->add_option(
            "--schema", options->schema, "SQL of the existing schema; its tables count as non-empty"
    )
        ->type_name("FILE.sql");
    verb->add_option("--before", options->before, "SQL of revisions applied before")
        ->type_name("FILE.sql");
    verb->add_flag(
        "--no-transaction",
        options->no_transaction,
        "treat plain SQL files as transaction=off: each statement runs alone"
    );
    verb->add_option("--dir", options->files.directory, "directory of revision files")
        ->type_name("DIR");
    verb->add_option("--lineage", options->files.lineage, "only this lineage: app or tapline");
    verb->add_option("target", options->targets, "SQL files, revision files, ids of revisions")
        ->required()
        ->type_name("FILE.sql|REVISION");
    verb->footer(
        "Examples:\n"
        "  tapline-central lint migrations/postgres/app/0002_tail.sql\n"
        "  tapline-central lint --schema schema.sql --json change.sql\n"
        "A finding is silenced by '-- tapline: allow <hazard>: <reason>' before its statement.\n"
        "Exit codes: 0 nothing blocks, 1 a finding blocks, 2 usage or broken SQL."
    );
    verb->callback([&context, options] {
        const lint::Report report = Linting(*options).run();
        if (context.json) {
            // A file's name may be any bytes.
            std::cout << json_text(preflight::lint_json(report)) << '\n';
        } else {
            std::cout << lint_text(report);
        }
        context.exit_code = report.blocks() ? 1 : 0;
    });
}

}  // namespace tapline::cli
