#include "central/ingest/retention/archive.hpp"

#include <string_view>
#include <system_error>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/ingest/pours/takings.hpp"
#include "central/ingest/reconcile/books.hpp"
#include "central/ingest/reconcile/write_transaction.hpp"
#include "central/ingest/retention/archive_file.hpp"
#include "central/ingest/retention/period.hpp"
#include "common/error.hpp"
#include "common/system/files.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::retention {

namespace {

// $1 the period's end, $2 limit, $3 to $5 the last receipt of the previous batch, $6 whether
// balances are reconciled. A receipt stays while it has an unseen flag, or while
// the open period has a correction of it. It also stays if the bar's row is dated after the period,
// because that row would then count as a pour of the bar's own.
constexpr std::string_view next_receipts_sql = R"sql(
WITH {bar}, batch AS MATERIALIZED (
    SELECT r.ctid AS row_id FROM tapline.receipt r
    WHERE (r.journal_id, r.epoch, r.seq) > ($3::uuid, $4::bigint, $5::bigint)
    AND CASE WHEN r.settled_at > $1::timestamptz THEN false
        WHEN {unseen} <> 0 THEN false
        WHEN (SELECT max(k.created_at) FROM tapline.correction k
            WHERE (k.journal_id, k.epoch, k.seq) = (r.journal_id, r.epoch, r.seq)) > $1::timestamptz THEN false
        WHEN $6::boolean AND (SELECT max(greatest(p.created_at, p.poured_at)) FROM bar_pours p
            WHERE p.pour_id = r.pour_id) > $1::timestamptz THEN false
        ELSE true END
    ORDER BY r.journal_id, r.epoch, r.seq LIMIT $2::bigint)
SELECT array_agg(row_id) FROM batch
)sql";

// $1 those rows. This runs apart from the rules, so that the file has UTC and hex in any database.
constexpr std::string_view move_receipts_sql = R"sql(
WITH receipts AS (DELETE FROM tapline.receipt r WHERE r.ctid = ANY (ARRAY(SELECT unnest($1::tid[]))) RETURNING r.*),
corrections AS (
    DELETE FROM tapline.correction t WHERE (t.journal_id, t.epoch, t.seq) IN (SELECT journal_id, epoch, seq FROM receipts) RETURNING t.*),
marks AS (
    DELETE FROM tapline.flag_seen t WHERE (t.journal_id, t.epoch, t.seq) IN (SELECT journal_id, epoch, seq FROM receipts) RETURNING t.*),
edits AS (
    DELETE FROM tapline.accepted_pour t WHERE (t.journal_id, t.epoch, t.seq) IN (SELECT journal_id, epoch, seq FROM receipts) RETURNING t.*),
remembered AS (
    INSERT INTO tapline.archived_block AS b (journal_id, epoch, block, offsets, hash_prefixes)
    SELECT r.journal_id, r.epoch, r.seq / 128, array_agg((r.seq % 128)::smallint ORDER BY r.seq),
        array_agg(tapline.hash_prefix(r.row_hash) ORDER BY r.seq)
    FROM receipts r GROUP BY 1, 2, 3
    ON CONFLICT (journal_id, epoch, block)
    DO UPDATE SET offsets = b.offsets || excluded.offsets, hash_prefixes = b.hash_prefixes || excluded.hash_prefixes)
SELECT 'receipt', to_json(t)::text, t.journal_id, t.epoch, t.seq FROM receipts t
UNION ALL SELECT 'correction', to_json(t)::text, t.journal_id, t.epoch, t.seq FROM corrections t
UNION ALL SELECT 'flag_seen', to_json(t)::text, t.journal_id, t.epoch, t.seq FROM marks t
UNION ALL SELECT 'accepted_pour', to_json(t)::text, t.journal_id, t.epoch, t.seq FROM edits t
ORDER BY 3, 4, 5
)sql";

// $1 up to when, $2 limit, $3 period_id, $4 whether settling reads this table
constexpr std::string_view move_rows_sql = R"sql(
WITH moved AS (
    DELETE FROM tapline.{table} d WHERE d.ctid = ANY (ARRAY(
        SELECT t.ctid FROM tapline.{table} t WHERE {time} <= $1::timestamptz LIMIT $2::bigint))
    RETURNING d.*),
noted AS (
    UPDATE tapline.period SET history_archived_through = greatest(history_archived_through, (SELECT max({time}) FROM moved t))
    WHERE period_id = $3::int AND $4::boolean)
SELECT '{table}', to_json(t)::text FROM moved t
)sql";

struct ArchivedTable {
    std::string_view name;
    std::string_view time;  ///< from when on the row `t` is obsolete
    bool is_read_by_settling = false;
};

constexpr ArchivedTable archived_tables[] = {
    {"card_guest_history", "greatest(t.changed_at, t.visible_at)", true},
    {"tap_keg_history", "greatest(t.changed_at, t.visible_at)", true},
    {"price_history", "greatest(t.changed_at, t.visible_at)", true},
    {"balance_change", "t.began_at"},
    {"accepted_balance", "t.accepted_at"},
    {"erased_pour", "greatest(t.created_at, t.poured_at)"},
    {"period_balance",
     "(SELECT n.ends_at FROM tapline.period n WHERE n.period_id = t.period_id + 1)"},
};

// Pours that wait in quarantine still need the history since their time.
constexpr std::string_view history_end_sql = R"sql(
SELECT least($1::timestamptz, min(coalesce(q.earliest_at, q.corrected_at)) - interval '1 microsecond')::text
FROM tapline.quarantine q WHERE q.state = 'waiting'
)sql";

constexpr std::string_view register_file_sql =
    "INSERT INTO tapline.archive_file (period_id, path, who, has_takings)"
    " VALUES ($1::int, $2::text, $3::text, true) RETURNING file_id";
constexpr std::string_view committed_size_sql =
    "SELECT size_bytes FROM tapline.archive_file WHERE file_id = $1::uuid AND period_id = $2::int";
constexpr std::string_view grow_file_sql =
    "UPDATE tapline.archive_file SET row_count = row_count + $2::bigint,"
    " size_bytes = size_bytes + $3::bigint WHERE file_id = $1::uuid";
constexpr std::string_view mark_archived_sql =
    "UPDATE tapline.period SET archived_at = clock_timestamp()"
    " WHERE period_id <= $1::int AND archived_at IS NULL";
constexpr std::string_view kept_receipts_sql =
    "SELECT count(*) FROM tapline.receipt WHERE settled_at IS NULL OR settled_at <= "
    "$1::timestamptz";

std::filesystem::path archive_path(const ArchiveRequest& request, const Period& period) {
    if (!request.file.empty()) {
        return std::filesystem::absolute(request.file);
    }
    const auto directory = std::filesystem::absolute(request.directory);
    std::error_code error;
    std::filesystem::create_directories(directory, error);
    if (error || !sync_path(directory.parent_path())) {
        throw_file_error("archive_file", "create", directory);
    }
    return directory / fmt::format("period-{}.jsonl", period.id);
}

class Archiver {
  public:
    Archiver(pg::Session& session, const ArchiveRequest& request, const Period& period)
        : session_(session),
          request_(request),
          books_(session),
          keep_takings_sql_(pours::keep_takings_sql(session, books_.rules(), request.zone)),
          result_{period.id, period.ends_at, archive_path(request, period).string(), {}},
          file_(result_.file) {}

    ArchiveResult run() {
        prepare_file();
        move_receipts();
        move_added_values();
        const std::string history_end(session_.query(history_end_sql, result_.ends_at)[0].text(0));
        for (const ArchivedTable& table : archived_tables) {
            move_table(table, table.is_read_by_settling ? history_end : result_.ends_at);
        }
        session_.query(mark_archived_sql, result_.period);
        result_.kept_receipts = session_.integer(kept_receipts_sql, result_.ends_at);
        return result_;
    }

  private:
    void prepare_file() {
        // This also waits for the last COMMIT of a run that was killed.
        reconcile::WriteTransaction transaction(session_);
        if (file_.id()) {
            const pg::Result size = session_.query(committed_size_sql, file_.id(), result_.period);
            if (size.empty()) {
                file_.refuse_as_foreign();
            }
            file_.truncate_rows(size[0].integer(0));
            return;
        }
        const std::string id(
            session_.query(register_file_sql, result_.period, result_.file, request_.who)[0].text(0)
        );
        transaction.commit();
        test_stop_at("archive.registered");
        file_.write_header(id, result_.period, result_.ends_at);
    }

    void move_receipts() {
        pours::ReceiptId last{"00000000-0000-0000-0000-000000000000", 0, 0};
        while (true) {
            reconcile::WriteTransaction transaction(session_);
            const pg::Result batch = books_.query(
                next_receipts_sql,
                result_.ends_at,
                request_.batch_rows,
                last.journal_id,
                last.epoch,
                last.seq,
                books_.has_accounts()
            );
            bar::query(session_, keep_takings_sql_, batch[0].optional_text(0));
            const pg::Result rows = session_.query(move_receipts_sql, batch[0].optional_text(0));
            if (rows.empty()) {
                return;
            }
            commit_batch(transaction, rows);
            std::string_view table, json;
            pg::decode_into(rows[rows.rows() - 1], table, json, last);
        }
    }

    /// The values of a receipt that stays remain with it.
    void move_added_values() {
        const std::string key_type = pours::column_type(session_, "tapline.receipt", "pour_id");
        const std::string time = fmt::format(
            "CASE WHEN t.settled_at > $1::timestamptz THEN NULL "
            "WHEN (SELECT true FROM tapline.receipt r WHERE {}) IS NULL THEN t.settled_at END",
            pours::key_equals("r.pour_id", key_type, "t.pour_id")
        );
        move_table({"pour_value", time}, result_.ends_at);
    }

    void move_table(const ArchivedTable& table, const std::string& until) {
        const std::string sql = fmt::format(
            fmt::runtime(move_rows_sql), fmt::arg("table", table.name), fmt::arg("time", table.time)
        );
        while (true) {
            reconcile::WriteTransaction transaction(session_);
            const pg::Result rows = session_.query(
                sql, until, request_.batch_rows, result_.period, table.is_read_by_settling
            );
            if (rows.empty()) {
                return;
            }
            commit_batch(transaction, rows);
        }
    }

    /// Each of `rows` begins with a table's name and the JSON of a deleted row.
    void commit_batch(reconcile::WriteTransaction& transaction, const pg::Result& rows) {
        std::string lines;
        for (const pg::Row row : rows) {
            lines += fmt::format("{{\"table\":\"{}\",\"row\":{}}}\n", row.text(0), row.text(1));
            ++result_.rows[std::string(row.text(0))];
        }
        test_stop_at("archive.write");
        file_.append(lines);
        session_.query(
            grow_file_sql, file_.id(), rows.rows(), static_cast<std::int64_t>(lines.size())
        );
        test_stop_at("archive.commit");
        transaction.commit();
        test_stop_at("archive.committed");
    }

    pg::Session& session_;
    const ArchiveRequest& request_;
    reconcile::Books books_;
    std::string keep_takings_sql_;
    ArchiveResult result_;
    ArchiveFile file_;
};

}  // namespace

ArchiveResult archive_closed_periods(pg::Session& session, const ArchiveRequest& request) {
    const std::vector<Period> periods = list_periods(session);
    if (periods.empty()) {
        throw Error(
            ErrorKind::refused,
            "no_closed_period",
            "there is nothing to archive, because no period is closed",
            "add --before TIME --reason 'WHY', or run `tapline-central period close` first"
        );
    }
    return Archiver(session, request, periods.back()).run();
}

}  // namespace tapline::retention
