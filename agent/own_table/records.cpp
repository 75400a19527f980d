#include "agent/own_table/records.hpp"

#include <string_view>
#include <utility>

namespace tapline::own_table {

namespace {

// The indexes are constraints, so that nothing takes them for a technician's additions.
constexpr std::string_view sql_create_records = R"sql(
CREATE TABLE IF NOT EXISTS _tapline_row (
    id INTEGER PRIMARY KEY, key TEXT NOT NULL, stored INTEGER, stored_time INTEGER, time_us INTEGER,
    pour INTEGER, rest INTEGER, pour_id TEXT, delivery INTEGER, is_gone INTEGER,
    UNIQUE (key, stored), UNIQUE (stored, id), UNIQUE (time_us, id)
))sql";
constexpr std::string_view sql_save_record = R"sql(
REPLACE INTO _tapline_row VALUES (nullif(?1, 0), ?2, nullif(?3, 0), ?4, nullif(?5, 0), ?6, ?7, ?8, ?9, ?10))sql";

std::optional<Record> next_record(journal::Statement& row) {
    if (!row.step()) {
        return std::nullopt;
    }
    return Record{
        row.integer(0),
        row.text(1),
        {row.integer(2), row.integer(3), row.integer(4), row.integer(5), row.integer(6)},
        row.text(7),
        static_cast<Delivery>(row.integer(8)),
        row.integer(9) != 0};
}

}  // namespace

void Records::create() {
    journal_.exec(sql_create_records);
}

journal::Statement Records::select(const std::string& condition, const std::string& key) {
    auto statement = journal_.cached("SELECT * FROM _tapline_row WHERE " + condition);
    statement.bind(1, key);
    return statement;
}

std::optional<Record> Records::with_stored(const std::string& key, std::int64_t stored) {
    return next_record(select("key = ?1 AND stored = ?2", key).bind(2, stored));
}

std::optional<Record> Records::with_time(const std::string& key, const Fingerprint& print) {
    auto row = select(
        "key = ?1 AND (stored_time = nullif(?2, 0) OR abs(time_us - ?3) < 1000000) "
        "ORDER BY pour = ?4 DESC, id DESC",
        key
    );
    row.bind(2, print.stored_time).bind(3, print.time_us).bind(4, print.pour);
    while (auto record = next_record(row)) {
        const Fingerprint& old = record->print;
        if (old.stored_time == print.stored_time || is_same_moment(old.time_us, print.time_us)) {
            return record;
        }
    }
    return std::nullopt;
}

std::optional<Record> Records::latest(const std::string& key) {
    auto row = select("key = ?1 ORDER BY id DESC LIMIT 1", key);
    return next_record(row);
}

std::optional<Record> Records::newest() {
    auto row = journal_.cached("SELECT * FROM _tapline_row ORDER BY id DESC LIMIT 1");
    return next_record(row);
}

std::vector<Record> Records::twins(const std::string& key, const Fingerprint& print) {
    auto row = select(
        "key <> ?1 AND (stored = ?2 OR time_us BETWEEN ?3 - 999999 AND ?3 + 999999 AND pour = ?4) "
        "LIMIT 100",
        key
    );
    row.bind(2, print.stored).bind(3, print.time_us).bind(4, print.pour);
    std::vector<Record> records;
    while (auto record = next_record(row)) {
        records.push_back(std::move(*record));
    }
    return records;
}

std::int64_t Records::count() {
    return journal_.integer("SELECT max(id) FROM _tapline_row");
}

void Records::save(const Record& record) {
    const Fingerprint& print = record.print;
    journal_.cached(sql_save_record)
        .bind(1, record.id)
        .bind(2, record.key)
        .bind(3, print.stored)
        .bind(4, print.stored_time)
        .bind(5, print.time_us)
        .bind(6, print.pour)
        .bind(7, print.rest)
        .bind(8, record.pour_id)
        .bind(9, std::to_underlying(record.delivery))
        .bind(10, record.is_gone ? 1 : 0)
        .run();
}

void Records::mark_gone(std::optional<std::int64_t> top_key) {
    journal_
        .prepare(
            "UPDATE _tapline_row SET is_gone = 1 WHERE NOT is_gone AND "
            "coalesce(CAST(key AS INTEGER) > ?1, 1)"
        )
        .bind(1, top_key ? Value(*top_key) : Value())
        .run();
}

void Records::forget_rest() {
    journal_.exec("UPDATE _tapline_row SET rest = 0");
}

void Records::set_keys_aside() {
    journal_.prepare("UPDATE OR REPLACE _tapline_row SET key = ?1 || key WHERE instr(key, ?1) <> 1")
        .bind(1, earlier_key_mark)
        .run();
}

std::int64_t Records::oldest_us() {
    return journal_.integer("SELECT min(time_us) FROM _tapline_row");
}

}  // namespace tapline::own_table
