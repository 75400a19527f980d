#include "central/schema/alembic_import/convert.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "central/schema/alembic_import/traceback.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "central/schema/lint/lint.hpp"
#include "common/error.hpp"
#include "common/revision/compose.hpp"
#include "common/revision/directory.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::alembic {

namespace {

using revision::NewRevision;

constexpr std::size_t max_id_bytes = 32;
constexpr std::string_view guard_start = "DO LANGUAGE plpgsql $by_hand$ BEGIN";
constexpr std::string_view allow_reason = "imported; Alembic would run it";

/// A guard instead of SQL that nobody has. The reason is one line, and can't end the dollar string.
std::string guard(const AlembicRevision& facts, const Half& half, revision::Direction direction) {
    std::string reason = half.problem;
    std::replace(reason.begin(), reason.end(), '$', ' ');
    const std::string hint = fmt::format(
        "write the SQL of {} into this section by hand{}",
        facts.id,
        half.recorded
            ? ", and delete the guard; after it stands what Alembic ran on an empty database"
            : ""
    );
    const std::string unless_scratch = fmt::format(
        " IF starts_with(current_database(), '{}_') THEN RETURN; END IF;",
        catalog::scratch_schema.prefix
    );
    return fmt::format(
        "{}{} RAISE EXCEPTION USING MESSAGE = {}, HINT = {}; END $by_hand$",
        guard_start,
        direction == revision::Direction::upgrade ? unless_scratch : "",
        quote_sql(fmt::format("{} was not imported from Alembic: {}", facts.id, reason), '\''),
        quote_sql(hint, '\'')
    );
}

std::vector<RenderedPiece> pieces_of(
    const AlembicRevision& facts, const Half& half, revision::Direction direction
) {
    std::vector<RenderedPiece> pieces = half.pieces;
    if (!half.problem.empty()) {
        if (pieces.empty() || !pieces.front().transaction) {
            pieces.emplace(pieces.begin());
        }
        std::vector<std::string>& first = pieces.front().statements;
        first.insert(first.begin(), guard(facts, half, direction));
    }
    return pieces;
}

std::string section_text(std::string_view direction, const RenderedPiece* piece) {
    std::string text = fmt::format(
        "-- tapline: {}{}\n",
        direction,
        piece != nullptr && !piece->transaction ? " transaction=off" : ""
    );
    if (piece != nullptr) {
        for (const std::string& statement : piece->statements) {
            text += statement + ";\n";
        }
    }
    return text;
}

/// Names and strings, without the words that any statement may have.
std::set<std::string> subjects_of(const std::string& sql) {
    static const std::set<std::string> common{
        "add",        "alter",    "and",     "as",     "cascade", "column",   "concurrently",
        "constraint", "create",   "default", "delete", "drop",    "exists",   "from",
        "function",   "if",       "in",      "index",  "insert",  "into",     "not",
        "null",       "on",       "only",    "or",     "public",  "restrict", "schema",
        "select",     "sequence", "set",     "table",  "to",      "trigger",  "type",
        "update",     "using",    "values",  "view",   "where"};
    std::set<std::string> subjects;
    for (const revision::Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        std::string text(token.text);
        if (token.kind == revision::TokenKind::quoted_identifier) {
            subjects.insert(text.substr(1, text.size() - 2));
        } else if (token.kind == revision::TokenKind::string) {
            subjects.insert(std::move(text));
        } else if (token.kind == revision::TokenKind::word) {
            text = lower_case(text);
            if (!common.contains(text)) {
                subjects.insert(std::move(text));
            }
        }
    }
    return subjects;
}

/// The part that a statement of the way back undoes: the last one that was the first to name
/// something that it names.
std::size_t part_undone_by(
    const std::string& statement, const std::vector<std::set<std::string>>& parts
) {
    std::size_t undone = 0;
    for (const std::string& subject : subjects_of(statement)) {
        const auto first = std::find_if(parts.begin(), parts.end(), [&](const auto& part) {
            return part.contains(subject);
        });
        if (first != parts.end()) {
            undone = std::max(undone, static_cast<std::size_t>(first - parts.begin()));
        }
    }
    return undone;
}

/// By part, from the lowest. A way back of one transaction is divided, because a database may rest
/// between two parts: each has to undo itself.
std::vector<RenderedPiece> ways_back(
    const std::vector<RenderedPiece>& up, const std::vector<RenderedPiece>& down, std::size_t count
) {
    std::vector<RenderedPiece> by_part(count);
    if (down.size() != 1 || up.size() < 2) {
        for (std::size_t i = 0; i < down.size(); ++i) {
            by_part[count - 1 - i] = down[i];
        }
        return by_part;
    }
    std::vector<std::set<std::string>> subjects;
    for (const RenderedPiece& piece : up) {
        subjects.push_back(subjects_of(joined(piece.statements, ";\n")));
    }
    // What runs later can't undo a higher part.
    std::size_t part = count - 1;
    for (const std::string& statement : down.front().statements) {
        part = std::min(part, part_undone_by(statement, subjects));
        by_part[part].transaction = down.front().transaction;
        by_part[part].statements.push_back(statement);
    }
    return by_part;
}

/// `<id>_p1`, cut so that it is an id.
std::string part_id(const std::string& id, std::size_t part, const revision::IdSet& taken) {
    std::string suffix = fmt::format("_p{}", part);
    std::string fresh = id.substr(0, max_id_bytes - suffix.size()) + suffix;
    while (taken.contains(fresh)) {
        suffix = "x" + suffix;
        fresh = id.substr(0, max_id_bytes - suffix.size()) + suffix;
    }
    return fresh;
}

/// A line that would read as a header or a marker stands behind a word.
std::string prose_of(const AlembicRevision& facts) {
    std::string text;
    for (const std::string& line : facts.prose) {
        const bool key = line.find(':') != std::string::npos;
        text +=
            line.empty() ? std::string("--\n") : fmt::format("-- {}{}\n", key ? "doc: " : "", line);
    }
    return text.empty() ? text : text + "\n";
}

/// compose() refuses a message that reads as a header; a word before it makes it one again.
revision::SourceFile compose_file(NewRevision fresh) {
    try {
        return revision::compose(fresh);
    } catch (const Error& error) {
        if (error.code() != "bad_message" && error.code() != "revision_syntax") {
            throw;
        }
        fresh.message = "imported - " + fresh.message;
        return revision::compose(fresh);
    }
}

}  // namespace

std::vector<revision::SourceFile> files_of(const Imported& revision, const revision::IdSet& taken) {
    const AlembicRevision& facts = revision.facts;
    const std::vector<RenderedPiece> up =
        pieces_of(facts, revision.upgrade, revision::Direction::upgrade);
    const std::vector<RenderedPiece> down =
        pieces_of(facts, revision.downgrade, revision::Direction::downgrade);
    const std::size_t count = std::max({up.size(), down.size(), std::size_t{1}});
    const std::vector<RenderedPiece> back = ways_back(up, down, count);
    std::vector<revision::SourceFile> files;
    std::vector<std::string> below = facts.revises;
    for (std::size_t i = 0; i < count; ++i) {
        const bool last = i + 1 == count;
        NewRevision fresh;
        fresh.id = last ? facts.id : part_id(facts.id, i + 1, taken);
        fresh.message = facts.message.empty() ? "revision " + facts.id : facts.message;
        if (count > 1) {
            fresh.message += fmt::format(" (part {} of {})", i + 1, count);
        }
        fresh.revises = below;
        fresh.create_date = facts.create_date;
        fresh.sql = (last ? prose_of(facts) : "") +
                    section_text("upgrade", i < up.size() ? &up[i] : nullptr);
        if (last) {
            fresh.branch_labels = facts.labels;
        }
        if (i == 0) {
            fresh.depends_on = facts.depends_on;
        }
        if (last && !revision.downgrade.irreversible.empty()) {
            fresh.irreversible = revision.downgrade.irreversible;
        } else {
            fresh.sql += "\n" + section_text("downgrade", &back[i]);
        }
        below = {fresh.id};
        files.push_back(compose_file(std::move(fresh)));
    }
    return files;
}

bool is_guard(const revision::Section& section) {
    return std::any_of(
        section.statements.begin(),
        section.statements.end(),
        [](const revision::Statement& each) { return each.text.starts_with(guard_start); }
    );
}

Allowed allow_hazards(std::vector<revision::SourceFile> files) {
    const revision::Lineage lineage = revision::load(files, revision::Dialect::postgres);
    lint::Catalog catalog;
    Allowed allowed;
    std::map<std::string, std::map<int, std::set<std::string>>> lines;
    for (const revision::Revision& each : lineage.revisions()) {
        for (const lint::Finding& finding : lint::lint_revision(catalog, each).findings) {
            if (finding.severity == lint::Severity::block &&
                finding.direction == revision::Direction::upgrade) {
                const std::string hazard(lint::to_string(finding.hazard));
                lines[each.file][finding.line].insert(hazard);
                allowed.hazards[each.file].push_back(hazard);
            }
        }
    }
    for (revision::SourceFile& file : files) {
        std::string text;
        int number = 0;
        for (const std::string& line : lines_of(file.bytes)) {
            for (const std::string& hazard : lines[file.name][++number]) {
                text += fmt::format("-- tapline: allow {}: {}\n", hazard, allow_reason);
            }
            text += line + "\n";
        }
        file.bytes = std::move(text);
    }
    allowed.files = std::move(files);
    return allowed;
}

}  // namespace tapline::alembic
