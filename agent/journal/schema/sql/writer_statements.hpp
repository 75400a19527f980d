// The statements that a tap's program runs on `pours`, as registered by writer_statements in
// agent.toml, `--writer-sql FILE`.
#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/difference.hpp"

namespace tapline::journal {

inline constexpr std::size_t max_writer_statements = 32;
inline constexpr std::size_t max_writer_statement_bytes = 4096;

struct WriterStatement {
    enum class Kind { insert, update, select };
    std::string name;  ///< "registered statement 2", "gen5 INSERT"
    std::string sql;
    Kind kind = Kind::select;
    bool registered = false;     ///< by somebody, so it may be anything
    bool positional = false;     ///< an INSERT without a column list
    bool takes_all = false;      ///< a SELECT *, whose values a program knows by their place
    bool after_reading = false;  ///< it writes in a transaction that has read before
    bool may_repeat = false;     ///< an INSERT that expects a pour that is there already
    /// For each parameter the column that it is for, "limit", or "" where the text doesn't tell.
    std::vector<std::string> columns;
    bool shipped = false;  ///< with a revision, so this device may run another program
};

/// An INSERT, UPDATE or SELECT on pours. Throws usage/"writer_sql" for anything else.
[[nodiscard]] WriterStatement read_statement(const std::string& name, const std::string& sql);

/// At most max_writer_statements. Among them BEGIN and COMMIT may stand where the program sends
/// them. Throws as read_statement.
[[nodiscard]] std::vector<WriterStatement> read_statements(const std::vector<std::string>& texts);

/// Appends those of the migrations directory. Throws as read_statement.
void add_shipped_statements(std::vector<WriterStatement>& statements, std::string_view sql);

/// The text of a file, cut at its semicolons.
[[nodiscard]] std::vector<std::string> split_statements(std::string_view text);

/// Every INSERT without its columns, as a finding: it breaks when a revision adds one.
[[nodiscard]] std::vector<Difference> positional_inserts(
    const std::vector<WriterStatement>& statements
);

/// Every SELECT *, as a finding: the values come in another order once a revision has changed the
/// table, and no error tells.
[[nodiscard]] std::vector<Difference> positional_selects(
    const std::vector<WriterStatement>& statements
);

/// Every write in a transaction that began with BEGIN and a SELECT, as a finding: SQLite refuses it
/// at once when somebody has committed in between.
[[nodiscard]] std::vector<Difference> writes_after_reading(
    const std::vector<WriterStatement>& statements
);

// Facts: what the releases of the tap's own program send to `pours`. A file may be written by any
// of them, whatever made it.

struct ReleaseStatement {
    std::string_view name;
    std::string_view sql;
};

inline constexpr std::array<ReleaseStatement, 15> release_statements{{
    {"gen1/gen2 INSERT",
     "INSERT INTO pours (client_tx_id, card_uid, tap_id, start_ts, end_ts, volume_ml, price_cents, "
     "status, attempts) VALUES (?, ?, ?, ?, ?, ?, ?, 'new', 0)"},
    {"gen3 INSERT", "INSERT INTO pours (data) VALUES (?)"},
    {"gen4 INSERT",
     "INSERT INTO pours (client_tx_id, card_uid, tap_id, start_ts, end_ts, volume_ml, price_cents, "
     "status) VALUES (?, ?, ?, ?, ?, ?, ?, 'new')"},
    {"gen5 INSERT",
     "INSERT INTO pours (client_tx_id, card_uid, tap_id, start_ts, end_ts, volume_ml, price_cents, "
     "status, attempts, price_per_ml_at_pour) VALUES (?, ?, ?, ?, ?, ?, ?, 'new', 0, ?)"},
    {"gen6 INSERT",
     "INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, start_ts, end_ts, volume_ml, "
     "price_cents, status, attempts, price_per_ml_at_pour) VALUES (?, ?, ?, ?, ?, ?, ?, ?, 'new', "
     "0, ?)"},
    {"gen7 INSERT",
     "INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml, "
     "price_cents, status, attempts, price_per_ml_at_pour) VALUES (?, ?, ?, ?, ?, ?, ?, 'new', 0, "
     "?)"},
    {"gen8 INSERT",
     "INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml, "
     "tail_volume_ml, price_cents, status, attempts, price_per_ml_at_pour) VALUES (?, ?, ?, ?, ?, "
     "?, ?, ?, 'new', 0, ?)"},
    {"gen3 SELECT of unsent pours", "SELECT rowid, data FROM pours WHERE status = 'new' LIMIT 20"},
    {"gen4 SELECT of unsent pours",
     "SELECT client_tx_id, card_uid, tap_id, start_ts, end_ts, volume_ml, price_cents, status FROM "
     "pours WHERE status = 'new' LIMIT 20"},
    {"gen8 SELECT of unsent pours",
     "SELECT client_tx_id, short_id, card_uid, tap_id, start_ts, end_ts, duration_ms, volume_ml, "
     "tail_volume_ml, price_cents, status, attempts, price_per_ml_at_pour FROM pours WHERE status "
     "= "
     "'new' LIMIT 20"},
    {"UPDATE to confirmed", "UPDATE pours SET status = 'confirmed' WHERE client_tx_id = ?"},
    {"UPDATE to failed", "UPDATE pours SET status = 'failed' WHERE client_tx_id = ?"},
    {"UPDATE to audit_only", "UPDATE pours SET status = 'audit_only' WHERE client_tx_id = ?"},
    {"UPDATE to rejected", "UPDATE pours SET status = 'rejected' WHERE client_tx_id = ?"},
    {"UPDATE of attempts", "UPDATE pours SET attempts = attempts + 1 WHERE client_tx_id = ?"},
}};

}  // namespace tapline::journal
