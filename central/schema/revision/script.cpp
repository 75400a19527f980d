#include "central/schema/revision/script.hpp"

#include <fmt/format.h>

#include "central/db/access/environment.hpp"
#include "central/db/pg/quote.hpp"
#include "central/db/pg/settings.hpp"
#include "central/schema/revision/alone.hpp"
#include "central/schema/revision/fleet_gate.hpp"
#include "central/schema/revision/half_done.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/rules_table.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/strings.hpp"
#include "common/version.hpp"

namespace tapline::revision {

namespace {

std::string version_table(LineageName name) {
    return name == LineageName::app ? "public.alembic_version" : "tapline.alembic_version";
}

/// Raises unless the version rows are these.
std::string guard(LineageName name, const std::vector<std::string>& heads) {
    return fmt::format(
        "DO $tapline$\n"
        "DECLARE found text[];\n"
        "BEGIN\n"
        "    LOCK TABLE {0} IN SHARE ROW EXCLUSIVE MODE;\n"
        "    SELECT coalesce(array_agg(version_num::text ORDER BY version_num COLLATE \"C\"), "
        "'{{}}')\n"
        "        INTO found FROM {0};\n"
        "    IF found <> {1} THEN\n"
        "        RAISE EXCEPTION 'the lineage {2} of this database is at %, but the script starts "
        "from %', found, {1}\n"
        "            USING HINT = 'This step changed nothing. Check that this is the right "
        "database, then generate the script again from its current revision.';\n"
        "    END IF;\n"
        "END $tapline$;\n",
        version_table(name),
        pg::text_array(heads),
        to_string(name)
    );
}

/// Raises when an applied revision was another file than today's.
std::string digest_guard(const DatabaseLineage& one, const std::vector<std::string>& heads) {
    std::vector<std::string> values;
    for (const std::string& id : one.lineage.with_ancestors(heads)) {
        values.push_back(fmt::format(
            "({}, {})", pg::quote_literal(id), pg::quote_literal(digest(one.lineage.at(id)))
        ));
    }
    if (values.empty()) {
        return {};
    }
    return fmt::format(
        "DO $tapline$\n"
        "DECLARE changed text;\n"
        "BEGIN\n"
        "    SELECT string_agg(file.id, ', ') INTO changed FROM (VALUES {}) AS file (id, digest)\n"
        "        JOIN (SELECT DISTINCT ON (revision_id) revision_id, digest FROM "
        "tapline.revision_log\n"
        "            WHERE lineage = {} AND outcome = 'done' AND action IN ('upgrade', 'stamp')\n"
        "            AND digest IS NOT NULL ORDER BY revision_id, log_id DESC) AS applied\n"
        "        ON applied.revision_id = file.id AND applied.digest <> file.digest;\n"
        "    IF changed IS NOT NULL THEN\n"
        "        RAISE EXCEPTION 'a revision file was changed after it was applied to this "
        "database: %', changed;\n"
        "    END IF;\n"
        "END $tapline$;\n",
        joined(values),
        pg::quote_literal(to_string(one.name))
    );
}

/// Raises when a revision is half done: what it did already would be done again, or skipped.
constexpr std::string_view half_done_guard =
    "DO $tapline$\n"
    "DECLARE half text;\n"
    "BEGIN\n"
    "    SELECT string_agg(revision_id, ', ') INTO half FROM tapline.revision_progress;\n"
    "    IF half IS NOT NULL THEN\n"
    "        RAISE EXCEPTION 'this database is half way through %', half\n"
    "            USING HINT = 'Finish that revision with tapline-central first. A script can''t "
    "resume it.';\n"
    "    END IF;\n"
    "END $tapline$;\n";

/// The counterpart of a pg::Session's settings.
std::string script_settings() {
    return fmt::format(
        "SET client_encoding = 'UTF8'; SET client_min_messages = warning;\n{};\n",
        pg::for_session(pg::fixed_settings_sql)
    );
}

/// Gives a revision of the user's the database's settings. Raises in the UTC mode (utc_mode.hpp).
std::string step_settings(LineageName lineage, const Revision& revision) {
    if (is_built_in(lineage, revision)) {
        return {};
    }
    return fmt::format(
        "DO $tapline$ BEGIN\n"
        "    IF NOT EXISTS (SELECT FROM tapline.revision_log WHERE lineage = 'sql_settings' AND "
        "revision_id = '*') THEN\n"
        "        RAISE EXCEPTION 'this database is still in the UTC mode of tapline 0.1.0'\n"
        "            USING HINT = 'Run `tapline-central deploy` first.';\n"
        "    END IF;\n"
        "    EXECUTE $settings${}$settings$;\n"
        "END $tapline$;\n"
        "SET client_min_messages = notice;\n",
        user_settings_sql(SqlSettings::database)
    );
}

std::string beginning(const LineageSet& set, const OfflineSteps& offline) {
    std::string text = fmt::format(
        "-- tapline-central {}: {} revisions\n"
        "-- Run it with: psql -X -v ON_ERROR_STOP=1 -f FILE \"$DATABASE_URL\"\n"
        "\\set ON_ERROR_STOP on\n"
        "{}"
        "DO $tapline$ BEGIN\n"
        "    IF NOT pg_try_advisory_lock({}) THEN\n"
        "        RAISE EXCEPTION 'another upgrade of this database is running';\n"
        "    END IF;\n"
        "END $tapline$;\n"
        "{}BEGIN;\n",
        version,
        offline.steps.size(),
        script_settings(),
        runner_lock_key,
        access::production_guard()
    );
    for (const DatabaseLineage& one : set) {
        text += bootstrap_script(one.name);
    }
    // Before its first step, which a kill may leave alone there.
    text += access::mark_as_dev_script();
    text += fmt::format("{};\n{}", half_done_table_sql(), half_done_guard);
    for (std::size_t i = 0; i < set.size(); ++i) {
        text += guard(set[i].name, offline.from[i]) + digest_guard(set[i], offline.from[i]);
    }
    return text + "COMMIT;\n";
}

void refuse_pieces(const Revision& revision, Direction direction) {
    const auto pieces = pieces_of(revision, direction);
    if (pieces.size() == 1 && pieces.front().kind == Piece::Kind::together) {
        return;
    }
    throw Error(
        ErrorKind::usage,
        "offline_pieces",
        fmt::format("{} commits in pieces, which a script can't do", revision.file),
        fmt::format(
            "make separate scripts for the steps before and after this revision; between them, "
            "run `tapline-central {} {}` on the database",
            to_string(direction),
            direction == Direction::upgrade ? revision.id : std::string("-1")
        )
    );
}

/// Raises when one of them holds rows; a table that isn't there holds none.
std::string rows_guard(const std::vector<std::string>& tables) {
    std::string text;
    for (const std::string& table : tables) {
        text += fmt::format(
            "DO $tapline$\n"
            "DECLARE filled boolean;\n"
            "BEGIN\n"
            "    IF to_regclass({0}) IS NOT NULL THEN\n"
            "        EXECUTE format('SELECT EXISTS (SELECT 1 FROM %s)', to_regclass({0})) INTO "
            "filled;\n"
            "        IF filled THEN\n"
            "            RAISE EXCEPTION 'the table % holds rows, which would be lost', {0}\n"
            "                USING HINT = 'Take a backup. To drop the rows, generate the script "
            "with `downgrade --sql --discard-rows`.';\n"
            "        END IF;\n"
            "    END IF;\n"
            "END $tapline$;\n",
            pg::quote_literal(table)
        );
    }
    return text;
}

std::string one_step(
    const DatabaseLineage& one,
    const Step& step,
    const std::vector<std::string>& before,
    const std::vector<std::string>& guarded
) {
    const Revision& revision = one.lineage.at(step.id);
    const Section& section = revision.section(step.direction);
    refuse_pieces(revision, step.direction);
    refuse_gated(one.name, revision, step.direction);
    std::string text = fmt::format(
        "\n-- {} {}\n\\echo {} {}\nBEGIN;\n"
        "SET LOCAL lock_timeout = {};\nSET LOCAL statement_timeout = {};\n"
        "SET LOCAL search_path = public;\n",
        to_string(step.direction),
        revision.file,
        to_string(step.direction),
        step.id,
        section.lock_timeout.value_or(std::chrono::milliseconds(2'000)).count(),
        section.statement_timeout.value_or(std::chrono::milliseconds(0)).count()
    );
    // Each step has it: a client that goes on after errors would skip the one at the top.
    text += std::string(access::production_guard()) + guard(one.name, before);
    if (const auto tables = early_tables_sql(section);
        !tables.empty() && one.name == LineageName::app) {
        text += fmt::format("{};\n", tables);
    }
    text += step_settings(one.name, revision) + rows_guard(guarded);
    for (const Statement& statement : section.statements) {
        text += statement.text + ";\n";
    }
    text +=
        "SET CONSTRAINTS ALL IMMEDIATE;\nRESET SESSION AUTHORIZATION; RESET ROLE; RESET ALL;\n" +
        script_settings();
    const std::string after = pg::text_array(step.heads_after);
    text += fmt::format(
        "DELETE FROM {0} WHERE version_num <> ALL ({1});\n"
        "INSERT INTO {0} (version_num) SELECT unnest({1}) ON CONFLICT DO NOTHING;\n"
        "INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, digest, "
        "heads_after, duration_ms, system_user_name, downgrade_sql) VALUES ({2}, {3}, {4}, 'done', "
        "{5}, {1},\n    extract(epoch FROM clock_timestamp() - now())::bigint * 1000, "
        "'offline script', nullif({6}, ''));\n",
        version_table(one.name),
        after,
        pg::quote_literal(to_string(one.name)),
        pg::quote_literal(step.id),
        pg::quote_literal(to_string(step.direction)),
        pg::quote_literal(digest(revision)),
        pg::quote_literal(revision.downgrade.raw)
    );
    return text + "COMMIT;\n";
}

}  // namespace

std::string offline_script(
    const LineageSet& set,
    const OfflineSteps& offline,
    const std::vector<std::vector<std::string>>& guarded
) {
    std::string text = beginning(set, offline);
    AppliedHeads heads = offline.from;
    for (std::size_t i = 0; i < offline.steps.size(); ++i) {
        const PartStep& step = offline.steps[i];
        text += one_step(
            set[step.part],
            step.step,
            heads[step.part],
            i < guarded.size() ? guarded[i] : std::vector<std::string>{}
        );
        heads[step.part] = step.step.heads_after;
    }
    return text + "\n\\echo done\n";
}

}  // namespace tapline::revision
