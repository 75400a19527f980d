#include "agent/journal/revisions/probe_input.hpp"

#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/revisions/column_values.hpp"
#include "agent/journal/revisions/sandbox.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/strings.hpp"
#include "common/test_pour.hpp"

namespace tapline::journal {

namespace {

constexpr int sampled_pours = 3;

constexpr std::string_view sql_written_columns =
    "SELECT lower(name) FROM pragma_table_info('pours') WHERE lower(name) NOT IN "
    "('seq', 'status', 'attempts', 'recorded_at', 'legacy_status')";
constexpr std::string_view sql_newest_pours =
    "SELECT {} FROM pours WHERE card_uid IS NOT ?1 ORDER BY seq DESC LIMIT {}";

std::vector<PourValues> read_samples(Database& database) {
    const auto used = columns_in_use(database);
    std::vector<std::string> columns;
    std::vector<std::string> quoted;
    for (const auto& column : all_texts(database.prepare(sql_written_columns))) {
        if (is_builtin_column(column) || used.contains(column)) {
            columns.push_back(column);
            quoted.push_back(quote_name(column));
        }
    }
    auto row = database.prepare(fmt::format(sql_newest_pours, joined(quoted), sampled_pours));
    row.bind(1, test_card_uid);
    std::vector<PourValues> samples;
    while (row.step()) {
        auto& sample = samples.emplace_back();
        sample["status"] = Text{"new"};
        for (std::size_t i = 0; i < columns.size(); ++i) {
            if (!row.is_null(static_cast<int>(i))) {
                sample[columns[i]] = row.value(static_cast<int>(i));
            }
        }
    }
    return samples;
}

}  // namespace

ProbeInput sampled_input(Database& database, std::vector<WriterStatement> registered) {
    ProbeInput input = invented_input(database, std::move(registered));
    if (auto samples = read_samples(database); !samples.empty()) {
        input.samples = std::move(samples);
    }
    for (const auto& column : user_columns(database)) {
        auto row = database.prepare("SELECT " + default_of(database, column));
        input.bound[column] = row.step() ? row.value(0) : Value{};
    }
    const PourValues newest = input.samples.front();
    for (const auto& [column, value] : newest) {
        input.bound[column] = value;
    }
    // The newest goes in twice, so that even an empty journal shows a conflict between two pours.
    input.samples.insert(input.samples.begin(), newest);
    return input;
}

void save_probes(Database& database, const ProbeNames& names) {
    database.exec("CREATE TABLE IF NOT EXISTS _tapline_user_probe (name TEXT NOT NULL)");
    database.exec("DELETE FROM _tapline_user_probe");
    auto insert = database.prepare("INSERT INTO _tapline_user_probe (name) VALUES (?1)");
    for (const auto& name : names) {
        insert.bind(1, name).run();
    }
}

ProbeNames saved_probes(Database& database) {
    if (!has_table(database, "_tapline_user_probe")) {
        return {};
    }
    const auto names = all_texts(database.prepare("SELECT name FROM _tapline_user_probe"));
    return {names.begin(), names.end()};
}

}  // namespace tapline::journal
