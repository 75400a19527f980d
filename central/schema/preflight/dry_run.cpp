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

struct TableStats {
    std::int64_t bytes = 0;
    std::int64_t rows = 0;
    std::int64_t used_by = 0;
};

using StatsByTable = std::map<std::string, TableStats>;

StatsByTable read_table_stats(pg::Session& session, const std::vector<std::string>& tables) {
    StatsByTable stats;
    pg::ArrayBuilder names;
    for (const std::string& table : tables) {
        names.text(std::string_view(table));
    }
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
            // Not in the middle of a character.
            while (!line.empty() && (static_cast<unsigned char>(line.back()) & 0x80U) != 0) {
                line.pop_back();
            }
            return line + "…";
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

ordered_json statements_json(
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
    ordered_json list = ordered_json::array();
    for (const lint::StatementLocks& locking : report.locks) {
        const revision::Statement& statement = section.statements[locking.statement];
        ordered_json entry{
            {"line", statement.line},
            {"sql", abbreviate(statement.text)},
            {"text", statement.text},
            {"commits", commits(pieces, locking.statement)},
            {"locks", ordered_json::array()}};
        if (!locking.slow.empty()) {
            entry["grows_with"] = locking.slow;
        }
        for (const auto& [table, lock] : locking.locks) {
            ordered_json held{{"table", table}, {"lock", lint::to_string(lock)}};
            if (const auto known = stats.find(table); known != stats.end()) {
                held["bytes"] = known->second.bytes;
                held["rows"] = known->second.rows;
                held["used_by"] = known->second.used_by;
            }
            entry["locks"].push_back(std::move(held));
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

std::string lock_text(const ordered_json& held) {
    std::string text = fmt::format(
        "      {} on {}", held.at("lock").get<std::string>(), held.at("table").get<std::string>()
    );
    if (held.contains("bytes")) {
        text += fmt::format(", {}", size_text(held.at("bytes").get<std::int64_t>()));
        const auto rows = held.at("rows").get<std::int64_t>();
        text += rows < 0 ? ", never analyzed" : fmt::format(", about {}", counted(rows, "row"));
        if (const auto users = held.at("used_by").get<std::int64_t>(); users > 0) {
            text += fmt::format(", in use by {} now", counted(users, "session"));
        }
    }
    return text + "\n";
}

}  // namespace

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

ordered_json dry_run_json(
    pg::Session& session, const revision::LineageSet& set, const revision::Runner::Preview& preview
) {
    ordered_json json = steps_json(set, preview.heads, preview.steps);
    lint::Catalog catalog = catalog_at(set, preview.heads);
    for (std::size_t i = 0; i < preview.steps.size(); ++i) {
        const revision::PartStep& step = preview.steps[i];
        const Revision& revision = set[step.part].lineage.at(step.step.id);
        json["steps"][i]["statements"] =
            statements_json(session, catalog, revision, step.step.direction);
        catalog.mark_in_use();
    }
    json["dry_run"] = true;
    return json;
}

std::string dry_run_text(const ordered_json& json) {
    std::string text;
    for (const ordered_json& step : json.at("steps")) {
        text += fmt::format(
            "{} {} ({})\n",
            step.at("direction").get<std::string>(),
            step.at("id").get<std::string>(),
            step.at("lineage").get<std::string>()
        );
        for (const ordered_json& entry : step.at("statements")) {
            text += fmt::format(
                "  line {}, commits {}: {}\n",
                entry.at("line").get<int>(),
                entry.at("commits").get<std::string>(),
                entry.at("sql").get<std::string>()
            );
            for (const ordered_json& held : entry.at("locks")) {
                text += lock_text(held);
            }
            if (entry.contains("grows_with")) {
                text += fmt::format(
                    "      takes longer with a larger {}\n",
                    entry.at("grows_with").get<std::string>()
                );
            }
        }
    }
    return text.empty() ? "nothing to do\n" : text + "nothing was changed: this was a dry run\n";
}

}  // namespace tapline::preflight
