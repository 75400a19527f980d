#include "agent/journal/pours/evidence_tables.hpp"

#include <algorithm>

#include "agent/journal/file/first_column.hpp"

namespace tapline::journal {

namespace {

// _tapline_boot has no key, because salvage can't tell an index of UUIDs from that of the pours.
// A boot's latest observation is in _tapline_pour, so that an ack writes one page for both.
constexpr std::string_view sql_create_evidence = R"sql(
CREATE TABLE IF NOT EXISTS _tapline_boot (
    boot_id TEXT, step_count INTEGER, origin_ms INTEGER, started_ms INTEGER,
    seen_through INTEGER, seen_ms INTEGER, unseen TEXT,
    central_origin_ms INTEGER, error_ms INTEGER, measured_ms INTEGER,
    disputed_through INTEGER, disputed_ms INTEGER
);
CREATE TABLE IF NOT EXISTS _tapline_pour (
    seq INTEGER PRIMARY KEY, charge BLOB, seen_in TEXT, seen_ms INTEGER
))sql";
constexpr std::string_view sql_has_evidence = R"sql(
SELECT count(*) = 2 FROM sqlite_schema WHERE name IN ('_tapline_boot', '_tapline_pour'))sql";
constexpr std::string_view sql_read_charges = R"sql(
SELECT seq, charge FROM _tapline_pour
WHERE seq > ?1 AND typeof(charge) = 'blob' AND length(charge) BETWEEN 1 AND ?2
ORDER BY seq LIMIT ?3)sql";
constexpr std::string_view sql_last_charge = R"sql(
SELECT seq FROM _tapline_pour WHERE charge IS NOT NULL AND seq <= (SELECT max(seq) FROM pours)
ORDER BY seq DESC LIMIT 1)sql";
constexpr std::string_view sql_store_charge = R"sql(
INSERT INTO _tapline_pour (seq, charge) VALUES (?1, ?2)
ON CONFLICT (seq) DO UPDATE SET charge = excluded.charge)sql";
constexpr std::string_view sql_remember_ack = R"sql(
INSERT INTO _tapline_pour (seq, charge) VALUES (?1, x'')
ON CONFLICT (seq) DO UPDATE SET charge = coalesce(charge, x''))sql";
constexpr std::string_view sql_prune_evidence = R"sql(
DELETE FROM _tapline_pour
WHERE seq IN (SELECT seq FROM _tapline_pour WHERE seq <= ?1 ORDER BY seq LIMIT ?2))sql";

}  // namespace

bool is_evidence_table(std::string_view name) noexcept {
    return name == boot_evidence_table || name == pour_evidence_table;
}

bool has_evidence_tables(Database& database) {
    return first_integer(database.cached(sql_has_evidence)) != 0;
}

std::vector<wire::ChargeEvidence> read_charge_evidence(
    Database& database, Seq after, std::int64_t limit
) {
    std::vector<wire::ChargeEvidence> evidence;
    if (!has_evidence_tables(database)) {
        return evidence;
    }
    auto row = database.cached(sql_read_charges);
    row.bind(1, after).bind(2, std::int64_t{wire::max_evidence_bytes}).bind(3, limit);
    while (row.step()) {
        evidence.push_back({row.integer(0), row.text(1)});
    }
    return evidence;
}

Seq last_remembered_ack(Database& database) {
    return has_evidence_tables(database) ? database.integer(sql_last_charge) : 0;
}

void create_evidence_tables(Database& database) {
    if (!has_evidence_tables(database)) {
        database.exec(sql_create_evidence);
    }
}

void store_charge_evidence(Database& database, const std::vector<wire::ChargeEvidence>& evidence) {
    if (evidence.empty()) {
        return;
    }
    create_evidence_tables(database);
    const Seq oldest = first_integer(database.cached("SELECT min(seq) FROM pours"));
    const Seq newest = first_integer(database.cached("SELECT max(seq) FROM pours"));
    auto store = database.cached(sql_store_charge);
    for (const auto& charge : evidence) {
        if (charge.seq >= oldest && charge.seq <= newest) {
            store.bind(1, charge.seq).bind(2, Blob{charge.bytes}).run();
        }
    }
}

void remember_acked(Database& database, Seq acked, Seq newest) {
    create_evidence_tables(database);
    database.prepare("DELETE FROM _tapline_pour WHERE seq > ?1").bind(1, newest).run();
    if (const Seq seq = std::min(acked, newest); seq > 0) {
        database.prepare(sql_remember_ack).bind(1, seq).run();
    }
}

void prune_evidence(Database& database, Seq through, std::int64_t limit) {
    if (has_evidence_tables(database)) {
        database.prepare(sql_prune_evidence).bind(1, through).bind(2, limit).run();
    }
}

}  // namespace tapline::journal
