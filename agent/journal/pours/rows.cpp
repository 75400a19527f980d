#include "agent/journal/pours/rows.hpp"

#include <array>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/pours/salvage_notes.hpp"

namespace tapline::journal {

namespace {

/// Every column of a pour but seq, status and attempts, in ascending name order: the row hash wants
/// them so. sql_read names them in the same order.
constexpr std::array<const char*, 14> columns{
    "card_uid",
    "client_tx_id",
    "data",
    "duration_ms",
    "end_ts",
    "legacy_status",
    "price_cents",
    "price_per_ml_at_pour",
    "recorded_at",
    "short_id",
    "start_ts",
    "tail_volume_ml",
    "tap_id",
    "volume_ml"};

constexpr std::string_view sql_max_seq = "SELECT COALESCE(max(seq), 0) FROM pours";
constexpr std::string_view sql_count = "SELECT count(*) FROM pours WHERE seq > ?1 AND seq <= ?2";
constexpr std::string_view sql_first_recorded_at =
    "SELECT recorded_at FROM pours WHERE seq > ?1 AND seq <= ?2 AND recorded_at IS NOT NULL "
    "ORDER BY seq LIMIT 1";
/// {}: columns that somebody added.
constexpr std::string_view sql_read =
    "SELECT p.seq, p.card_uid, p.client_tx_id, p.data, p.duration_ms, p.end_ts, p.legacy_status, "
    "p.price_cents, p.price_per_ml_at_pour, p.recorded_at, p.short_id, p.start_ts, "
    "p.tail_volume_ml, p.tap_id, p.volume_ml, NULL{} "
    "FROM pours AS p WHERE p.seq > ?1 AND p.seq <= ?2 ORDER BY p.seq";
constexpr std::string_view sql_read_noted =
    "SELECT p.seq, p.card_uid, p.client_tx_id, p.data, p.duration_ms, p.end_ts, p.legacy_status, "
    "p.price_cents, p.price_per_ml_at_pour, p.recorded_at, p.short_id, p.start_ts, "
    "p.tail_volume_ml, p.tap_id, p.volume_ml, n.evidence{} "
    "FROM pours AS p LEFT JOIN tapline_salvage AS n ON n.seq = p.seq "
    "WHERE p.seq > ?1 AND p.seq <= ?2 ORDER BY p.seq";
constexpr std::string_view sql_find_new =
    "SELECT seq FROM pours WHERE seq > ?1 AND seq <= ?2 AND status = 'new' ORDER BY seq LIMIT ?3";
constexpr std::string_view sql_find_newest_new =
    "SELECT seq FROM pours WHERE seq > ?1 AND seq <= ?2 AND status = 'new' ORDER BY seq DESC LIMIT "
    "?3";
constexpr std::string_view sql_hold =
    "UPDATE pours SET status = 'held' WHERE seq = ?1 AND status = 'new'";
constexpr std::string_view sql_confirm =
    "UPDATE pours SET status = 'confirmed' WHERE seq > ?1 AND seq <= ?2 AND status IN ('new', "
    "'held')";
constexpr std::string_view sql_quarantine =
    "UPDATE pours SET status = 'quarantined' WHERE seq = ?1 AND status IN ('new', 'held')";
constexpr std::string_view sql_next_seqs =
    "SELECT count(*), COALESCE(max(seq), 0) FROM "
    "(SELECT seq FROM pours WHERE seq > ?1 AND seq <= ?2 ORDER BY seq LIMIT ?3)";
constexpr std::string_view sql_remove = "DELETE FROM pours WHERE seq > ?1 AND seq <= ?2";
constexpr std::string_view sql_requeue =
    "UPDATE pours SET status = 'held' WHERE seq > ?1 AND seq <= ?2 AND status = 'quarantined'";
constexpr std::string_view sql_first_quarantined =
    "SELECT min(seq) FROM pours WHERE seq > ?1 AND seq <= ?2 AND status = 'quarantined'";
constexpr std::string_view sql_release =
    "UPDATE pours SET status = 'confirmed' WHERE seq = ?1 AND status = 'quarantined'";
constexpr std::string_view sql_count_guards =
    "SELECT count(*) FROM sqlite_schema WHERE tbl_name = 'pours' COLLATE NOCASE "
    "AND name GLOB 'tapline_pour_*'";

}  // namespace

static_assert(columns.size() + 1 == columns_of_pour);

std::span<const char* const> hashed_columns() noexcept {
    return columns;
}

bool has_guards(Database& database) {
    return database.integer(sql_count_guards) != 0;
}

Statement hold_snapshot(Database& database) {
    auto statement = database.prepare("SELECT 1 FROM sqlite_schema");
    statement.step();
    return statement;
}

RawPour read_pour(const Statement& row) {
    RawPour pour;
    pour.seq = row.integer(0);
    pour.columns.reserve(columns.size());
    for (std::size_t i = 0; i < columns.size(); ++i) {
        auto value = row.value(static_cast<int>(i) + 1);
        if (!std::holds_alternative<std::monostate>(value)) {
            pour.columns.push_back({columns[i], std::move(value)});
        }
    }
    return pour;
}

Rows::Rows(Database& database)
    : database_(database),
      max_seq_(database.prepare(sql_max_seq)),
      count_(database.prepare(sql_count)),
      first_recorded_at_(database.prepare(sql_first_recorded_at)),
      noted_(has_salvage_notes(database)),
      read_(prepare_read({})),
      find_new_(database.prepare(sql_find_new)),
      find_newest_new_(database.prepare(sql_find_newest_new)),
      hold_(database.prepare(sql_hold)),
      confirm_(database.prepare(sql_confirm)),
      quarantine_(database.prepare(sql_quarantine)),
      release_(database.prepare(sql_release)),
      next_seqs_(database.prepare(sql_next_seqs)) {}

Seq Rows::max_seq() {
    return first_integer(max_seq_);
}

std::int64_t Rows::count(Seq after, Seq through) {
    return first_integer(count_.bind(1, after).bind(2, through));
}

std::optional<std::string> Rows::first_recorded_at(Seq after, Seq through) {
    const ResetAtExit at_exit(first_recorded_at_);
    first_recorded_at_.bind(1, after).bind(2, through);
    return first_recorded_at_.step() ? std::optional(first_recorded_at_.text(0)) : std::nullopt;
}

Statement Rows::prepare_read(const std::vector<std::string>& added) {
    std::string names;
    for (const auto& name : added) {
        // With the table's name: without it SQLite takes a column that is gone for a text.
        names += ", p." + quote_name(name);
    }
    return database_.prepare(
        noted_ ? fmt::format(sql_read_noted, names) : fmt::format(sql_read, names)
    );
}

void Rows::set_added(std::vector<std::string> names) {
    if (names != added_) {
        auto read = names.empty() ? std::optional<Statement>() : prepare_read(names);
        read_whole_ = std::move(read);
        added_ = std::move(names);
    }
}

void Rows::read_by(
    Statement& read,
    const std::vector<std::string>& added,
    std::pair<Seq, Seq> range,
    const std::function<bool(RawPour&&)>& take
) {
    const ResetAtExit at_exit(read);
    read.bind(1, range.first).bind(2, range.second);
    while (read.step()) {
        auto pour = read_pour(read);
        if (!read.is_null(columns_of_pour)) {
            put_note(pour, read.text(columns_of_pour));
        }
        for (std::size_t i = 0; i < added.size(); ++i) {
            auto value = read.value(columns_of_pour + 1 + static_cast<int>(i));
            if (!std::holds_alternative<std::monostate>(value)) {
                pour.more.push_back({added[i], std::move(value)});
            }
        }
        if (!take(std::move(pour))) {
            return;
        }
    }
}

void Rows::read(Seq after, Seq through, const std::function<bool(RawPour&&)>& take) {
    read_by(read_, {}, {after, through}, take);
}

void Rows::read_whole(Seq after, Seq through, const std::function<bool(RawPour&&)>& take) {
    read_by(read_whole_ ? *read_whole_ : read_, added_, {after, through}, take);
}

std::vector<Seq> Rows::find_new(Seq after, Seq through, std::int64_t limit) {
    return seqs_of(find_new_, after, through, limit);
}

std::vector<Seq> Rows::find_newest_new(Seq after, Seq through, std::int64_t limit) {
    return seqs_of(find_newest_new_, after, through, limit);
}

std::vector<Seq> Rows::seqs_of(Statement& find, Seq after, Seq through, std::int64_t limit) {
    return all_integers(find.bind(1, after).bind(2, through).bind(3, limit));
}

Rows::Seqs Rows::next_seqs(Seq after, Seq through, std::int64_t limit) {
    const ResetAtExit at_exit(next_seqs_);
    next_seqs_.bind(1, after).bind(2, through).bind(3, limit);
    return next_seqs_.step() ? Seqs{next_seqs_.integer(0), next_seqs_.integer(1)} : Seqs{};
}

std::int64_t Rows::remove(Seq after, Seq through) {
    // Prepared only now: it fails on an index that calls a function of the tap's own, and that
    // mustn't keep the pours from being sent.
    return database_.prepare(sql_remove).bind(1, after).bind(2, through).run();
}

std::int64_t Rows::hold(Seq seq) {
    return hold_.bind(1, seq).run();
}

std::int64_t Rows::confirm(Seq after, Seq through) {
    return confirm_.bind(1, after).bind(2, through).run();
}

std::int64_t Rows::quarantine(Seq seq) {
    return quarantine_.bind(1, seq).run();
}

std::int64_t Rows::release(Seq seq) {
    return release_.bind(1, seq).run();
}

std::int64_t Rows::requeue(Seq after, Seq through) {
    return database_.prepare(sql_requeue).bind(1, after).bind(2, through).run();
}

Seq Rows::first_quarantined(Seq after, Seq through) {
    return first_integer(database_.prepare(sql_first_quarantined).bind(1, after).bind(2, through));
}

}  // namespace tapline::journal
