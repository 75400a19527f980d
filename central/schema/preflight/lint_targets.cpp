#include "central/schema/preflight/lint_targets.hpp"

#include <filesystem>

#include "central/schema/lint/files.hpp"
#include "central/schema/revision/journal_lineage.hpp"
#include "central/schema/revision/plan_set.hpp"
#include "common/error.hpp"
#include "common/revision/resolve.hpp"

namespace tapline::preflight {

namespace {

/// The catalog grows from target to target.
class TargetLinter {
  public:
    explicit TargetLinter(const LintOptions& options) : options_(options) {}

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

bool is_file_target(const std::string& target) {
    return target.ends_with(".sql") || target.find('/') != std::string::npos ||
           std::filesystem::is_regular_file(target);
}

const revision::LineageSet& TargetLinter::lineages() {
    if (!set_) {
        const revision::LineageSelection& files = options_.files;
        if (!files.directory.empty()) {
            options_.on_directory(files.directory);
        }
        set_ = revision::load_lineages({files.root(), files.only()});
        revision::check_required_journals(*set_);
    }
    return *set_;
}

/// A revision runs on top of everything that it needs, in its own lineage and elsewhere.
void TargetLinter::apply_needs(const revision::LineageSet& set, const revision::IdSet& targets) {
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

void TargetLinter::lint_revisions(const std::string& target) {
    const revision::LineageSet& set = lineages();
    revision::IdSet targets;
    for (const std::size_t index : revision::owners_of(set, target)) {
        for (const std::string& id : revision::resolve(set[index].lineage, target)) {
            targets.insert(id);
        }
    }
    apply_needs(set, targets);
}

lint::Report TargetLinter::run() {
    for (const std::string& context : {options_.schema, options_.before}) {
        if (!context.empty()) {
            lint::apply_file(catalog_, lint::read_file(context), context);
        }
    }
    for (const std::string& target : options_.targets) {
        if (is_file_target(target)) {
            report_.append(
                lint::lint_file(catalog_, lint::read_file(target), target, !options_.no_transaction)
            );
        } else {
            lint_revisions(target);
        }
    }
    return std::move(report_);
}

/// Returns the migrations directory if the target is a revision file in its folder `journal`.
std::optional<std::string> journal_root_of(const std::string& target, const LintOptions& options) {
    const auto file = std::filesystem::absolute(target).lexically_normal();
    const bool is_explicit = options.files.lineage == revision::user_lineage_name;
    if (!is_explicit && !options.files.lineage.empty()) {
        return std::nullopt;
    }
    if (revision::is_user_lineage_directory(file.parent_path())) {
        static_cast<void>(revision::parse_user_revision(lint::read_file(target)));
        return file.parent_path().parent_path().string();
    }
    if (is_explicit) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            target + " isn't in a folder called journal",
            "put it into DIR/journal; a journal revision is tested on top of the earlier ones"
        );
    }
    return std::nullopt;
}

}  // namespace

std::optional<std::string> take_journal_targets(LintOptions& options) {
    std::optional<std::string> directory;
    std::vector<std::string> remaining;
    for (const std::string& target : options.targets) {
        std::optional<std::string> root;
        bool is_postgres = true;
        if (is_file_target(target)) {
            root = journal_root_of(target, options);
            is_postgres = !root;
        } else if (revision::selects_journal(options.files)) {
            options.on_directory(options.files.directory);
            const revision::LineageSet set = revision::load_with_journal(options.files);
            const std::vector<std::size_t> owners = revision::owners_of(set, target);
            if (set[owners.back()].name == revision::LineageName::journal) {
                static_cast<void>(revision::resolve(set.back().lineage, target));
                root = options.files.directory;
                is_postgres = owners.size() > 1;
            }
        }
        if (root && directory && !std::filesystem::equivalent(*root, *directory)) {
            throw Error(
                ErrorKind::usage,
                "ambiguous",
                "the journal revisions are in different directories",
                "run lint once for each directory"
            );
        }
        directory = root ? root : directory;
        if (is_postgres) {
            remaining.push_back(target);
        }
    }
    options.targets = std::move(remaining);
    return directory;
}

lint::Report lint_targets(const LintOptions& options) {
    return TargetLinter(options).run();
}

}  // namespace tapline::preflight
