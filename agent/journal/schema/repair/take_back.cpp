#include "agent/journal/schema/repair/take_back.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/file_lock.hpp"
#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/wal_mode.hpp"
#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/pours/evidence_tables.hpp"
#include "agent/journal/pours/held_copies.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/pours/salvage_notes.hpp"
#include "agent/journal/schema/added_columns.hpp"
#include "agent/journal/schema/drift_log.hpp"
#include "agent/journal/schema/flipped.hpp"
#include "agent/journal/schema/repair/altered_table.hpp"
#include "agent/journal/schema/repair/damage_check.hpp"
#include "agent/journal/schema/repair/omitted_pours.hpp"
#include "agent/journal/schema/repair/restored_table.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/system/test_hook.hpp"
#include "common/test_pour.hpp"

namespace tapline::journal {

namespace {

constexpr std::size_t max_changes_listed = 6;
constexpr int quiet_periods_with_strays = 10;

constexpr std::string_view sql_hold_newest = R"sql(
UPDATE OR IGNORE pours SET status = 'held'
WHERE rowid > (SELECT max(rowid) FROM pours) - 1000 AND status = 'new')sql";
constexpr std::string_view sql_end_of_slice = R"sql(
SELECT coalesce(max(r), ?1) FROM (SELECT rowid AS r FROM pours WHERE rowid > ?1 ORDER BY 1 LIMIT ?2)
)sql";
constexpr std::string_view sql_needed_bytes = R"sql(
SELECT (page_count - 2 * freelist_count) * page_size
FROM pragma_page_count, pragma_freelist_count, pragma_page_size)sql";
// Without a row at the cursor, new pours would get numbers that count as sent.
constexpr std::string_view sql_occupy_cursor = R"sql(
INSERT INTO tapline_step_pours (seq, client_tx_id, short_id, card_uid, tap_id, duration_ms,
    volume_ml, price_cents, price_per_ml_at_pour, status)
SELECT acked_through, ?1 || lower(hex(randomblob(16))), '', ?2, 1, 0, 0, 0, 0, 'confirmed'
FROM tapline_journal WHERE acked_through > (SELECT coalesce(max(seq), 0) FROM tapline_step_pours)
)sql";
constexpr std::string_view sql_forget_numbers = R"sql(
DELETE FROM tapline_clock;
DELETE FROM _tapline_boot;
DELETE FROM _tapline_pour;
DELETE FROM tapline_hash WHERE last_seq <> (SELECT acked_through FROM tapline_journal))sql";
constexpr std::string_view sql_forget_filled = R"sql(
UPDATE _tapline_user_column
SET filled_through = min(filled_through, (SELECT acked_through FROM tapline_journal)))sql";
constexpr std::string_view sql_has_unsent_notes = R"sql(
SELECT count(*) FROM tapline_salvage
WHERE kind = 'row' AND seq > (SELECT acked_through FROM tapline_journal))sql";
constexpr std::string_view sql_doubt_unsent = R"sql(
INSERT INTO tapline_salvage (seq, kind, evidence)
SELECT seq, 'row', '{"why":"the table was renumbered while it had damaged rows; this may be one"}'
FROM tapline_step_pours WHERE seq > (SELECT acked_through FROM tapline_journal))sql";
constexpr std::string_view sql_repeated_ids = R"sql(
SELECT n.seq, json_object('why', 'an earlier row has the same id',
                          'id_found', CAST(o.client_tx_id AS TEXT))
FROM tapline_step_pours AS n CROSS JOIN pours AS o ON o.rowid = n.seq - ?1
WHERE n.client_tx_id IS NULL AND o.client_tx_id IS NOT NULL)sql";
constexpr std::string_view sql_next_held =
    "SELECT seq FROM pours WHERE seq > ?1 AND status = 'held' ORDER BY seq LIMIT ?2";
constexpr std::string_view sql_empty_altered = R"sql(
DELETE FROM tapline_step_gone WHERE rowid IN (SELECT rowid FROM tapline_step_gone LIMIT ?1))sql";

Error still_migrating(const Database& database, std::string_view sign) {
    return {
        ErrorKind::storage_busy,
        "tap_migrating",
        fmt::format("{}: another program is migrating it: {}", database.file().string(), sign),
        "The agent continues once that migration has ended. If it was interrupted, restart the "
        "tap's program or see docs/reference/tap-migrations.md."};
}

void refuse_if_damaged(const Database& database, const std::string& finding) {
    if (!finding.empty()) {
        throw damaged_error(fmt::format("{}: {}", database.file().string(), finding));
    }
}

class TableRepair {
  public:
    TableRepair(Database& database, const TakeBackOptions& options)
        : database_(database),
          options_(options),
          revision_(recognise(database).name),
          schema_(schema_cookie(database)),
          pace_(database, options.steps) {}

    void run() {
        wait_until_quiet();
        clean_up();
        if (!is_altered(database_)) {
            return;
        }
        list_changes();
        require_free_space(database_.file(), database_.integer(sql_needed_bytes));
        refuse_if_damaged(database_, quick_finding(database_));
        const RulesAside without_checks(database_);
        add_rowids();
        try {
            rebuild();
        } catch (const Error& error) {
            if (error.kind() == ErrorKind::storage_full) {
                discard_steps(database_, options_.steps);
            }
            throw;
        }
        spdlog::warn(
            "{}: another program changed the table pours ({}); the agent has repaired it. {}",
            database_.file().string(),
            printable(first_few(changes_, max_changes_listed)),
            drift_advice
        );
        clean_up();
    }

  private:
    void check_undisturbed() {
        if (options_.cancelled && options_.cancelled()) {
            throw Error(ErrorKind::storage_busy, "cancelled", "the agent is stopping", "");
        }
        if (schema_cookie(database_) != schema_) {
            throw still_migrating(database_, "the schema is still changing");
        }
    }

    /// Each transaction also marks new pours, because the tap refuses guests while one is `new`.
    void write(const std::function<void()>& work) {
        database_.wait_for_readers();
        Transaction transaction(database_);
        check_undisturbed();
        database_.set_deadline(std::chrono::steady_clock::now() + options_.steps.swap_deadline);
        try {
            if (options_.mark_held && !compile_error(database_, std::string(sql_hold_newest))) {
                database_.exec(sql_hold_newest);
            }
            work();
        } catch (const Error&) {
            database_.set_deadline(std::nullopt);
            throw;
        }
        database_.set_deadline(std::nullopt);
        const auto schema = schema_cookie(database_);
        transaction.commit();
        schema_ = schema;
    }

    void wait_until_quiet() {
        std::this_thread::sleep_for(options_.quiet);
        check_undisturbed();
        if (!has_table(database_, "pours")) {
            throw still_migrating(database_, "there is no table pours");
        }
        const auto strays = find_stray_pours(database_);
        if (!strays.empty() && database_.integer("SELECT 1 FROM pours LIMIT 1") == 0) {
            throw still_migrating(
                database_, "the pours are in the table " + printable(strays.front().table)
            );
        }
        report_lost_pours();
        write([] {});
        if (strays.empty()) {
            return;
        }
        for (int period = 1; period < quiet_periods_with_strays; ++period) {
            std::this_thread::sleep_for(options_.quiet);
            write([] {});
        }
        if (find_stray_pours(database_) != strays) {
            throw still_migrating(database_, "rows are still being copied");
        }
        for (const auto& [table, rows] : strays) {
            changes_.push_back(fmt::format("{} left in table {}", counted(rows, "pour"), table));
        }
    }

    /// It must run before write() marks later pours `held`, which would hide the loss.
    void report_lost_pours() {
        omitted_ = count_omitted_pours(database_);
        if (omitted_ > 0) {
            changes_.push_back(counted(omitted_, "unsent pour") + " left out and restored");
        }
        const auto lost = count_lost_pours(database_, options_.mark_held) - omitted_;
        if (lost <= 0) {
            return;
        }
        changes_.push_back(counted(lost, "unsent pour") + " may be LOST");
        spdlog::error(
            "{}: {}: another program rebuilt the table pours, and it has fewer unsent pours than "
            "before. A rebuild must copy every row, also the `held` ones "
            "(docs/reference/tap-migrations.md)",
            database_.file().string(),
            changes_.back()
        );
    }

    void list_changes() {
        if (!has_guards(database_)) {
            changes_.emplace_back("table rebuilt");
        }
        for (const auto& column : lost_revision_columns(database_)) {
            changes_.push_back(fmt::format("column {} removed", column.name));
        }
        for (const auto& change : differences_of_pours(database_, revision_, Beside::any_name)) {
            std::string_view object = change.object;
            take_prefix(object, "table pours ");
            changes_.push_back(fmt::format("{} {}", object, change.kind));
        }
    }

    void rename_shadow(const std::vector<Extra>& extras) {
        set_aside(database_, extras);
        database_.exec(
            "ALTER TABLE pours RENAME TO tapline_step_gone;"
            "ALTER TABLE tapline_step_pours RENAME TO pours"
        );
        put_back(database_, extras);
    }

    /// A WITHOUT ROWID table has no order to copy it by, so it is converted in one transaction.
    void add_rowids() {
        const TableShape shape = read_table(database_, "pours").value_or(TableShape{});
        if (!shape.rules.contains("without rowid")) {
            return;
        }
        write([&] {
            const auto extras = read_extras(database_, revision_);
            const std::string sql = pours_definition(database_);
            const auto open = sql.find('(');
            database_.exec(fmt::format(
                "CREATE TABLE {0} {1}; INSERT INTO {0} SELECT * FROM pours {2}",
                pours_table.shadow,
                sql.substr(open, sql.rfind(')') + 1 - open),
                shape.columns.contains("status")
                    ? "ORDER BY status IN ('confirmed', 'quarantined') DESC"
                    : ""
            ));
            rename_shadow(extras);
            database_.exec("DROP TABLE tapline_step_gone");
        });
    }

    void rebuild() {
        numbering_ = find_numbering(database_);
        RestoredTable table(database_, revision_, numbering_);
        auto extras = read_extras(database_, revision_);
        write([&] {
            table.create();
            // An object that can't be moved is found now, rather than after copying every row.
            database_.exec("SAVEPOINT rehearsal");
            rename_shadow(extras);
            database_.exec("ROLLBACK TO rehearsal; RELEASE rehearsal");
            begin_steps(database_, std::string(take_back_job), {});
        });
        std::int64_t through = before_all_rows;
        pace_.run([&](std::int64_t rows) {
            const std::int64_t after = through;
            write([&] { through = copy_slice(table, after, rows); });
            test_stop_at("take_back.copy");
            return through >= after + rows;
        });
        // No trigger has kept the tap from deleting rows, whose numbers new pours may have taken.
        if (find_numbering(database_).shift != numbering_.shift) {
            throw still_migrating(database_, "rows are still being changed");
        }
        const auto finish = [&] { swap(table, through, extras); };
        try {
            write(finish);
        } catch (const Error& error) {
            const auto is_index = [](const Extra& extra) { return extra.type == "index"; };
            if (error.code() != "deadline" || std::erase_if(extras, is_index) == 0) {
                throw;
            }
            changes_.insert(changes_.begin(), "its indexes took too long to rebuild and are gone");
            write(finish);
        }
        test_stop_at("take_back.swapped");
    }

    /// Returns the last rowid copied.
    std::int64_t copy_slice(RestoredTable& table, std::int64_t after, std::int64_t rows) {
        for (const auto row :
             all_integers(database_.prepare("SELECT row FROM tapline_step_changed"))) {
            table.copy(row - 1, row);
        }
        database_.exec("DELETE FROM tapline_step_changed");
        const auto last =
            first_integer(database_.prepare(sql_end_of_slice).bind(1, after).bind(2, rows));
        table.copy(after, last);
        database_.prepare("UPDATE tapline_step SET through = ?1").bind(1, last).run();
        return last;
    }

    void swap(RestoredTable& table, std::int64_t through, const std::vector<Extra>& extras) {
        copy_slice(table, through, INT64_MAX);
        drop_capture(database_);
        database_.prepare(sql_occupy_cursor).bind(1, test_id_prefix).bind(2, test_card_uid).run();
        bool wants_epoch = !numbering_.same_hashes;
        if (!numbering_.same_seqs || omitted_ > 0) {
            wants_epoch = wants_epoch || salvage_epoch_due(database_);
            forget_numbers();
        }
        note_repeated_ids();
        rename_shadow(extras);
        table.create_triggers();
        record_drift(database_, first_few(changes_, max_changes_listed), wants_epoch);
        database_.exec("UPDATE tapline_step SET swapped = 1");
        test_stop_at("take_back.swap");
    }

    /// Whatever is stored by seq might now describe another pour.
    void forget_numbers() {
        create_evidence_tables(database_);
        database_.exec(sql_forget_numbers);
        if (has_table(database_, "_tapline_user_column")) {
            database_.exec(sql_forget_filled);
        }
        if (has_salvage_notes(database_)) {
            const bool unsent = database_.integer(sql_has_unsent_notes) != 0;
            database_.exec("DELETE FROM tapline_salvage");
            if (unsent) {
                database_.exec(sql_doubt_unsent);
            }
        }
    }

    void note_repeated_ids() {
        if (compile_error(database_, "SELECT client_tx_id FROM pours")) {
            return;
        }
        auto row = database_.prepare(sql_repeated_ids);
        if (!row.bind(1, numbering_.shift).step()) {
            return;
        }
        row.reset();
        SalvageNotes notes(database_);
        while (row.step()) {
            notes.add_row(row.integer(0), row.text(1));
        }
    }

    /// The copies are made anew afterwards, because the pours may have other numbers now.
    void restore_held_pours() {
        const Seq last_kept = database_.integer("SELECT max(seq) FROM pours");
        pace_.run([&](std::int64_t rows) {
            bool more = false;
            write([&] { more = restore_omitted_pours(database_, last_kept, rows); });
            return more;
        });
        Rows restored(database_);
        restored.set_added(columns_to_send(database_, revision_));
        Seq after = restored.max_seq() - max_held_copies;
        pace_.run([&](std::int64_t rows) {
            std::vector<Seq> held;
            write([&] {
                held = all_integers(database_.prepare(sql_next_held).bind(1, after).bind(2, rows));
                save_held_copies(database_, restored, held);
            });
            after = held.empty() ? after : held.back();
            return std::ssize(held) == rows;
        });
    }

    void clean_up() {
        if (!has_step_leftovers(database_)) {
            return;
        }
        if (has_table(database_, pours_table.gone)) {
            pace_.run([&](std::int64_t rows) {
                std::int64_t deleted = 0;
                write([&] { deleted = database_.prepare(sql_empty_altered).bind(1, rows).run(); });
                return deleted == rows;
            });
        }
        const auto state = step_state(database_).value_or(StepState{});
        if (state.job == take_back_job && state.swapped && has_guards(database_) &&
            differences_of_pours(database_, revision_, Beside::any_name).empty()) {
            restore_held_pours();
        }
        discard_steps(database_, options_.steps);
        schema_ = schema_cookie(database_);
    }

    Database& database_;
    const TakeBackOptions& options_;
    std::string revision_;
    std::int64_t schema_;  ///< the schema cookie after our own last change
    Pace pace_;
    Numbering numbering_;
    std::int64_t omitted_ = 0;
    std::vector<std::string> changes_;
};

}  // namespace

bool take_back(const std::filesystem::path& file, const TakeBackOptions& options) {
    const auto real = real_journal_path(file);
    become_owner(real);
    const FileLock lock(real);
    Database database(real);
    if (!is_altered(database)) {
        return false;
    }
    refuse_if_damaged(database, flipped_schema(database));
    switch_to_wal(database);
    TableRepair(database, options).run();
    return true;
}

}  // namespace tapline::journal
