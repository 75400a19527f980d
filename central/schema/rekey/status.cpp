#include "central/schema/rekey/status.hpp"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "central/schema/rekey/schema.hpp"
#include "central/schema/rekey/triggers.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/error.hpp"

namespace tapline::rekey {

namespace {

constexpr std::string_view newest_sql =
    "SELECT substr(nspname, 9) FROM pg_namespace WHERE nspname ~ '^tapline_rekey[0-9]{1,6}$' "
    "ORDER BY length(nspname) DESC, nspname DESC LIMIT 1";
// The version table can't tell once the bar has put revisions of its own on top.
constexpr std::string_view applied_sql = R"sql(
SELECT revision_id FROM tapline.revision_log WHERE lineage = 'app' AND outcome = 'done' AND starts_with(revision_id, $1)
GROUP BY 1 HAVING (array_agg(action ORDER BY log_id DESC))[1] <> 'downgrade'
)sql";
// $1 table -> its parts that are in good order
constexpr std::string_view sound_parts_sql = R"sql(
SELECT 'column ' || quote_ident(attname) FROM pg_attribute WHERE attrelid = to_regclass($1)
UNION ALL SELECT 'required ' || quote_ident(attname) FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnotnull
UNION ALL SELECT 'trigger ' || tgname::text FROM pg_trigger WHERE tgrelid = to_regclass($1) AND tgenabled IN ('O', 'A')
UNION ALL SELECT 'key ' || quote_ident(conname) FROM pg_constraint WHERE conrelid = to_regclass($1) AND convalidated
UNION ALL SELECT 'index ' || quote_ident(relname) FROM pg_index JOIN pg_class c ON c.oid = indexrelid
    WHERE indrelid = to_regclass($1) AND indisvalid
)sql";
constexpr std::string_view stored_twins_sql =
    "SELECT member, old_name, new_name, kind FROM {} w ORDER BY place";
constexpr std::string_view function_sql =
    "SELECT FROM pg_proc WHERE pronamespace = to_regnamespace($1) AND proname = $2";
constexpr std::string_view old_uses_sql = R"sql(
SELECT member, program, how, greatest(0, extract(epoch FROM now() - max(seen_at)))::bigint
FROM (SELECT member, program, how, seen_at FROM {0}.old_use
    UNION ALL SELECT member, program, how, seen_at FROM {0}.old_sessions()) u
GROUP BY 1, 2, 3 ORDER BY 4, 1, 2, 3 LIMIT $1::int
)sql";
constexpr std::string_view note_sessions_sql =
    "SELECT {0}.note_use(member, program, how) FROM {0}.old_sessions() "
    "WHERE how <> 'hidden' AND seen_at > now() - interval '1 minute'";

Conversion read_conversion(pg::Session& session, const std::string& name) {
    Conversion conversion{name, "", {}};
    const auto rows = [&](std::string_view columns, std::string_view rest) {
        return session.run(fmt::format("SELECT {} FROM {}.{}", columns, conversion.schema(), rest));
    };
    const auto number = [](const pg::Row& row, int at) {
        return static_cast<int>(row.integer(at));
    };
    const auto member = [&](const pg::Row& row) -> Member& {
        return conversion.members.at(static_cast<std::size_t>(row.integer(0) - 1));
    };
    // The names go into SQL, and `grants` lets the bar's application write to these tables.
    const auto sql_name = [](const pg::Row& row, int at) {
        Names parts = names_in(row.text(at));
        for (std::string& part : parts) {
            part = clipped_name(bare(part));
        }
        return joined(parts, ".");
    };
    conversion.type = std::ranges::contains(pg::first_column(rows("type", "conversion")), "bigint")
                          ? "bigint"
                          : "uuid";
    // Format 1 has no such column.
    const std::string format =
        joined(pg::first_column(rows("coalesce(to_jsonb(c) ->> 'format', '1')", "conversion c")));
    if (format != "1" && format != "2") {
        throw Error(
            ErrorKind::refused,
            "conversion_format",
            fmt::format("this tapline can't read the format of the conversion {}", name),
            "use the version of tapline that wrote its revisions, or a later one"
        );
    }
    conversion.early_promotion = format == "1";
    for (const pg::Row row : rows("member, name, promotion, has_key", "member ORDER BY member")) {
        conversion.members.push_back(
            {number(row, 0), sql_name(row, 1), number(row, 2), {}, {}, row.boolean(3)}
        );
    }
    for (const pg::Row row :
         rows("member, old_column, new_column, key_of", "pair ORDER BY place")) {
        member(row).pairs.push_back({sql_name(row, 1), sql_name(row, 2), number(row, 3)});
    }
    for (const pg::Row row :
         session.run(fmt::format(stored_twins_sql, conversion.stored_twins()))) {
        member(row).twins.push_back(
            {static_cast<Twin::Kind>(number(row, 3)), sql_name(row, 1), sql_name(row, 2)}
        );
    }
    return conversion;
}

/// A table with nothing to do in a phase still doesn't get ahead of the revisions.
const char* phase_of(const Position& position, const Parts& parts, std::int64_t rows_left) {
    const Stage begun =
        read_step_name(position.half ? position.half->id : position.last_whole())->stage;
    if (!parts.has_columns) {
        return "untouched";
    }
    if (parts.promoted) {
        return "promoted";
    }
    if (rows_left > 0 || begun == Stage::expand) {
        return "expanded";
    }
    if (!parts.unfit_indexes.empty() || begun == Stage::fill) {
        return "filled";
    }
    const bool enforced = parts.unproven_keys.empty() && parts.nullable.empty();
    return begun > Stage::dual || (begun == Stage::dual && enforced) ? "dual" : "indexed";
}

bool tracks_use(const Position& position) {
    return position.conversion.is_uuid() && !position.has_done(Stage::contract);
}

}  // namespace

std::optional<Position> find_position(pg::Session& session) {
    pg::Transaction one_moment(
        session, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY"
    );
    const std::string name = joined(pg::first_column(session.run(newest_sql)));
    std::optional<Position> found;
    if (!name.empty()) {
        Position& position = found.emplace();
        position.conversion = read_conversion(session, name);
        const Names steps = position.conversion.steps();
        Names applied = pg::first_column(session.query(applied_sql, name));
        for (const auto& half : revision::HalfDoneLedger(session).all(revision::LineageName::app)) {
            if (std::ranges::contains(steps, half.id)) {
                position.half = half;
                std::erase(applied, half.id);
            }
        }
        position.whole = 1;
        while (position.whole < steps.size() &&
               std::ranges::contains(applied, steps[position.whole])) {
            ++position.whole;
        }
        position.running = revision::is_migration_running(session);
    }
    one_moment.commit();  // the watch counts each rollback as a failure
    return found;
}

Position position_of(pg::Session& session) {
    if (auto found = find_position(session)) {
        return std::move(*found);
    }
    throw Error(
        ErrorKind::refused,
        "no_conversion",
        "no key conversion has begun in this database",
        "`tapline-central rekey plan` shows what can be converted; see docs/reference/rekey.md"
    );
}

Parts parts_of(pg::Session& session, const Conversion& conversion, const Member& member) {
    const Names sound = pg::first_column(session.query(sound_parts_sql, member.name));
    const auto expect = [&](const char* kind, const std::string& name, Names& missing) {
        if (!std::ranges::contains(sound, kind + name)) {
            missing.push_back(name);
        }
    };
    Parts parts;
    parts.promoted = session.boolean("SELECT " + is_promoted(member));
    Names missing_columns;
    for (const Pair& pair : member.pairs) {
        expect("column ", pair.old_column, missing_columns);
        expect("column ", pair.new_column, missing_columns);
        if (std::ranges::contains(sound, "required " + pair.old_column)) {
            expect("required ", pair.new_column, parts.nullable);
        }
    }
    parts.has_columns = missing_columns.empty();
    const std::string follow = fmt::format("follow{}", member.number);
    const bool with_follow = !session.query(function_sql, conversion.schema(), follow).empty();
    for (const std::string& name : needed_triggers(conversion, member, with_follow)) {
        expect("trigger ", name, parts.idle_triggers);
    }
    for (const Twin& twin : member.twins) {
        if (twin.kind == Twin::Kind::foreign) {
            expect("key ", twin.old_name, parts.unproven_keys);
            expect("key ", twin.new_name, parts.unproven_keys);
        } else if (twin.kind == Twin::Kind::primary && parts.promoted) {
            expect("index ", conversion.spare_index(member), parts.unfit_indexes);
        } else {
            expect("index ", twin.new_name, parts.unfit_indexes);
        }
    }
    return parts;
}

std::vector<TableStatus> table_statuses(pg::Session& session, const Position& position) {
    std::vector<TableStatus> all;
    for (const Member& member : position.conversion.members) {
        TableStatus& status = all.emplace_back(TableStatus{member.name, "contracted", 0});
        if (position.has_done(Stage::contract)) {
            continue;
        }
        const Parts parts = parts_of(session, position.conversion, member);
        if (!position.has_done(Stage::fill)) {
            const std::string count = fmt::format(
                "SELECT count(*) FROM {} WHERE {}",
                member.name,
                parts.has_columns ? is_unfilled(member) : "true"
            );
            status.rows_left = session.integer(count);
        }
        status.phase = phase_of(position, parts, status.rows_left);
    }
    return all;
}

std::optional<std::int64_t> fill_rate(pg::Session& session, const Position& position) {
    if (!position.running || !position.half ||
        read_step_name(position.half->id)->stage != Stage::fill) {
        return std::nullopt;
    }
    constexpr std::chrono::seconds observed{2};
    revision::HalfDoneLedger ledger(session);
    const auto before = ledger.find(revision::LineageName::app, position.half->id);
    std::this_thread::sleep_for(observed);
    const auto after = ledger.find(revision::LineageName::app, position.half->id);
    if (!before || !after) {
        return std::nullopt;
    }
    // The count starts again with each table.
    const std::int64_t rows = after->rows - (after->pieces == before->pieces ? before->rows : 0);
    return rows > 0 ? std::optional((rows + 1) / observed.count()) : std::nullopt;
}

std::vector<OldUse> old_uses(pg::Session& session, const Position& position) {
    std::vector<OldUse> all;
    if (!tracks_use(position)) {
        return all;
    }
    const Conversion& conversion = position.conversion;
    for (const pg::Row row :
         session.query(fmt::format(old_uses_sql, conversion.schema()), max_old_uses)) {
        all.push_back(
            {conversion.member(static_cast<int>(row.integer(0))).name,
             std::string(row.text(1)),
             std::string(row.text(2)),
             row.integer(3)}
        );
    }
    return all;
}

void note_old_sessions(pg::Session& session, const Position& position) {
    if (tracks_use(position)) {
        session.run(fmt::format(note_sessions_sql, position.conversion.schema()));
    }
}

}  // namespace tapline::rekey
