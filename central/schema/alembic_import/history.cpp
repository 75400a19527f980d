#include "central/schema/alembic_import/history.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "central/schema/alembic_import/traceback.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::alembic {

namespace {

constexpr std::string_view doc_indent = "    ";
constexpr std::string_view history_blanks = " \t\r";

[[noreturn]] void fail(const std::string& what) {
    throw Error(
        ErrorKind::usage,
        "alembic_history",
        what,
        "run `alembic history -v` by hand, and check that it lists the project's revisions"
    );
}

/// "a, b" -> a, b; `<base>` and an empty text are none.
std::vector<std::string> list_of(std::string_view text) {
    std::vector<std::string> names;
    for (const std::string& part : split_at(text, ',')) {
        const std::string_view name = trimmed(part, history_blanks);
        if (!name.empty() && name != "<base>") {
            names.emplace_back(name);
        }
    }
    return names;
}

/// "Key: value" at the beginning of the line.
bool take(std::string_view line, std::string_view key, std::string& value) {
    if (!line.starts_with(key)) {
        return false;
    }
    value = trimmed(line.substr(key.size()), history_blanks);
    return true;
}

/// One line between `Rev:` and the empty line before the doc.
void take_fact(AlembicRevision& revision, const std::string& line) {
    std::string value;
    if (take(line, "Parent:", value) || take(line, "Merges:", value)) {
        revision.revises = list_of(value);
    } else if (take(line, "Also depends on:", value)) {
        revision.depends_on = list_of(value);
    } else if (take(line, "Branch names:", value)) {
        revision.labels_here = list_of(value);
    } else if (take(line, "Path:", value)) {
        revision.path = value;
    }
}

void take_doc(AlembicRevision& revision, const std::string& line) {
    const std::string text(trimmed(line, history_blanks));
    std::string value;
    if (take(text, "Create Date:", value)) {
        revision.create_date = value.substr(0, 10);
    } else if (take(text, "Revision ID:", value) || take(text, "Revises:", value)) {
        return;
    } else if (revision.message.empty()) {
        revision.message = text;
    } else if (!text.empty() || (!revision.prose.empty() && !revision.prose.back().empty())) {
        revision.prose.push_back(text);
    }
}

std::vector<AlembicRevision> read_entries(std::string_view text) {
    std::vector<AlembicRevision> revisions;
    for (const std::string& line : lines_of(std::string(text))) {
        std::string value;
        if (take(line, "Rev:", value)) {
            revisions.emplace_back();
            revisions.back().id = value.substr(0, value.find(' '));
        } else if (revisions.empty()) {
            continue;
        } else if (revisions.back().path.empty()) {
            take_fact(revisions.back(), line);
        } else if (line.starts_with(doc_indent)) {
            take_doc(revisions.back(), line);
        }
    }
    for (AlembicRevision& each : revisions) {
        if (each.id.empty() || each.path.empty()) {
            fail(fmt::format("Alembic's history lists a revision '{}' without a file", each.id));
        }
        while (!each.prose.empty() && each.prose.back().empty()) {
            each.prose.pop_back();
        }
    }
    return revisions;
}

}  // namespace

std::size_t find_revision(const std::vector<AlembicRevision>& revisions, const std::string& name) {
    std::vector<std::size_t> starts;
    std::vector<std::size_t> labelled;
    for (std::size_t i = 0; i < revisions.size(); ++i) {
        if (revisions[i].id == name) {
            return i;
        }
        if (std::ranges::contains(revisions[i].labels, name)) {
            labelled.push_back(i);
        }
        if (revisions[i].id.starts_with(name)) {
            starts.push_back(i);
        }
    }
    if (labelled.size() == 1) {
        return labelled.front();
    }
    if (starts.size() == 1) {
        return starts.front();
    }
    fail(fmt::format("Alembic's history refers to '{}', which is not one of its revisions", name));
}

std::vector<AlembicRevision> read_history(std::string_view text) {
    std::vector<AlembicRevision> revisions = read_entries(text);
    std::set<std::string> ids;
    for (const AlembicRevision& each : revisions) {
        if (!ids.insert(each.id).second) {
            fail(fmt::format("Alembic's history lists revision {} twice", each.id));
        }
    }
    std::reverse(revisions.begin(), revisions.end());
    return revisions;
}

std::vector<AlembicRevision> in_order(std::vector<AlembicRevision> revisions) {
    std::vector<std::vector<std::size_t>> needs(revisions.size());
    for (std::size_t i = 0; i < revisions.size(); ++i) {
        for (const std::string& parent : revisions[i].revises) {
            needs[i].push_back(find_revision(revisions, parent));
        }
        for (std::string& name : revisions[i].depends_on) {
            const std::size_t at = find_revision(revisions, name);
            needs[i].push_back(at);
            if (!std::ranges::contains(revisions[at].labels, name)) {
                name = revisions[at].id;
            }
        }
    }
    std::vector<AlembicRevision> sorted;
    std::vector<bool> done(revisions.size(), false);
    while (sorted.size() < revisions.size()) {
        const std::size_t before = sorted.size();
        for (std::size_t i = 0; i < revisions.size(); ++i) {
            const bool ready =
                !done[i] && std::all_of(needs[i].begin(), needs[i].end(), [&](std::size_t at) {
                    return done[at];
                });
            if (ready) {
                done[i] = true;
                sorted.push_back(std::move(revisions[i]));
            }
        }
        if (sorted.size() == before) {
            fail("the revisions in Alembic's history have a circular dependency");
        }
    }
    return sorted;
}

}  // namespace tapline::alembic
