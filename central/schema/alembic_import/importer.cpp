#include "central/schema/alembic_import/importer.hpp"

#include <algorithm>

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/private_server.hpp"
#include "central/schema/revision/revision_file.hpp"
#include "common/error.hpp"

namespace tapline::alembic {

namespace {

namespace fs = std::filesystem;

/// A directory that is filled under a hidden name and renamed when it is complete.
class StagedDirectory {
  public:
    explicit StagedDirectory(const fs::path& target)
        : target_(fs::absolute(target).lexically_normal()) {
        if (!target_.has_filename()) {
            target_ = target_.parent_path();
        }
        refuse_existing();
        hidden_ = target_.parent_path() /
                  fmt::format(".{}.{}.tmp", target_.filename().string(), ::getpid());
    }

    ~StagedDirectory() {
        std::error_code ignored;
        fs::remove_all(hidden_, ignored);
        for (const fs::path& parent : parents_) {
            fs::remove(parent, ignored);  // This fails unless it is empty.
        }
    }

    StagedDirectory(const StagedDirectory&) = delete;
    StagedDirectory& operator=(const StagedDirectory&) = delete;

    [[nodiscard]] const fs::path& hidden() const noexcept { return hidden_; }

    void create() {
        std::error_code error;
        for (fs::path parent = target_.parent_path(); !fs::exists(parent);
             parent = parent.parent_path()) {
            parents_.push_back(parent);
        }
        fs::create_directories(target_.parent_path(), error);
        if (!error) {
            fs::create_directory(hidden_, error);
        }
        if (error) {
            fail(error);
        }
    }

    /// Never replaces anything that was created meanwhile.
    void commit() {
        if (renameat2(AT_FDCWD, hidden_.c_str(), AT_FDCWD, target_.c_str(), RENAME_NOREPLACE) !=
            0) {
            const std::error_code error(errno, std::generic_category());
            refuse_existing();
            fail(error);
        }
    }

  private:
    void refuse_existing() const {
        if (fs::exists(fs::symlink_status(target_))) {
            throw Error(
                ErrorKind::usage,
                "file_exists",
                fmt::format("{} already exists and wasn't changed", target_.string()),
                "give --to a directory that doesn't exist yet"
            );
        }
    }

    [[noreturn]] void fail(const std::error_code& error) const {
        throw Error(
            ErrorKind::storage,
            "file_write",
            fmt::format("{} can't be created: {}", target_.string(), error.message()),
            "check the directory, its permissions and the space left; nothing was left behind"
        );
    }

    fs::path target_;
    fs::path hidden_;
    std::vector<fs::path> parents_;  ///< Those that create() made, deepest first.
};

/// Returns the files of all revisions, and records in each revision which are its own.
std::vector<revision::SourceFile> convert(std::vector<ImportedFiles>& revisions) {
    revision::IdSet taken;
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
            missing.push_back({id, revision::Direction::upgrade, imported.revision.upgrade.problem}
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

}  // namespace

bool all_good(const std::vector<StepProof>& proofs) {
    return std::all_of(proofs.begin(), proofs.end(), [](const StepProof& step) {
        return step.outcome == StepProof::Outcome::equal ||
               step.outcome == StepProof::Outcome::no_way_back;
    });
}

std::vector<StepProof> verify_files(
    Project& project,
    const std::vector<AlembicRevision>& revisions,
    const std::filesystem::path& directory,
    const OnStep& on_step
) {
    const auto set = revision::load_lineages({directory, revision::LineageName::app});
    const pg::PrivateServer server;
    pg::ConnectOptions connect;
    connect.url = server.url();
    return Proof(project, set, connect).run(revisions, on_step);
}

ImportResult import_project(Project& project, const ImportRequest& request, const OnStep& on_step) {
    StagedDirectory directory(request.directory);
    ImportResult result;
    const std::vector<AlembicRevision> revisions = project.revisions();
    for (Imported& imported : project.render(revisions)) {
        result.revisions.push_back({std::move(imported), {}, {}});
    }
    result.missing = missing_steps(result.revisions);
    // A missing step would otherwise be noticed in the middle of an upgrade.
    result.refused = !result.missing.empty() && !request.incomplete;
    if (result.refused) {
        return result;
    }
    const std::vector<revision::SourceFile> files = convert(result.revisions);
    result.file_count = files.size();
    directory.create();
    for (const revision::SourceFile& file : files) {
        revision::write_new_file(directory.hidden(), file.name, file.bytes);
    }
    if (request.verify) {
        result.proofs = verify_files(project, revisions, directory.hidden(), on_step);
    }
    result.written = request.incomplete || all_good(result.proofs);
    if (result.written) {
        directory.commit();
    }
    return result;
}

}  // namespace tapline::alembic
