#include "common/revision/compose.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/revision/file.hpp"
#include "common/revision/foreign_markers.hpp"
#include "common/revision/resolve.hpp"
#include "common/revision/retirement.hpp"
#include "common/strings.hpp"

namespace tapline::revision {
namespace {

constexpr std::string_view no_sql_yet =
    "-- SQL here; docs/reference/revision-file.md shows the format\n";
constexpr std::string_view no_way_back_yet =
    "-- SQL that undoes it; if nothing can, say why in a header: -- Irreversible: <why>\n";
constexpr std::string_view journal_upgrade_template =
    R"(-- Write SQLite's SQL here. You may change your own columns of pours, and your own indexes and
-- tables (docs/reference/journal-revisions.md). For example:
--   ALTER TABLE pours ADD COLUMN glass TEXT;
-- Fill a column in batches, so that the tap isn't blocked:
--   -- tapline: batch table=pours key=seq rows=500 while="glass IS NULL"
--   UPDATE pours SET glass = 'pint' WHERE seq IN (:keys);
-- To make devices wait for a PostgreSQL revision, add a header: -- Requires Central: <id>
-- Test this file with: tapline-agent journal verify --dir DIR
)";

void add_list(std::string& text, std::string_view key, const std::vector<std::string>& values) {
    if (!values.empty()) {
        text += fmt::format("-- {}: {}\n", key, joined(values));
    }
}

std::string ending_a_line(std::string_view sql) {
    std::string text(sql);
    if (!text.empty() && text.back() != '\n') {
        text.push_back('\n');
    }
    return text;
}

bool has_sections(const std::string& sql) {
    for (const std::string& line : split_at(sql, '\n')) {
        std::string_view rest = trimmed(line);
        if (!take_prefix(rest, "--")) {
            continue;
        }
        rest = trimmed(rest);
        if (take_prefix(rest, "tapline:") && trimmed(rest).starts_with("upgrade")) {
            return true;
        }
    }
    return false;
}

std::string sections(const NewRevision& revision) {
    if (has_sections(revision.sql)) {
        return ending_a_line(revision.sql);
    }
    if (const auto marked =
            with_own_markers({"the upgrade's SQL", revision.sql}, revision.dialect)) {
        // Two downgrades, or none, are for the parser to refuse.
        const std::string separate = "\n-- tapline: downgrade\n" + revision.downgrade_sql;
        return ending_a_line(*marked + (revision.downgrade_sql.empty() ? "" : separate));
    }
    std::string text = "-- tapline: upgrade\n";
    const bool merge = revision.revises.size() > 1;
    const bool placeholders = revision.sql.empty() && !merge;
    const std::string_view placeholder =
        revision.dialect == Dialect::sqlite ? journal_upgrade_template : no_sql_yet;
    text += placeholders ? std::string(placeholder) : ending_a_line(revision.sql);
    if (revision.irreversible) {
        return text;
    }
    text += "\n-- tapline: downgrade\n";
    text += revision.downgrade_sql.empty() && !merge ? std::string(no_way_back_yet)
                                                     : ending_a_line(revision.downgrade_sql);
    return text;
}

std::string headers(const NewRevision& revision) {
    std::string text = fmt::format("-- {}\n-- Revision ID: {}\n", revision.message, revision.id);
    text += revision.revises.empty() ? std::string("-- Revises:\n")
                                     : fmt::format("-- Revises: {}\n", joined(revision.revises));
    text += fmt::format(
        "-- Create Date: {}\n-- Phase: {}\n", revision.create_date, to_string(revision.phase)
    );
    if (!revision.requires_central.empty()) {
        text += fmt::format("-- Requires Central: {}\n", revision.requires_central);
    }
    if (!revision.requires_journal.empty()) {
        text += fmt::format("-- Requires Journal: {}\n", revision.requires_journal);
    }
    add_list(text, "Branch Labels", revision.branch_labels);
    add_list(text, "Depends On", revision.depends_on);
    if (revision.irreversible) {
        text += fmt::format("-- Irreversible: {}\n", *revision.irreversible);
    }
    return text;
}

}  // namespace

std::string slug_of(std::string_view message) {
    std::string slug;
    for (const char c : lower_case(message)) {
        if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')) {
            slug.push_back(c);
        } else if (!slug.empty() && slug.back() != '_') {
            slug.push_back('_');
        }
    }
    if (slug.size() > max_slug_bytes) {
        const std::size_t word = slug.rfind('_', max_slug_bytes);
        slug.resize(word == std::string::npos ? max_slug_bytes : word);
    }
    while (!slug.empty() && slug.back() == '_') {
        slug.pop_back();
    }
    return slug;
}

SourceFile compose(const NewRevision& revision) {
    if (!is_revision_id(revision.id)) {
        throw Error(
            ErrorKind::usage,
            "bad_revision_id",
            fmt::format("'{}' can't be a revision id", revision.id),
            "an id is 4 to 32 characters from 0-9 A-Z a-z _, and not head, heads or base"
        );
    }
    const std::string slug = slug_of(revision.message);
    SourceFile file;
    file.name = revision.id + (slug.empty() ? "" : "_" + slug) + ".sql";
    file.bytes = headers(revision) + "\n" + sections(revision);
    refuse_mixed_directions(file);
    const Revision read = parse(file, revision.dialect);
    const bool same = read.message == revision.message && read.revises == revision.revises &&
                      read.irreversible == revision.irreversible && read.phase == revision.phase &&
                      read.branch_labels == revision.branch_labels &&
                      read.depends_on == revision.depends_on;
    if (revision.message.empty() || !same) {
        throw Error(
            ErrorKind::usage,
            "bad_message",
            fmt::format("the message '{}' would not be parsed as a message", revision.message),
            "write one line of words that doesn't begin with a header's name or 'tapline:'"
        );
    }
    return file;
}

std::vector<std::string> parents_for(
    const Lineage& lineage, const std::vector<std::string>& targets, bool splice
) {
    std::vector<std::string> parents;
    for (const std::string& target : targets) {
        const std::vector<std::string> named = resolve(lineage, target);
        for (const std::string& id :
             is_keyword(parse_name(target).symbol) ? main_heads(lineage, named) : named) {
            const std::string& file = lineage.at(id).file;
            if (std::ranges::contains(parents, id)) {
                throw Error(
                    ErrorKind::usage,
                    "duplicate_id",
                    fmt::format("{} ({}) is named twice", id, file),
                    "name each head once; `tapline-central heads` lists them"
                );
            }
            std::vector<std::string> children = lineage.children(id);
            std::erase_if(children, [&lineage](const std::string& child) {
                return is_side_contract(lineage, child);
            });
            if (!splice && !children.empty()) {
                const std::string& child = children.front();
                throw Error(
                    ErrorKind::usage,
                    "not_a_head",
                    fmt::format(
                        "{} ({}) isn't a head: {} ({}) revises it",
                        id,
                        file,
                        child,
                        lineage.at(child).file
                    ),
                    fmt::format(
                        "name a head, or begin a branch with `revision --head {} --splice`", id
                    )
                );
            }
            parents.push_back(id);
        }
    }
    return parents;
}

std::vector<std::string> dependencies_for(
    const Lineage& lineage, const std::vector<std::string>& names, const IdSet& elsewhere
) {
    std::vector<std::string> dependencies;
    for (const std::string& text : names) {
        if (elsewhere.contains(text)) {
            dependencies.push_back(text);
            continue;
        }
        const std::optional<std::string> id = lookup_one(lineage, parse_name(text));
        if (!id) {
            throw Error(
                ErrorKind::usage,
                "not_found",
                fmt::format("'{}' is not a revision that can be a dependency", text),
                "name a revision or a branch label"
            );
        }
        dependencies.push_back(lineage.labels().contains(text) ? text : *id);
    }
    return dependencies;
}

}  // namespace tapline::revision
