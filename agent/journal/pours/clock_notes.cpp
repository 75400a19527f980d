#include "agent/journal/pours/clock_notes.hpp"

#include <algorithm>
#include <limits>
#include <string>

#include <fmt/format.h>

#include "agent/journal/pours/evidence_tables.hpp"
#include "agent/journal/pours/rows.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_boots =
    "SELECT boot_id, first_seq, synchronized, steps FROM tapline_clock ORDER BY first_seq, rowid";
constexpr std::string_view sql_number_pairs =
    "SELECT json_extract(value, '$[0]'), json_extract(value, '$[1]') FROM json_each(?1) "
    "WHERE type = 'array' ORDER BY key";
constexpr std::string_view sql_add_boot =
    "INSERT OR REPLACE INTO tapline_clock (boot_id, first_seq, synchronized, steps) "
    "VALUES (?1, ?2, ?3, ?4)";
constexpr std::string_view sql_boot_evidence = R"sql(
SELECT step_count, origin_ms, started_ms, seen_through, seen_ms,
       CASE WHEN json_valid(unseen) THEN unseen END,
       central_origin_ms, error_ms, measured_ms, disputed_through, disputed_ms
FROM _tapline_boot WHERE boot_id = ?1)sql";
constexpr std::string_view sql_add_boot_evidence = R"sql(
INSERT INTO _tapline_boot (
    boot_id, step_count, origin_ms, started_ms, seen_through, seen_ms, unseen,
    central_origin_ms, error_ms, measured_ms, disputed_through, disputed_ms
) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12))sql";
constexpr std::string_view sql_latest_observation = R"sql(
SELECT seq, seen_ms FROM _tapline_pour WHERE seq > ?2 AND seq < ?3 AND seen_in = ?1
ORDER BY seq DESC LIMIT 1)sql";
constexpr std::string_view sql_delete_observation =
    "DELETE FROM _tapline_pour WHERE seq = ?1 AND charge IS NULL";
constexpr std::string_view sql_clear_observation =
    "UPDATE _tapline_pour SET seen_in = NULL, seen_ms = NULL WHERE seq = ?1";
constexpr std::string_view sql_add_observation = R"sql(
INSERT INTO _tapline_pour (seq, seen_in, seen_ms) VALUES (?1, ?2, ?3)
ON CONFLICT (seq) DO UPDATE SET seen_in = excluded.seen_in, seen_ms = excluded.seen_ms)sql";

struct BootColumn {
    enum {
        step_count,
        origin_ms,
        started_ms,
        seen_through,
        seen_ms,
        unseen,
        central_origin_ms,
        error_ms,
        measured_ms,
        disputed_through,
        disputed_ms,
    };
};

/// A damaged number must not overflow a sum.
std::int64_t bounded_ms(std::int64_t ms) {
    return std::clamp(ms, -wire::max_clock_ms, wire::max_clock_ms);
}

template <typename Pair>
std::string pairs_to_json(const std::vector<Pair>& pairs) {
    std::vector<std::string> items;
    for (const auto& [first, second] : pairs) {
        items.push_back(fmt::format("[{},{}]", first, second));
    }
    return "[" + joined(items, ",") + "]";
}

template <typename Pair>
std::vector<Pair> pairs_from_json(Database& database, std::string_view json) {
    std::vector<Pair> pairs;
    if (json == "[]") {
        return pairs;
    }
    auto row = database.prepare(sql_number_pairs);
    row.bind(1, json);
    while (row.step()) {
        pairs.push_back({row.integer(0), row.integer(1)});
    }
    return pairs;
}

void read_boot_evidence(Database& database, BootClock& boot, Seq next_boot_seq) {
    auto row = database.prepare(sql_boot_evidence);
    if (!row.bind(1, boot.boot_id).step()) {
        return;
    }
    const auto ms = [&row](int column) { return bounded_ms(row.integer(column)); };
    boot.observed = true;
    boot.first_origin_ms = ms(BootColumn::origin_ms);
    boot.started_mono_ms = ms(BootColumn::started_ms);
    boot.latest = {row.integer(BootColumn::seen_through), ms(BootColumn::seen_ms)};
    if (!row.is_null(BootColumn::central_origin_ms)) {
        boot.central = ClockMeasurement{
            ms(BootColumn::central_origin_ms),
            ms(BootColumn::error_ms),
            ms(BootColumn::measured_ms)};
    }
    boot.disputed_through = row.integer(BootColumn::disputed_through);
    boot.disputed_ms = ms(BootColumn::disputed_ms);

    auto later = database.prepare(sql_latest_observation);
    if (later.bind(1, boot.boot_id).bind(2, boot.latest.seq).bind(3, next_boot_seq).step()) {
        boot.latest = {later.integer(0), bounded_ms(later.integer(1))};
    }
    // A salvage may have found an outdated list of steps.
    if (row.integer(BootColumn::step_count) > std::ssize(boot.steps) ||
        row.is_null(BootColumn::unseen)) {
        boot.mark_unseen({boot.first_seq, boot.latest.seq});
        return;
    }
    for (const auto& range :
         pairs_from_json<wire::SeqRange>(database, row.text(BootColumn::unseen))) {
        boot.mark_unseen(range);
    }
}

void write_boot_evidence(Statement& insert, const BootClock& boot) {
    const auto central = boot.central.value_or(ClockMeasurement{});
    insert.bind(1, boot.boot_id)
        .bind(2, static_cast<std::int64_t>(boot.steps.size()))
        .bind(3, boot.first_origin_ms)
        .bind(4, boot.started_mono_ms)
        .bind(5, boot.latest.seq)
        .bind(6, boot.latest.mono_ms)
        .bind(7, pairs_to_json(boot.unseen))
        .bind(8, boot.central ? Value(central.origin_ms) : Value())
        .bind(9, central.error_ms)
        .bind(10, central.mono_ms)
        .bind(11, boot.disputed_through)
        .bind(12, boot.disputed_ms)
        .run();
}

}  // namespace

std::vector<BootClock> read_boots(Database& database) {
    const auto snapshot = hold_snapshot(database);
    std::vector<BootClock> boots;
    auto row = database.prepare(sql_boots);
    while (row.step()) {
        BootClock& boot = boots.emplace_back();
        boot.boot_id = row.text(0);
        boot.first_seq = row.integer(1);
        boot.synchronized = row.integer(2) != 0;
        for (const auto& step : pairs_from_json<wire::ClockStep>(database, row.text(3))) {
            boot.steps.push_back({step.after_seq, bounded_ms(step.delta_ms)});
        }
    }
    if (has_evidence_tables(database)) {
        Seq next_boot_seq = std::numeric_limits<Seq>::max();
        for (auto boot = boots.rbegin(); boot != boots.rend(); ++boot) {
            read_boot_evidence(database, *boot, next_boot_seq);
            next_boot_seq = boot->first_seq;
        }
    }
    return boots;
}

void write_boots(Database& database, const std::vector<BootClock>& boots) {
    create_evidence_tables(database);
    database.exec("DELETE FROM tapline_clock; DELETE FROM _tapline_boot");
    auto insert = database.prepare(sql_add_boot);
    auto insert_evidence = database.prepare(sql_add_boot_evidence);
    for (const auto& boot : boots) {
        insert.bind(1, boot.boot_id)
            .bind(2, boot.first_seq)
            .bind(3, std::int64_t{boot.synchronized ? 1 : 0})
            .bind(4, pairs_to_json(boot.steps))
            .run();
        if (boot.observed) {
            write_boot_evidence(insert_evidence, boot);
        }
    }
}

void write_observation(Database& database, const BootClock& boot, Seq previous) {
    create_evidence_tables(database);
    database.cached(sql_delete_observation).bind(1, previous).run();
    database.cached(sql_clear_observation).bind(1, previous).run();
    database.cached(sql_add_observation)
        .bind(1, boot.latest.seq)
        .bind(2, boot.boot_id)
        .bind(3, boot.latest.mono_ms)
        .run();
}

std::vector<wire::Boot> boots_between(const std::vector<BootClock>& boots, Seq first, Seq last) {
    std::vector<wire::Boot> result;
    for (std::size_t i = 0; i < boots.size(); ++i) {
        // A boot ends where the next one begins; one without a pour says nothing.
        const bool over =
            i + 1 < boots.size() && boots[i + 1].first_seq <= std::max(first, boots[i].first_seq);
        if (!over && boots[i].first_seq <= last) {
            result.push_back(boots[i].to_wire(first));
        }
    }
    return result;
}

}  // namespace tapline::journal
