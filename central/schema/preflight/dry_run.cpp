#include "central/schema/preflight/dry_run.hpp"

#include <map>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/db/pg/decode.hpp"
#include "central/schema/lint/lint.hpp"
#include "central/schema/lint/rekey_seal.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/revision/alone.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "common/counted.hpp"
#include "common/json_mapping.hpp"
#include "common/strings.hpp"

namespace tapline::preflight {

namespace {

using nlohmann::ordered_json;
using revision::Direction;
using revision::Revision;

constexpr std::size_t max_shown_sql_bytes = 100;

// If two tables have one name, the one on the search path comes last and counts.
constexpr std::string_view table_stats_sql = R"sql(
SELECT t.name, coalesce((SELECT sum(pg_total_relation_size(relid)) FROM pg_partition_tree(c.oid)), pg_total_relation_size(c.oid))::bigint, c.reltuples::bigint,
    (SELECT count(DISTINCT l.pid) FROM pg_locks l
     WHERE l.relation = c.oid AND l.granted AND l.pid <> pg_backend_pid()
     AND l.database = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database()))
FROM unnest($1::text[]) AS t(name)
JOIN pg_namespace n ON true
JOIN pg_class c ON c.relnamespace = n.oid
WHERE n.nspname || '.' || c.relname = t.name
    OR (c.relname = t.name AND (n.nspname = 'public' OR pg_table_is_visible(c.oid)))
ORDER BY pg_table_is_visible(c.oid)
)sql";

using StatsByTable = std::map<std::string, TableStats>;

StatsByTable read_table_stats(pg::Session& session, const std::vector<std::string>& tables) {
    StatsByTable stats;
    const std::string names = pg::array_literal(tables);
    for (const pg::Row row : session.query(table_stats_sql, names)) {
        std::string name;
        TableStats table;
        pg::decode_into(row, name, table);
        stats[name] = table;
    }
    return stats;
}

/// Puts the SQL on one line and truncates it.
std::string abbreviate(const std::string& sql) {
    std::string line;
    bool space = false;
    for (const char c : sql) {
        const bool blank = c == ' ' || c == '\n' || c == '\t' || c == '\r';
        if (blank) {
            space = !line.empty();
            continue;
        }
        if (space) {
            line += ' ';
            space = false;
        }
        line += c;
        if (line.size() > max_shown_sql_bytes) {
            return utf8_prefix(line, max_shown_sql_bytes) + "…";
        }
    }
    return line;
}

std::string_view commits(const std::vector<revision::Piece>& pieces, std::size_t statement) {
    for (const revision::Piece& piece : pieces) {
        if (statement >= piece.first && statement < piece.end) {
            switch (piece.kind) {
                case revision::Piece::Kind::together:
                    return pieces.size() == 1 ? "with the revision" : "with its neighbours";
                case revision::Piece::Kind::alone:
                    return "by itself";
                case revision::Piece::Kind::batch:
                    return "page by page";
            }
        }
    }
    return "with the revision";
}

std::vector<DryRunStatement> describe_section(
    pg::Session& session, lint::Catalog& catalog, const Revision& revision, Direction direction
) {
    const revision::Section& section = revision.section(direction);
    const lint::Report report =
        lint::lint_section(catalog, section, {revision.file, direction, lint::is_sealed(revision)});
    std::vector<std::string> tables;
    for (const lint::StatementLocks& locking : report.locks) {
        for (const auto& lock : locking.locks) {
            tables.push_back(lock.table);
        }
    }
    const StatsByTable stats = read_table_stats(session, tables);
    const std::vector<revision::Piece> pieces = revision::pieces_of(revision, direction);
    std::vector<DryRunStatement> list;
    for (const lint::StatementLocks& locking : report.locks) {
        const revision::Statement& statement = section.statements[locking.statement];
        DryRunStatement entry{
            statement.line,
            abbreviate(statement.text),
            statement.text,
            std::string(commits(pieces, locking.statement))};
        entry.grows_with = locking.slow;
        for (const auto& [table, lock] : locking.locks) {
            entry.locks.push_back({table, lock});
            if (stats.contains(table)) {
                entry.locks.back().stats = stats.at(table);
            }
        }
        list.push_back(std::move(entry));
    }
    return list;
}

std::string size_text(std::int64_t bytes) {
    constexpr std::int64_t mib = std::int64_t{1024} * 1024;
    return bytes < mib ? fmt::format("{} KiB", bytes / 1024)
                       : fmt::format("{:.1f} MiB", static_cast<double>(bytes) / mib);
}

std::string lock_text(const TableLock& held) {
    std::string text = fmt::format("      {} on {}", lint::to_string(held.lock), held.table);
    if (held.stats) {
        const auto [bytes, rows, users] = *held.stats;
        text += fmt::format(", {}", size_text(bytes));
        text += rows < 0 ? ", never analyzed" : fmt::format(", about {}", counted(rows, "row"));
        if (users > 0) {
            text += fmt::format(", in use by {} now", counted(users, "session"));
        }
    }
    return text + "\n";
}

/// A member that has its default value isn't stored.
template <typename Value>
void put_if_set(ordered_json& json, const char* key, const Value& value) {
    if (value != Value{}) {
        json[key] = value;
    }
}

}  // namespace

TAPLINE_JSON(TableStats, bytes, rows, used_by)

void to_json(ordered_json& json, const TableLock& held) {
    json = {{"table", held.table}, {"lock", lint::to_string(held.lock)}};
    if (held.stats) {
        json.update(ordered_json(*held.stats));
    }
}

void from_json(const ordered_json& json, TableLock& held) {
    held = {json.at("table"), lint::parse_lock(json.at("lock").get<std::string>())};
    if (json.contains("bytes")) {
        held.stats = json.get<TableStats>();
    }
}

void to_json(ordered_json& json, const DryRunStatement& statement) {
    json = {{"line", statement.line}, {"sql", statement.sql}};
    put_if_set(json, "text", statement.text);
    json["commits"] = statement.commits;
    json["locks"] = statement.locks;
    put_if_set(json, "grows_with", statement.grows_with);
    put_if_set(json, "commits_separately", statement.commits_separately);
}

void from_json(const ordered_json& json, DryRunStatement& statement) {
    json.at("line").get_to(statement.line);
    json.at("sql").get_to(statement.sql);
    statement.text = json.value("text", statement.text);
    json.at("commits").get_to(statement.commits);
    json.at("locks").get_to(statement.locks);
    statement.grows_with = json.value("grows_with", statement.grows_with);
    statement.commits_separately = json.value("commits_separately", statement.commits_separately);
}

void to_json(ordered_json& json, const DryRunStep& step) {
    json = {
        {"id", step.id},
        {"direction", revision::to_string(step.direction)},
        {"lineage", revision::to_string(step.lineage)},
        {"statements", step.statements}};
    put_if_set(json, "generated", step.generated);
    put_if_set(json, "allowances", step.allowances);
}

void from_json(const ordered_json& json, DryRunStep& step) {
    using revision::LineageName;
    json.at("id").get_to(step.id);
    step.direction = json.at("direction") == "upgrade" ? Direction::upgrade : Direction::downgrade;
    step.lineage = json.at("lineage") == "tapline" ? LineageName::tapline : LineageName::app;
    json.at("statements").get_to(step.statements);
    step.generated = json.value("generated", step.generated);
    step.allowances = json.value("allowances", step.allowances);
}

void to_json(ordered_json& json, const DryRun& run) {
    json = {{"steps", run.steps}, {"current_after", run.current_after}, {"dry_run", true}};
}

void from_json(const ordered_json& json, DryRun& run) {
    json.at("steps").get_to(run.steps);
    json.at("current_after").get_to(run.current_after);
}

ordered_json steps_json(
    const revision::LineageSet& set,
    const revision::AppliedHeads& applied,
    const std::vector<revision::PartStep>& steps
) {
    revision::AppliedHeads after = applied;
    ordered_json list = ordered_json::array();
    for (const revision::PartStep& step : steps) {
        after[step.part] = step.step.heads_after;
        list.push_back(
            {{"id", step.step.id},
             {"direction", revision::to_string(step.step.direction)},
             {"lineage", revision::to_string(set[step.part].name)}}
        );
    }
    return {{"steps", list}, {"current_after", revision::all_ids(after)}};
}

DryRun dry_run(
    pg::Session& session, const revision::LineageSet& set, const revision::Runner::Preview& preview
) {
    DryRun run;
    revision::AppliedHeads after = preview.heads;
    lint::Catalog catalog = catalog_at(set, preview.heads);
    for (const auto& [part, step] : preview.steps) {
        const Revision& revision = set[part].lineage.at(step.id);
        auto statements = describe_section(session, catalog, revision, step.direction);
        run.steps.push_back({step.id, step.direction, set[part].name, std::move(statements)});
        catalog.mark_in_use();
        after[part] = step.heads_after;
    }
    run.current_after = revision::all_ids(after);
    return run;
}

ordered_json dry_run_json(
    pg::Session& session, const revision::LineageSet& set, const revision::Runner::Preview& preview
) {
    return dry_run(session, set, preview);
}

std::string dry_run_text(const ordered_json& json) {
    const auto run = json.get<DryRun>();
    std::string text;
    for (const DryRunStep& step : run.steps) {
        text += fmt::format(
            "{} {} ({})\n",
            revision::to_string(step.direction),
            step.id,
            revision::to_string(step.lineage)
        );
        for (const DryRunStatement& entry : step.statements) {
            text +=
                fmt::format("  line {}, commits {}: {}\n", entry.line, entry.commits, entry.sql);
            for (const TableLock& held : entry.locks) {
                text += lock_text(held);
            }
            if (!entry.grows_with.empty()) {
                text += fmt::format("      takes longer with a larger {}\n", entry.grows_with);
            }
        }
    }
    return text.empty() ? "nothing to do\n" : text + "nothing was changed: this was a dry run\n";
}

}  // namespace tapline::preflight
