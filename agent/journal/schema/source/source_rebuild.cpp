#include "agent/journal/schema/source/source_rebuild.hpp"

#include <thread>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/wal_mode.hpp"
#include "agent/journal/schema/adoption/raise.hpp"
#include "agent/journal/schema/source/source_catch_up.hpp"
#include "agent/journal/schema/source/source_ledger.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::journal {

namespace {

/// A schema tool that still has tables of ours to drop would fail if we dropped them first.
constexpr std::chrono::seconds schema_quiet_period{1};

constexpr std::string_view unsent_table = "_tapline_source_unsent";
constexpr std::string_view sql_lacks_tables = R"sql(
SELECT count(*) < 5 AND (SELECT count(*) = 0 OR sum(name = 'legacy_status') FROM pragma_table_info('pours'))
FROM sqlite_schema WHERE type = 'table'
    AND name IN ('pours', 'tapline_journal', 'tapline_hash', 'tapline_clock', 'tapline_revision'))sql";
constexpr std::string_view sql_leftover_tables = R"sql(
SELECT name FROM sqlite_schema WHERE type = 'table' AND (name GLOB '_tapline_*'
        OR name IN ('pours', 'tapline_journal', 'tapline_hash', 'tapline_clock', 'tapline_revision', 'tapline_salvage'))
    AND name NOT IN ('_tapline_source', '_tapline_source_unsent', '_tapline_manual_trigger'))sql";
constexpr std::string_view sql_save_unsent = R"sql(
CREATE TABLE IF NOT EXISTS _tapline_source_unsent AS SELECT * FROM pours WHERE status IN ('new', 'held') ORDER BY seq)sql";
constexpr std::string_view sql_restore_unsent = R"sql(
INSERT INTO pours (client_tx_id, {0}) SELECT client_tx_id, {0} FROM _tapline_source_unsent ORDER BY seq;
DROP TABLE _tapline_source_unsent)sql";
constexpr std::string_view unsent_columns =
    "short_id, card_uid, tap_id, start_ts, end_ts, duration_ms, volume_ml, tail_volume_ml, "
    "price_cents, price_per_ml_at_pour, recorded_at, legacy_status";

/// The list goes too, because it would pass a pour for sent that central has never got.
void drop_leftovers(Database& database) {
    Transaction transaction(database);
    drop_source_triggers(database);
    if (has_table(database, "pours")) {
        database.exec(sql_save_unsent);
    }
    for (const std::string& table : all_texts(database.prepare(sql_leftover_tables))) {
        database.exec("DROP TABLE " + quote_name(table));
    }
    transaction.commit();
}

}  // namespace

bool lacks_journal_tables(Database& database) {
    return database.integer(sql_lacks_tables) != 0;
}

void rebuild_journal(Database& database) {
    if (lacks_journal_tables(database)) {
        switch_to_wal(database);
        drop_leftovers(database);
        test_stop_at("source.leftovers_dropped");
        const std::string central = read_central_word(database.file()).revision;
        upgrade(
            database, highest_for(journal_lineage(), std::string(first_journal_revision), central)
        );
    }
    if (has_table(database, unsent_table)) {
        Transaction transaction(database);
        database.exec(fmt::format(sql_restore_unsent, unsent_columns));
        transaction.commit();
    }
}

void recover_connected_file(Database& database) {
    drop_unusable_triggers(database);
    if (lacks_journal_tables(database)) {
        const auto source = SourceLedger(database.file()).source();
        if (!source || source->is_stopped || !has_table(database, source->table)) {
            return;
        }
        const std::int64_t schema = schema_cookie(database);
        std::this_thread::sleep_for(schema_quiet_period);
        if (schema_cookie(database) != schema) {
            throw Error(
                ErrorKind::storage_busy,
                "tap_migrating",
                database.file().string() + ": another program is migrating it",
                "The agent continues once that migration has ended."
            );
        }
        spdlog::warn(
            "{}: tapline's tables are gone, so a new journal begins for the table {}",
            database.file().string(),
            printable(source->table)
        );
    }
    rebuild_journal(database);
}

}  // namespace tapline::journal
