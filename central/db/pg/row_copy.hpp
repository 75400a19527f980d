// Rows from one database into another that has an earlier or a later form of the same tables: by
// the columns that both have. Both sessions have to be in a transaction, with constraints that are
// checked at once in the second.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"
#include "common/error.hpp"

namespace tapline::pg {

/// So many rows are in memory at a time.
inline constexpr int page_rows = 1'000;

/// For a transaction with long statements. The session's heartbeat covers its idle times.
inline constexpr std::string_view without_time_outs = "SET LOCAL statement_timeout = 0;";

/// A table as SQL has its name ("public.kegs"), and what both databases have of it.
struct SharedTable {
    std::string name;
    std::vector<std::string> columns;    ///< quoted; none that the server reckons itself
    std::vector<std::string> numbers;    ///< of the columns
    std::vector<std::string> remade;     ///< numbers of another kind in one of them: euros, cents
    std::vector<std::string> retyped;    ///< columns of another type in one of them
    std::vector<std::string> converted;  ///< those of `retyped` whose type wasn't just widened
    /// The primary key of `to`, or else that of `from` if it identifies the rows of `to` as well.
    /// Empty if neither can be compared.
    std::vector<std::string> key;
    std::vector<std::string> key_types;  ///< in the order of `key`
};

/// Without columns where one of them hasn't got it.
[[nodiscard]] SharedTable shared_table(Session& from, Session& to, const std::string& name);

/// "INSERT INTO … SELECT …" of `column` (json) of `source`, up to what comes after: WHERE, ON
/// CONFLICT or RETURNING.
[[nodiscard]] std::string insert_sql(
    const SharedTable& table, std::string_view source, std::string_view column
);

/// What a SELECT gives, page by page. Arguments: $1 and so on. `use` may ask the same session.
void read_pages(
    Session& from,
    std::string_view select,
    const Params& params,
    const std::function<void(const Result& page)>& use
);

/// Runs an INSERT … RETURNING with $1 text[]: rows as JSON. One that breaks a rule of the database
/// is left out, alone. -> the first column of what was returned
[[nodiscard]] std::vector<std::string> insert_what_fits(
    Session& to, const std::string& sql, const std::vector<std::string>& rows
);

/// Inserts the rows `t` of `rows`, which is "FROM … AS t WHERE …". Throws if one doesn't fit.
void copy_rows(
    Session& from,
    Session& to,
    const SharedTable& table,
    std::string_view rows,
    const Params& params
);

struct NewRows {
    std::vector<std::string> added;  ///< their keys, each as a JSON array
    std::int64_t left = 0;           ///< so many break a rule of the other database
    std::string why;                 ///< the server's words for the first of them
};

/// Rows whose primary key the other one hasn't got. Nothing for a table without a primary key.
/// `since`: only what was written after that snapshot (snapshot_of), which is found without a look
/// at every key.
[[nodiscard]] NewRows add_new_rows(
    Session& from,
    Session& to,
    const SharedTable& table,
    const std::optional<std::string>& since = std::nullopt
);

/// UPDATE … SET `set` WHERE `where` of rows that both have: t is the one in `to`, r that of `from`.
/// One that would break a rule stays as it is. `since`: as for add_new_rows. -> how many
std::int64_t update_rows(
    Session& from,
    Session& to,
    const SharedTable& table,
    std::string_view set,
    std::string_view where,
    const std::optional<std::string>& since = std::nullopt
);

/// Copies the values of these columns into the rows that both databases have. Unlike update_rows,
/// it throws PostgreSQL's error if a row doesn't fit.
void sync_columns(
    Session& from,
    Session& to,
    const SharedTable& table,
    const std::vector<std::string>& columns,
    const std::optional<std::string>& since
);

/// Whether a row's values caused the error.
[[nodiscard]] bool breaks_a_rule(const Error& error);

/// Triggers have done their work where the rows come from, and would do it twice. None of the
/// tables that this role owns has one until the transaction ends or the SQL that is returned gives
/// each its state back.
[[nodiscard]] std::string silence_triggers(Session& session);

/// The transaction's, which reads one snapshot throughout.
[[nodiscard]] std::string snapshot_of(Session& session);

/// Keys of some rows, at most page_rows.
[[nodiscard]] std::vector<std::string> sample_keys(Session& session, const SharedTable& table);

/// How many rows with these keys have other `values` (SQL about row t) in one of them than in the
/// other, or are in one only.
[[nodiscard]] std::int64_t count_differing(
    Session& from,
    Session& to,
    const SharedTable& table,
    const std::vector<std::string>& values,
    std::span<const std::string> keys
);

/// The next serial and identity numbers of a table come after those that are in it.
void pass_sequences(Session& session, const std::string& table);

}  // namespace tapline::pg
