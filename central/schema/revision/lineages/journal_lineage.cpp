#include "central/schema/revision/lineages/journal_lineage.hpp"

#include <algorithm>
#include <system_error>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/revision/directory.hpp"
#include "common/system/shell.hpp"

namespace tapline::revision {

namespace {

namespace fs = std::filesystem;

[[noreturn]] void throw_unknown_requirement(const Revision& revision) {
    const bool is_journal = revision.dialect == Dialect::sqlite;
    throw Error(
        ErrorKind::usage,
        "unknown_requirement",
        fmt::format(
            "{} requires {}, but no revision of the lineage {} has that id",
            revision.file,
            is_journal ? revision.requires_central : revision.requires_journal,
            is_journal ? "app or tapline" : "journal"
        ),
        fmt::format(
            "give the full id in 'Requires {}'; `tapline-central history --dir DIR` lists the ids",
            is_journal ? "Central" : "Journal"
        )
    );
}

/// The journal's revisions form a chain, so every cycle contains a pair of this kind.
void refuse_requirement_cycle(
    const Revision& revision, const Lineage& journal, const Lineage& central
) {
    for (const std::string& id : central.with_ancestors({revision.requires_central})) {
        const Revision& contract = central.at(id);
        if (journal.find(contract.requires_journal) == nullptr ||
            journal.position(contract.requires_journal) < journal.position(revision.id)) {
            continue;
        }
        throw Error(
            ErrorKind::usage,
            "requirement_cycle",
            fmt::format(
                "{} (Requires Central: {}) and {} (Requires Journal: {}) wait for each other",
                revision.file,
                revision.requires_central,
                contract.file,
                contract.requires_journal
            ),
            fmt::format(
                "let {0} require a revision before {1}, or {1} a journal revision before {0}",
                revision.id,
                contract.id
            )
        );
    }
}

}  // namespace

UserRevisions read_journal_lineage(const fs::path& root) {
    if (root.empty() || is_user_lineage_directory(root)) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            "journal revisions are read from DIR/journal",
            "start a project with `tapline-central init migrations`, or pass --dir DIR with the "
            "directory that contains the folder journal"
        );
    }
    std::error_code error;
    if (fs::status(root, error).type() == fs::file_type::not_found) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            fmt::format("there is no directory {}", root.string()),
            "check --dir, or create it: tapline-central init --lineage journal " +
                in_shell_quotes(root.string())
        );
    }
    return read_user_revisions(root);
}

bool has_only_journal(const fs::path& root) {
    std::error_code error;
    return !root.empty() && fs::is_directory(root / user_lineage_name, error) &&
           !has_lineage_folders(root) && read_directory(root).empty();
}

bool selects_only_journal(const LineageSelection& selection) {
    return selection.lineage == user_lineage_name ||
           (selection.lineage.empty() && has_only_journal(selection.directory));
}

bool selects_journal(const LineageSelection& selection) {
    if (selects_only_journal(selection)) {
        return true;
    }
    const fs::path folder = fs::path(selection.directory) / user_lineage_name;
    std::error_code error;
    return selection.lineage.empty() && !selection.directory.empty() &&
           fs::is_directory(folder, error) && !read_directory(folder).empty();
}

LineageSet load_with_journal(const LineageSelection& selection) {
    LineageSet set;
    if (!selects_only_journal(selection)) {
        set = load_lineages(
            {.directory = selection.root(), .only = selection.only(), .need_files = true}
        );
    }
    if (selects_journal(selection)) {
        set.push_back(
            {LineageName::journal,
             read_journal_lineage(selection.directory).lineage,
             selection.directory}
        );
    }
    return set;
}

void check_required_journal(const Revision& contract, const fs::path& root) {
    const std::string& id = contract.requires_journal;
    if (!id.empty() && !is_builtin_journal_id(id) &&
        read_user_revisions(root).lineage.find(id) == nullptr) {
        throw_unknown_requirement(contract);
    }
}

void check_required_journals(const LineageSet& set) {
    for (const DatabaseLineage& part : set) {
        for (const Revision& revision : part.lineage.revisions()) {
            check_required_journal(revision, part.directory);
        }
    }
}

std::vector<std::string> check_required_central(const Lineage& journal, const fs::path& root) {
    const LineageSet set = load_lineages({.directory = root, .only = std::nullopt, .both = true});
    const bool has_app_files = !set.front().lineage.empty();
    std::vector<std::string> unchecked;
    for (const Revision& revision : journal.revisions()) {
        if (revision.requires_central.empty()) {
            continue;
        }
        const auto owner = std::find_if(set.begin(), set.end(), [&](const DatabaseLineage& part) {
            return part.lineage.find(revision.requires_central) != nullptr;
        });
        if (owner != set.end()) {
            refuse_requirement_cycle(revision, journal, owner->lineage);
        } else if (has_app_files) {
            throw_unknown_requirement(revision);
        } else {
            unchecked.push_back(revision.requires_central);
        }
    }
    return unchecked;
}

}  // namespace tapline::revision
