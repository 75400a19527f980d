#include "central/schema/alembic_import/importer.hpp"

#include <algorithm>
#include <optional>

#include "central/schema/alembic_import/databases.hpp"
#include "central/schema/alembic_import/destination.hpp"
#include "central/schema/alembic_import/steps.hpp"

namespace tapline::alembic {

namespace {

/// Returns the files of all revisions, and records in each revision which are its own.
std::vector<revision::SourceFile> convert(
    std::vector<ImportedFiles>& revisions, revision::IdSet taken
) {
    for (const ImportedFiles& imported : revisions) {
        taken.insert(imported.revision.facts.id);
    }
    std::vector<revision::SourceFile> files;
    for (ImportedFiles& imported : revisions) {
        for (revision::SourceFile& file : files_of(imported.revision, taken)) {
            taken.insert(revision::parse(file, revision::Dialect::postgres).id);
            imported.files.push_back(file.name);
            files.push_back(std::move(file));
        }
    }
    return files;
}

/// The first import brings a history that has run already, so lint must not block it.
std::vector<revision::SourceFile> allow_history(
    std::vector<ImportedFiles>& revisions, std::vector<revision::SourceFile> files
) {
    Allowed allowed = allow_hazards(std::move(files));
    for (ImportedFiles& imported : revisions) {
        for (const std::string& file : imported.files) {
            const std::vector<std::string>& hazards = allowed.hazards[file];
            imported.allowed.insert(imported.allowed.end(), hazards.begin(), hazards.end());
        }
    }
    return std::move(allowed.files);
}

std::vector<MissingStep> missing_steps(const std::vector<ImportedFiles>& revisions) {
    std::vector<MissingStep> missing;
    for (const ImportedFiles& imported : revisions) {
        const std::string& id = imported.revision.facts.id;
        if (!imported.revision.upgrade.problem.empty()) {
            missing.push_back(
                {id,
                 revision::Direction::upgrade,
                 imported.revision.upgrade.problem,
                 imported.revision.upgrade.recorded}
            );
        }
        if (!imported.revision.downgrade.problem.empty()) {
            missing.push_back(
                {id, revision::Direction::downgrade, imported.revision.downgrade.problem}
            );
        }
    }
    return missing;
}

lint::Report lint_new(const revision::Lineage& lineage, const std::vector<ImportedFiles>& added) {
    lint::Catalog catalog;
    lint::Report report;
    for (const revision::Revision& file : lineage.revisions()) {
        const bool is_new = std::ranges::any_of(added, [&](const ImportedFiles& imported) {
            return std::ranges::contains(imported.files, file.file);
        });
        if (is_new) {
            report.append(lint::lint_revision(catalog, file));
        } else {
            lint::apply(catalog, file.upgrade, file.file);
            catalog.mark_in_use();
        }
    }
    return report;
}

/// Whether the file may do something other than Alembic without refusing to run.
bool is_doubtful(const StepProof& step) {
    return step.outcome == StepProof::Outcome::differs ||
           step.outcome == StepProof::Outcome::ours_fails ||
           (step.outcome == StepProof::Outcome::alembic_fails &&
            step.direction == revision::Direction::upgrade);
}

/// Whether the schema of the later revisions is unknown.
bool leaves_gap(const MissingStep& step) {
    return step.direction == revision::Direction::upgrade && !step.recorded;
}

}  // namespace

bool all_good(const std::vector<StepProof>& proofs) {
    return std::all_of(proofs.begin(), proofs.end(), [](const StepProof& step) {
        return step.outcome == StepProof::Outcome::equal ||
               step.outcome == StepProof::Outcome::no_way_back;
    });
}

std::vector<StepProof> verify_files(
    Project& project, const std::filesystem::path& directory, const OnStep& on_step
) {
    const auto set = revision::load_lineages({directory, revision::LineageName::app});
    const Databases databases(project);
    return Proof(project, set, databases).run(project.revisions(), on_step);
}

ImportResult import_project(Project& project, const ImportRequest& request, const OnStep& on_step) {
    Destination destination(request.directory);
    std::optional<Databases> databases;
    if (request.verify) {
        databases.emplace(project);
    } else {
        project.connect({}, {});
    }
    ImportResult result;
    const std::vector<AlembicRevision> all = project.revisions();
    const revision::IdSet& old = result.already_imported = destination.imported(all);
    std::vector<AlembicRevision> added = all;
    std::erase_if(added, [&](const AlembicRevision& facts) { return old.contains(facts.id); });
    if (added.empty()) {
        result.heads = destination.existing().front().lineage.heads();
        return result;
    }
    const Rendered offline = project.render(all);
    Rendered recorded;
    if (databases) {
        if (!old.empty()) {
            databases->set_base(destination.existing(), {old.begin(), old.end()});
        }
        recorded = project.record(all);
        databases->undo_alembic();
    }
    for (const AlembicRevision& facts : added) {
        result.revisions.push_back({choose_sql(facts, offline, recorded), {}, {}});
    }
    result.missing = missing_steps(result.revisions);
    result.refused = !request.incomplete && std::ranges::any_of(result.missing, leaves_gap);
    if (result.refused) {
        return result;
    }
    std::vector<revision::SourceFile> files = convert(result.revisions, old);
    result.file_count = files.size();
    if (old.empty()) {
        files = allow_history(result.revisions, std::move(files));
    }
    const revision::LineageSet set = destination.stage(std::move(files));
    result.heads = set.front().lineage.heads();
    if (!old.empty()) {
        result.lint = lint_new(set.front().lineage, result.revisions);
    }
    if (databases) {
        result.proofs = Proof(project, set, *databases).run(added, on_step);
    }
    result.written = request.incomplete || std::ranges::none_of(result.proofs, is_doubtful);
    if (result.written) {
        destination.commit();
    }
    return result;
}

}  // namespace tapline::alembic
