#include "agent/own_table/old_records.hpp"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "common/net/url.hpp"
#include "common/strings.hpp"

namespace tapline::own_table {

namespace {

constexpr std::string_view sql_has_journal = R"sql(
SELECT count(*) = 5 FROM sqlite_schema WHERE type = 'table'
    AND name IN ('pours', 'tapline_journal', 'tapline_hash', 'tapline_clock', 'tapline_revision'))sql";
constexpr std::string_view sql_version =
    "SELECT value FROM _tapline_source WHERE name = 'catch_ups'";
constexpr std::size_t time_chars_in_id = 32;

/// A row's values were these columns, as far as they were connected, with '|' between them.
std::vector<std::string> listed_columns(const Source& source) {
    std::vector<std::string> columns{"card_uid", "end_ts", "start_ts", "tap_id", "volume_ml"};
    std::erase_if(columns, [&](const std::string& name) { return !source.values.contains(name); });
    return columns;
}

}  // namespace

OldRecords::OldRecords(journal::Database& file)
    : file_(file), source_(read_source(file)), has_journal_(file.integer(sql_has_journal) != 0) {
    const std::int64_t version = source_ ? file.integer(sql_version) : -1;
    has_list_ = source_ && has_journal_ && journal::has_table(file, "_tapline_source_row");
    try {
        if (const auto path = journal::JournalPaths(file.file()).ledger();
            journal::file_exists(path)) {
            ledger_.emplace(path);
            static_cast<void>(ledger_->integer("SELECT max(is_acked) FROM pour"));
            if (ledger_->integer(sql_version) > version) {
                source_ = read_source(*ledger_);
                has_list_ = false;
            }
        }
    } catch (const Error&) {
        ledger_.reset();
    }
}

// An id was SOURCE-KEY-END, where END is the row's time, a random number or nothing.
Record OldRecords::record_of(const std::string& pour_id, const std::string& values) const {
    PourValues pour;
    const auto columns = listed_columns(*source_);
    std::string rest = values;
    for (std::size_t i = columns.size(); i-- > 0;) {
        const std::size_t bar = i == 0 ? std::string::npos : rest.rfind('|');
        pour[columns[i]] = Text{rest.substr(bar + 1)};
        rest.resize(bar == std::string::npos ? 0 : bar);
    }
    Record record;
    add_evaluated(record.print, pour);
    record.print.rest = 0;
    std::string time = text_of(pour[pour.contains("start_ts") ? "start_ts" : "end_ts"]);
    time = "-" + time.substr(0, time_chars_in_id);
    std::ranges::replace(time, ' ', 'T');
    std::string_view key = pour_id;
    take_prefix(key, source_->id + "-");
    key = key.substr(0, key.ends_with(time) ? key.size() - time.size() : key.rfind('-'));
    record.key = percent_escaped(key, ",");
    record.pour_id = pour_id.ends_with('-') ? "" : pour_id;
    return record;
}

journal::Statement OldRecords::select_pours(journal::Database& from, const char* rest) const {
    auto statement = from.prepare(fmt::format(
        "SELECT client_tx_id, coalesce({}, '') FROM pours WHERE instr(client_tx_id, ?1) = 1 {}",
        joined(listed_columns(*source_), ", '') || '|' || coalesce("),
        rest
    ));
    statement.bind(1, source_->id + "-");
    return statement;
}

std::vector<Record> OldRecords::newest_pours(std::int64_t count) {
    std::vector<Record> records;
    if (source_ && has_journal_) {
        auto row = select_pours(file_, "ORDER BY seq DESC LIMIT ?2");
        for (row.bind(2, count); row.step();) {
            records.push_back(record_of(row.text(0), row.text(1)));
        }
    }
    return records;
}

// Oldest first, so that a key's latest record is that of its present row.
bool OldRecords::copy_to(journal::Database& journal) {
    Records records(journal);
    if (ledger_) {
        for (auto row = ledger_->prepare("SELECT id, vals, is_acked FROM pour"); row.step();) {
            const std::string id = row.text(0);
            Record record = record_of(id, row.text(1));
            record.delivery = row.integer(2) != 0 ? Delivery::sent : Delivery::due;
            if (id.starts_with(source_->id) &&
                !journal.cached("SELECT 1 FROM pours WHERE client_tx_id = ?1").bind(1, id).step()) {
                records.save(record);
            }
        }
    }
    for (auto row = select_pours(journal, "ORDER BY seq"); row.step();) {
        records.save(record_of(row.text(0), row.text(1)));
    }
    if (!has_list_) {
        return ledger_ &&
               ledger_->integer("SELECT listed FROM progress") >= ledger_->integer(sql_version);
    }
    auto row = file_.prepare("SELECT _tapline_key, _tapline_values FROM _tapline_source_row");
    while (row.step()) {
        // A row without values awaited a decision. It now counts as changed, and waits at central.
        Record record = record_of(row.text(0) + "-", row.text(1));
        const auto latest = records.latest(record.key);
        if (!latest || !is_same_pour(record.print, latest->print)) {
            records.save(record);
        }
    }
    return true;
}

}  // namespace tapline::own_table
