#include "central/schema/revision/lineages/journal_merge.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/revision/directory.hpp"
#include "common/revision/resolve.hpp"
#include "common/revision/syntax.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::revision {

namespace {

void set_parent(const std::filesystem::path& file, const std::string& parent) {
    auto lines = split_at(normalise({file.native()}, read_file(file)), '\n');
    for (std::string& line : lines) {
        if (lower_case(trimmed(line.substr(0, line.find(':')), "- \t")) == "revises") {
            line = "-- Revises: " + parent;
            break;
        }
    }
    replace_file(file, joined(lines, "\n"));
}

/// A developer tries their own branch, which production may or may not have.
void refuse_to_guess(
    const Lineage& branched,
    const std::vector<std::string>& heads,
    const std::vector<std::string>& tried
) {
    const auto is_shared = [&](const std::string& id) {
        return std::ranges::all_of(heads, [&](const std::string& head) {
            return branched.find(id) == nullptr || branched.with_ancestors({head}).contains(id);
        });
    };
    if (std::ranges::all_of(tried, is_shared)) {
        return;
    }
    std::string hint = "nothing was changed. Name the branch first that production has, if any:";
    for (const std::string& head : heads) {
        std::vector<std::string> others = heads;
        std::erase(others, head);
        hint += fmt::format(
            "\n  to keep {}: tapline-central merge --lineage journal {} {}",
            branched.at(head).file,
            head,
            joined(others, " ")
        );
    }
    throw Error(
        ErrorKind::refused,
        "branch_order",
        "one branch of the journal's revisions must be rewritten to follow the other, and a dev "
        "database can't tell which one the bar's devices have",
        hint + "\nThen repeat this command for PostgreSQL's revisions"
    );
}

}  // namespace

std::vector<Revision> chain_journal_branches(
    const std::filesystem::path& root,
    const std::vector<std::string>& order,
    const PublishedRevisions& published
) {
    const std::filesystem::path folder = root / user_lineage_name;
    std::vector<Revision> revisions;
    for (const SourceFile& file : read_directory(folder)) {
        revisions.push_back(parse_user_revision(file));
    }
    const Lineage branched(std::move(revisions));
    std::vector<std::string> heads;
    for (const std::string& name : order) {
        std::vector<std::string> ids = resolve(branched, name);
        std::ranges::stable_sort(ids, {}, [&](const std::string& id) {
            const IdSet branch = branched.with_ancestors({id});
            const auto deployed = std::ranges::count_if(
                published.ids, [&branch](const std::string& each) { return branch.contains(each); }
            );
            return std::pair(-deployed, branched.at(id).create_date);
        });
        heads.insert(heads.end(), ids.begin(), ids.end());
    }
    std::vector<Revision> moved;
    std::vector<std::string> chain;
    for (const std::string& head : heads) {
        for (const std::string& id : branched.in_order(branched.with_ancestors({head}))) {
            if (std::ranges::contains(chain, id)) {
                continue;
            }
            if (!chain.empty() && !std::ranges::contains(branched.at(id).revises, chain.back())) {
                moved.push_back(branched.at(id));
                moved.back().revises = {chain.back()};
            }
            chain.push_back(id);
        }
    }
    if (published.is_dev && !moved.empty() && std::ranges::contains(order, "heads")) {
        refuse_to_guess(branched, heads, published.ids);
    }
    for (const Revision& file : moved) {
        if (!published.is_dev && std::ranges::contains(published.ids, file.id)) {
            throw Error(
                ErrorKind::refused,
                "revision_in_use",
                "this order would rewrite " + file.file + ", which the database has deployed",
                "nothing was changed; `tapline-central merge heads` keeps that branch first"
            );
        }
    }
    for (const Revision& file : moved) {
        set_parent(folder / file.file, file.revises.front());
    }
    return moved;
}

}  // namespace tapline::revision
