#include "central/schema/preflight/lint_targets.hpp"

#include <algorithm>
#include <filesystem>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "central/schema/lint/files.hpp"
#include "central/schema/lint/settling_rules.hpp"
#include "central/schema/preflight/changed_revisions.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "central/schema/revision/lineages/plan_set.hpp"
#include "common/error.hpp"
#include "common/revision/directory.hpp"
#include "common/revision/range.hpp"
#include "common/revision/resolve.hpp"

namespace tapline::preflight {

namespace {

namespace fs = std::filesystem;

bool is_same_path(const fs::path& left, const fs::path& right) {
    std::error_code missing;
    return fs::equivalent(left, right, missing);
}

bool is_revision_file(const revision::SourceFile& file) {
    return revision::has_sections(file, revision::Dialect::postgres);
}

/// DIR/app stands for the lineage app of DIR, and likewise for the other lineages.
revision::LineageSelection selection_of(const fs::path& directory) {
    const fs::path parent = (directory / "..").lexically_normal();
    for (const char* name : {"app", "tapline", "journal"}) {
        if (!revision::has_lineage_folders(directory) && is_same_path(parent / name, directory)) {
            return {name, parent.string()};
        }
    }
    return {"", directory.string()};
}

/// Returns the path of a revision's file, or nothing for a built-in revision.
std::optional<std::string> path_on_disk(
    const revision::DatabaseLineage& part, const std::string& file
) {
    const fs::path root = part.directory;
    const fs::path path =
        revision::has_lineage_folders(root) || part.name == revision::LineageName::journal
            ? root / to_string(part.name) / file
            : root / file;
    return !root.empty() && fs::exists(path) ? std::optional(path.lexically_normal().string())
                                             : std::nullopt;
}

/// A revision runs on top of everything that it needs, in its own lineage and elsewhere.
revision::IdSet with_needs(const revision::LineageSet& set, revision::IdSet wanted) {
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
    return wanted;
}

/// What an upgrade from one end to the other runs, which includes merged branches.
revision::IdSet revisions_in_range(const revision::LineageSet& set, const revision::Range& range) {
    const std::string from = range.from.empty() ? "base" : range.from;
    const std::string to = range.to.empty() ? "heads" : range.to;
    const auto upper_parts = revision::lineages_in_range(set, to);
    auto parts = revision::lineages_in_range(set, from);
    std::erase_if(parts, [&](std::size_t part) {
        return !std::ranges::contains(upper_parts, part);
    });
    bool is_ordered = !parts.empty();
    revision::IdSet ids;
    for (const std::size_t part : parts) {
        const revision::Lineage& lineage = set[part].lineage;
        ids.merge(lineage.with_ancestors(revision::resolve(lineage, to)));
        for (const std::string& id : lineage.with_ancestors(revision::resolve(lineage, from))) {
            is_ordered = ids.erase(id) > 0 && is_ordered;
        }
    }
    if (!is_ordered) {
        throw Error(
            ErrorKind::usage,
            "not_ancestor",
            fmt::format("{} is not an ancestor of {}", from, to),
            "a range goes from an older revision to a newer one of the same lineage"
        );
    }
    return ids;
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

/// Resolves all targets first, so that none of them is passed over as the ancestor of another.
class TargetLinter {
  public:
    explicit TargetLinter(const LintOptions& options) : options_(options) {}

    void add_target(const std::string& target);
    void add_directory(const std::string& directory);
    LintResult run();

  private:
    struct Source {
        revision::LineageSet set;
        std::map<std::string, std::string> pending{};  ///< id -> the path in its findings
    };

    /// Revisions of one directory, or else a file that stands alone.
    struct Target {
        Source* source = nullptr;
        revision::IdSet ids{};
        std::string file{};
    };

    void add_file(const std::string& path);
    void add_name(const std::string& name);
    void add_revisions(const revision::LineageSet& set, const revision::IdSet& ids);
    void add_journal(const std::string& directory);
    void report_edit(const EditedRevision& edit);
    void lint_revisions(const Target& target);
    Source& source_of(const revision::LineageSelection& selection);

    const LintOptions& options_;
    std::map<fs::path, Source> sources_;
    std::vector<Target> targets_;
    revision::IdSet applied_;
    lint::Catalog catalog_;
    std::vector<bar::StoredRules> rules_;
    LintResult result_;
};

TargetLinter::Source& TargetLinter::source_of(const revision::LineageSelection& selection) {
    const fs::path key =
        selection.directory.empty() ? fs::path() : fs::canonical(selection.directory);
    if (!sources_.contains(key)) {
        // Dependencies in the other lineage count too.
        const bool has_both = key.empty() || revision::has_lineage_folders(key);
        auto set =
            revision::load_lineages({selection.root(), has_both ? std::nullopt : selection.only()});
        revision::check_required_journals(set);
        sources_[key].set = std::move(set);
    }
    return sources_.at(key);
}

void TargetLinter::add_journal(const std::string& directory) {
    if (result_.journal_directory && !is_same_path(directory, *result_.journal_directory)) {
        throw Error(
            ErrorKind::usage,
            "ambiguous",
            "the journal revisions are in different directories",
            "run lint once for each directory"
        );
    }
    result_.journal_directory = directory;
}

void TargetLinter::add_revisions(const revision::LineageSet& set, const revision::IdSet& ids) {
    for (const revision::DatabaseLineage& part : set) {
        for (const revision::Revision& revision : part.lineage.revisions()) {
            if (!ids.contains(revision.id)) {
                continue;
            }
            if (part.name == revision::LineageName::journal) {
                add_journal(part.directory);
                break;
            }
            Source& source = source_of({std::string(to_string(part.name)), part.directory});
            source.pending.emplace(
                revision.id, path_on_disk(part, revision.file).value_or(revision.file)
            );
            if (targets_.empty() || targets_.back().source != &source) {
                targets_.push_back({&source});
            }
            targets_.back().ids.insert(revision.id);
        }
    }
}

void TargetLinter::add_name(const std::string& name) {
    options_.on_directory(options_.files.directory);
    const revision::LineageSet set = revision::load_with_journal(options_.files);
    if (const auto range = revision::split_range(name)) {
        result_.expanded = true;
        add_revisions(set, revisions_in_range(set, *range));
        return;
    }
    for (const std::size_t part : revision::owners_of(set, name)) {
        const auto ids = revision::resolve(set[part].lineage, name);
        add_revisions(set, {ids.begin(), ids.end()});
        if (set[part].name == revision::LineageName::journal) {
            add_journal(set[part].directory);
        }
    }
}

void TargetLinter::add_file(const std::string& path) {
    if (const auto root = journal_root_of(path, options_)) {
        add_journal(*root);
        return;
    }
    const revision::SourceFile file = lint::read_file(path);
    const fs::path folder = (fs::path(".") / path).parent_path();
    const revision::LineageSelection selection = selection_of(folder);
    const bool is_in_dir = is_same_path(selection.directory, options_.files.directory) ||
                           is_same_path(folder, options_.files.directory);
    if (is_revision_file(file) &&
        (is_in_dir || (options_.schema.empty() && options_.before.empty()))) {
        try {
            Source& source = source_of(selection);
            const std::string id = revision::parse(file, revision::Dialect::postgres).id;
            const auto& part = source.set[revision::owners_of(source.set, id).front()];
            if (is_same_path(path_on_disk(part, part.lineage.at(id).file).value_or(""), path)) {
                source.pending[id] = path;
                targets_.push_back({&source, {id}});
                return;
            }
        } catch (const Error& error) {
            if (is_in_dir) {
                throw;
            }
            result_.notes.push_back(
                fmt::format("{} is checked without its ancestors: {}", path, error.what())
            );
        }
    }
    targets_.push_back({.file = path});
}

void TargetLinter::report_edit(const EditedRevision& edit) {
    result_.report.findings.push_back(
        {.file = edit.file.lexically_normal().string(),
         .line = 1,
         .hazard = lint::Hazard::cannot_be_checked,
         .severity = options_.allow_edits ? lint::Severity::warn : lint::Severity::block,
         .object = "revision " + edit.id,
         .message = fmt::format(
             "it was {} since {}, but a database may have applied it",
             edit.deleted ? "deleted" : "edited",
             *options_.since
         ),
         .safe_way = "restore the file and add a new revision; if no database has applied it, pass "
                     "--allow-edits"}
    );
}

void TargetLinter::add_directory(const std::string& directory) {
    result_.expanded = true;
    revision::LineageSelection selection = selection_of(directory);
    if (!options_.since && selection.lineage.empty() && !revision::has_lineage_folders(directory)) {
        const auto files = revision::read_directory(directory);
        if (!files.empty() && std::ranges::none_of(files, is_revision_file)) {
            options_.on_directory(directory);
            for (const revision::SourceFile& file : files) {
                targets_.push_back({.file = (fs::path(directory) / file.name).string()});
            }
            return;
        }
    }
    if (selection.lineage.empty()) {
        selection.lineage = options_.files.lineage;
    }
    options_.on_directory(directory);
    const revision::LineageSet set = revision::load_with_journal(selection);
    const ChangedRevisions changes =
        options_.since ? changed_revisions(selection, *options_.since) : ChangedRevisions{};
    for (const EditedRevision& edit : changes.edits) {
        report_edit(edit);
    }
    revision::IdSet ids;
    for (const revision::DatabaseLineage& part : set) {
        for (const revision::Revision& revision : part.lineage.revisions()) {
            if (path_on_disk(part, revision.file)) {
                ids.insert(revision.id);
            }
        }
    }
    if (ids.empty() && changes.edits.empty()) {
        throw Error(
            ErrorKind::usage,
            "revision_directory",
            "there are no revision files in " + directory,
            "check the path and --lineage"
        );
    }
    add_revisions(set, options_.since ? changes.ids : ids);
}

void TargetLinter::add_target(const std::string& target) {
    const bool is_path = target.ends_with(".sql") || target.find('/') != std::string::npos;
    std::error_code unreadable;
    // With --dir, a bare word is a revision's name even if some folder is called the same.
    const bool may_be_directory = is_path || options_.files.directory.empty() ||
                                  is_same_path(target, options_.files.directory);
    if (may_be_directory && fs::is_directory(target, unreadable)) {
        add_directory(target);
    } else if (options_.since) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            target + " isn't a directory",
            "--base-ref chooses the revisions itself; name only their directory"
        );
    } else if (is_path || fs::is_regular_file(target, unreadable)) {
        add_file(target);
    } else {
        add_name(target);
    }
}

void TargetLinter::lint_revisions(const Target& target) {
    const revision::IdSet needed = with_needs(target.source->set, target.ids);
    for (const revision::DatabaseLineage& part : target.source->set) {
        for (const revision::Revision& revision : part.lineage.revisions()) {
            if (!needed.contains(revision.id) || !applied_.insert(revision.id).second) {
                continue;
            }
            if (const auto entry = target.source->pending.extract(revision.id)) {
                revision::Revision with_path = revision;
                with_path.file = entry.mapped();
                result_.report.append(lint::lint_revision(catalog_, with_path));
                result_.report.append(lint::follow_settling_rules(rules_, with_path, catalog_));
                result_.files.push_back(with_path.file);
            } else if (options_.schema.empty()) {
                std::ignore = lint::follow_settling_rules(rules_, revision, {});
                lint::apply(catalog_, revision.upgrade, revision.file);
                catalog_.mark_in_use();
            }
        }
    }
}

LintResult TargetLinter::run() {
    for (const std::string& context : {options_.schema, options_.before}) {
        if (!context.empty()) {
            lint::apply_file(catalog_, lint::read_file(context), context);
        }
    }
    const lint::Catalog initial = catalog_;
    const Source* previous = nullptr;
    for (const Target& target : targets_) {
        if (target.source == nullptr) {
            result_.report.append(lint::lint_file(
                catalog_, lint::read_file(target.file), target.file, !options_.no_transaction
            ));
            result_.files.push_back(target.file);
            continue;
        }
        // Another directory describes another database.
        if (previous != nullptr && previous != target.source) {
            catalog_ = initial;
            applied_.clear();
            rules_.clear();
        }
        previous = target.source;
        lint_revisions(target);
    }
    return std::move(result_);
}

}  // namespace

LintResult lint_targets(const LintOptions& options) {
    TargetLinter linter(options);
    for (const std::string& target : options.targets) {
        linter.add_target(target);
    }
    if (options.targets.empty()) {
        if (options.files.directory.empty()) {
            throw Error(
                ErrorKind::usage,
                "usage",
                "lint needs a target or --dir",
                "name files, revisions, a range or a directory; see `tapline-central lint --help`"
            );
        }
        linter.add_directory(options.files.directory);
    }
    return linter.run();
}

}  // namespace tapline::preflight
