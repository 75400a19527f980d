#include "central/schema/alembic_import/stubs.hpp"

#include <fmt/format.h>

#include "central/schema/alembic_import/scripts.hpp"
#include "central/schema/revision/lineages/revision_file.hpp"
#include "common/error.hpp"

namespace tapline::alembic {

namespace {

namespace fs = std::filesystem;
using revision::Revision;

/// A section without statements may be "run" by Alembic; any other would only move the version.
std::string function_body(const revision::Section& section, const Revision& revision) {
    if (section.statements.empty() && !revision.irreversible) {
        return "    pass\n";
    }
    return fmt::format(
        "    raise RuntimeError({})\n",
        python_literal(fmt::format(
            "{} is run by tapline-central; its SQL is in {}", revision.id, revision.file
        ))
    );
}

std::string stub(const Revision& revision) {
    return fmt::format(
        "{0}\n\n"
        "# Written by `tapline-central export-alembic`: Alembic finds the revision here, and its "
        "SQL\n"
        "# is in {1}, which tapline-central runs.\n"
        "revision = {2}\n"
        "down_revision = {3}\n"
        "branch_labels = {4}\n"
        "depends_on = {5}\n\n\n"
        "def upgrade():\n{6}\n\n"
        "def downgrade():\n{7}",
        python_literal(revision.message.empty() ? revision.id : revision.message),
        revision.file,
        python_literal(revision.id),
        python_tuple(revision.revises),
        python_tuple(revision.branch_labels),
        python_tuple(revision.depends_on),
        function_body(revision.upgrade, revision),
        function_body(revision.downgrade, revision)
    );
}

/// Where Alembic looks: the directory's `versions`, or the directory itself when it is one.
fs::path versions_directory(const std::string& text) {
    fs::path root = text;
    fs::path versions = root / "versions";
    if (fs::is_directory(versions)) {
        return versions;
    }
    if (!fs::is_directory(root) || fs::exists(root / "alembic.ini")) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            fmt::format("{} holds no Alembic revisions", root.string()),
            "name the directory that contains env.py and versions/, or versions/ itself"
        );
    }
    return root;
}

}  // namespace

ExportedStubs export_stubs(const revision::Lineage& lineage, const std::string& directory) {
    const fs::path versions = versions_directory(directory);
    const revision::IdSet existing = declared_ids(versions);
    std::vector<std::string> written;
    for (const Revision& revision : lineage.revisions()) {
        if (existing.contains(revision.id)) {
            continue;
        }
        const std::string name = fs::path(revision.file).stem().string() + ".py";
        revision::write_new_file(versions, name, stub(revision));
        written.push_back((versions / name).string());
    }
    return {written, existing};
}

}  // namespace tapline::alembic
