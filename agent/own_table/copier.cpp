#include "agent/own_table/copier.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <random>

#include <fmt/format.h>

#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/revisions/sandbox.hpp"
#include "agent/journal/schema/sql/fence.hpp"
#include "common/net/url.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/time_value.hpp"

namespace tapline::own_table {

namespace {

constexpr std::size_t key_chars_in_id = 40;
constexpr double most_litres = 5;

/// `connect` can't check the unit of an empty table or a later migration, so until a glass has been
/// poured, what looks like litres or ounces waits.
void check_unit(Value& volume, Source& source) {
    const double volume_ml = read_number(volume).value_or(0);
    source.has_glass |= volume_ml >= smallest_glass_ml;
    const bool is_odd = volume_ml != std::round(volume_ml) || volume_ml < most_litres;
    if (!source.has_glass && std::holds_alternative<double>(volume) && volume_ml > 0 && is_odd) {
        volume = Text{text_of(volume) + ", which may not be in millilitres"};
    }
}

bool is_present(TableQuery& query, const Record& record) {
    auto row = query.row_with_key(record.key);
    if (row && row->print.stored != record.print.stored) {
        query.evaluate(*row);
    }
    return row && is_same_pour(row->print, record.print);
}

}  // namespace

bool looks_rewritten(journal::Database& journal, TableQuery& query) {
    Records records(journal);
    const auto is_unknown = [&](std::int64_t offset) {
        const auto row = query.row_from_end(offset);
        return row && row->key && !records.with_stored(*row->key, row->print.stored);
    };
    const auto newest = is_unknown(1) ? records.newest() : std::nullopt;
    return newest && !is_present(query, *newest);
}

Copier::Copier(journal::Database& journal, Source& source, TableQuery& query, Sighting sighting)
    : journal_(journal), source_(source), query_(query), sighting_(sighting), records_(journal) {}

std::optional<Verdict> Copier::examine(Row& row, bool is_restless) {
    if (!row.is_complete || !row.key) {
        return std::nullopt;
    }
    auto match = records_.with_stored(*row.key, row.print.stored);
    if (match && !match->is_gone && match->delivery != Delivery::due) {
        return std::nullopt;
    }
    query_.evaluate(row);
    RowFacts facts{
        .print = row.print,
        .latest = records_.latest(*row.key),
        .match = std::move(match),
        .newest_us = source_.newest_us,
        .oldest_us = parse_integer(*row.key) > source_.first_top_key ? 0 : source_.oldest_us,
        .is_restless = is_restless,
        .is_rewritten = sighting_.is_rewritten,
        .came_with_others = sighting_.came_with_others};
    if (facts.latest && !facts.match && row.print.has_time()) {
        facts.match = records_.with_time(*row.key, row.print);
    }
    if (row.print.has_time() || sighting_.is_rewritten) {
        find_twin(row, facts);
    }
    return decide(facts);
}

void Copier::find_twin(const Row& row, RowFacts& facts) {
    for (const Record& record : records_.twins(*row.key, row.print)) {
        const bool is_equal = record.print.stored == row.print.stored;
        if (!is_equal && !is_same_moment(record.print.time_us, row.print.time_us)) {
            continue;
        }
        if (!is_present(query_, record)) {
            facts.twin = record;
            facts.is_twin_present = false;
            return;
        }
        if (is_equal && row.print.has_time()) {
            facts.twin = record;
            facts.is_twin_present = true;
        }
    }
}

// A row gets the same id however often it is copied, so central counts it once. But after an SD
// card is restored, SQLite gives keys again whose pours central has. Without a time, only having
// seen the row appear tells that it is none of those.
std::string Copier::new_pour_id(const Row& row, const Verdict& verdict) const {
    auto suffix = static_cast<std::uint64_t>(row.print.stored);
    if (!row.print.has_time()) {
        suffix += static_cast<std::uint64_t>(verdict.record ? verdict.record->id : 0);
        suffix += sighting_.is_prompt ? std::random_device()() : 0;
    }
    const std::string key = percent_encoded(*row.key, "-._,:");
    const std::size_t cut = key.size() - std::min(key.size(), key_chars_in_id);
    return fmt::format("{}-{}-{:016x}", source_.id, key.substr(cut), suffix);
}

void Copier::apply(const Row& row, const Verdict& verdict) {
    Record record{.key = *row.key, .print = row.print, .pour_id = new_pour_id(row, verdict)};
    if (verdict.fate == Fate::known) {
        record.id = verdict.record->id;
        record.pour_id = verdict.record->pour_id;
        record.delivery = verdict.record->delivery;
        if (record.delivery == Delivery::due) {
            record.delivery = Delivery::sent;
            resend(row, record);
        }
    } else if (verdict.fate == Fate::fresh) {
        insert(row, record.pour_id, sighting_.is_prompt ? std::nullopt : std::optional("new"));
    } else {
        record.delivery = Delivery::doubted;
        const auto doubt = verdict.fate == Fate::changed ? changed_row_status : repeated_row_status;
        insert(row, record.pour_id, fmt::format("{}{}", doubt, verdict.record->pour_id));
    }
    records_.save(record);
    const std::chrono::microseconds tomorrow =
        system_clock().now_utc().time_since_epoch() + std::chrono::days(1);
    if (row.print.time_us < tomorrow.count()) {
        source_.newest_us = std::max(source_.newest_us, row.print.time_us);
    }
}

void Copier::skip(const Row& row) {
    Record record{
        .key = *row.key, .print = row.print, .pour_id = {}, .delivery = Delivery::skipped};
    apply(row, {Fate::known, std::move(record)});
}

bool Copier::resend(const Row& row, const Record& record) {
    return insert(row, record.pour_id, "new");
}

bool Copier::insert(
    const Row& row, const std::string& id, const std::optional<std::string>& status
) {
    if (journal_.cached("SELECT 1 FROM pours WHERE client_tx_id = ?1").bind(1, id).step()) {
        return false;
    }
    if (pours_columns_.empty()) {
        pours_columns_ = journal::column_names(journal_, "pours");
        std::ranges::transform(pours_columns_, pours_columns_.begin(), lower_case);
    }
    PourValues values = row.values;
    // A revision has dropped it since, which source_problem() reports.
    std::erase_if(values, [this](const auto& value) {
        return !std::ranges::contains(pours_columns_, value.first);
    });
    check_unit(values["volume_ml"], source_);
    values["client_tx_id"] = Text{id};
    if (status) {
        values["recorded_at"] = Value();
        values["legacy_status"] = Text{*status};
        // Central takes the time of a late copy as its earliest, and its arrival as its latest.
        if (row.print.time_us == 0 && source_.read_ms != 0) {
            const UtcTime read_at{std::chrono::milliseconds(source_.read_ms)};
            values["end_ts"] = Text{format_utc(read_at)};
        }
    }
    try {
        run_insert(values);
    } catch (const Error& error) {
        if (error.code() != "constraint") {
            throw;
        }
        std::erase_if(values, [](const auto& value) {
            return !journal::is_builtin_column(value.first);
        });
        values["legacy_status"] =
            Text{fmt::format("{}{}", refused_row_status, journal::reason_of(journal_, error))};
        run_insert(values);
    }
    return true;
}

void Copier::run_insert(const PourValues& values) {
    std::vector<std::string> columns;
    for (const auto& [column, value] : values) {
        columns.push_back(journal::quote_name(column));
    }
    auto statement = journal_.cached(fmt::format(
        "INSERT OR ABORT INTO pours ({}) VALUES ({})",
        joined(columns),
        joined(std::vector<std::string>(columns.size(), "?"))
    ));
    for (int place = 0; const auto& [column, value] : values) {
        statement.bind(++place, value);
    }
    statement.run();
}

}  // namespace tapline::own_table
