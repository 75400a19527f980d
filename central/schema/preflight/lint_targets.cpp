#include "central/schema/preflight/lint_targets.hpp"

#include <filesystem>

#include "central/schema/lint/files.hpp"
#include "central/schema/revision/plan_set.hpp"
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

}  // namespace

lint::Report lint_targets(const LintOptions& options) {
    return TargetLinter(options).run();
}

}  // namespace tapline::preflight
