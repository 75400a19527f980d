#include "agent/journal/schema/source/source_preview.hpp"

#include <set>

#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/stable_copy.hpp"
#include "agent/journal/schema/schema.hpp"
#include "agent/journal/schema/source/source_ledger.hpp"
#include "agent/journal/schema/source/source_rebuild.hpp"
#include "agent/journal/schema/sql/fence.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/pour.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

/// If no pour is larger, the volumes are probably litres or ounces.
constexpr std::int64_t smallest_glass_ml = 40;

// {0} the complete rows, {1} the largest volume of a pour
constexpr std::string_view sql_sum_rows = R"sql(
SELECT count(*), CAST(round(total(ml)) AS INTEGER), min(nullif(time, '')), max(time), max(CAST(ml AS REAL)),
    sum(coalesce(CAST(ml AS REAL), 0) = 0),
    sum((CAST(ml AS REAL) BETWEEN 0 AND {1} AND ml NOT GLOB '*[^0-9.e+-]*' AND tap GLOB '[0-9]*') IS NOT 1),
    sum(time NOT GLOB '[0-9][0-9][0-9][0-9][0-9-]*'),
    sum(time GLOB '????-*' AND time NOT GLOB '??????????*[Z+-]*')
FROM {0})sql";
constexpr std::string_view sql_sample_rows = R"sql(
SELECT substr(key, 1, 40), time, substr(tap, 1, 20), CASE typeof(ml) WHEN 'real' THEN printf('%g', ml) ELSE substr(ml, 1, 20) END, card
FROM (SELECT * FROM (SELECT * FROM {0} ORDER BY key LIMIT 2) UNION SELECT * FROM (SELECT * FROM {0} ORDER BY key DESC LIMIT 3))
ORDER BY key)sql";

/// SQLite's arithmetic reads the text '1,5' as 1, and central can't tell that from a true volume.
std::vector<std::string> decimal_comma_warnings(Database& database, const Source& source) {
    const std::string table = quote_name(source.table);
    std::set<std::string> columns;
    bool is_converted = false;
    {
        const auto note = [&](const SqlAction& action) {
            if (action.code == SQLITE_READ && !action.second.empty()) {
                columns.insert(action.second);
            }
            is_converted |=
                action.code == SQLITE_FUNCTION && lower_case(action.second) == "replace";
            return true;
        };
        const Fence fence(database, note, 1);
        static_cast<void>(database.prepare(
            fmt::format("SELECT ({}) FROM {}", source.values.at("volume_ml"), table)
        ));
    }
    std::vector<std::string> warnings;
    for (const std::string& column : columns) {
        const std::string with_comma = fmt::format(
            "SELECT count(*) FROM {} WHERE {} GLOB '*[0-9],[0-9]*'", table, quote_name(column)
        );
        if (!is_converted && database.integer(with_comma) > 0) {
            warnings.push_back(fmt::format(
                "{0} has numbers with a decimal comma, which would lose their fraction. Give it as "
                "replace({0}, ',', '.').",
                column
            ));
        }
    }
    return warnings;
}

std::string not_resent_warning(const Source& source, const ConnectReport& report) {
    return fmt::format(
        "{} can't be resent ({} {}{}). Such a row was never sent, or tapline no longer knows the "
        "id that it was sent with. If one was sent and central lacks it, enter it as a new pour "
        "(docs/reference/own-table.md).",
        counted(report.not_resent, "row"),
        source.key,
        report.not_resent > std::ssize(report.not_resent_keys) ? "..., " : "",
        printable(joined(report.not_resent_keys))
    );
}

void sum_up_rows(Database& database, const Source& source, ConnectPreview& preview) {
    const SourceSql sql(source);
    auto sum = database.prepare(fmt::format(sql_sum_rows, sql.complete_rows(), max_volume_ml));
    sum.step();
    preview.rows = sum.integer(0);
    preview.volume_ml = sum.integer(1);
    preview.first_time = sum.text(2);
    preview.last_time = sum.text(3);
    const auto warn_of = [&](int column, std::string_view what) {
        if (const std::int64_t rows = sum.integer(column); rows > 0) {
            preview.warnings.push_back(
                fmt::format("{} {}", counted(rows, "row has", "rows have"), what)
            );
        }
    };
    preview.warnings = decimal_comma_warnings(database, source);
    if (preview.rows > sum.integer(5) && sum.integer(4) < smallest_glass_ml) {
        preview.warnings.push_back(fmt::format(
            "No pour has {} ml. Check the unit: litres need `* 1000`, and US ounces `* 29.5735`.",
            smallest_glass_ml
        ));
    }
    if (source.condition == Source().condition) {
        warn_of(5, "no volume. If the program completes its rows later, add --when.");
    }
    warn_of(6, "a tap or volume that central would hold in quarantine. Check the unit.");
    if (sql.has_time()) {
        warn_of(7, "no time that central can read.");
        warn_of(
            8,
            "a time without a zone. Give it as strftime('%s', COLUMN) if it is UTC, and as "
            "strftime('%s', COLUMN, 'utc') if it is local."
        );
    } else {
        preview.warnings.emplace_back(
            "No time is given, so a row that is saved again can't be told from a new pour, and "
            "needs a decision. Give start_ts or end_ts if the table has one."
        );
    }
    for (auto row = database.prepare(fmt::format(sql_sample_rows, sql.complete_rows()));
         row.step();) {
        preview.samples.push_back({row.text(0), row.text(1), row.text(2), row.text(3), row.text(4)}
        );
    }
}

}  // namespace

ConnectPreview preview_connection(
    const std::filesystem::path& real_journal, ConnectRequest request
) {
    const StableCopy copy(real_journal);
    SourceLedger(real_journal).copy_beside(copy.main());
    Database database(copy.main());
    rebuild_journal(database);
    // The file of an old tap release has a table pours already.
    upgrade(
        database,
        "head",
        {.deadline = std::nullopt, .writer_statements = {}, .progress = {}, .check = {}}
    );
    const Seq newest = database.integer("SELECT max(seq) FROM pours");
    // The file itself has a margin then, so that it isn't refused after its adoption.
    if (request.time_limit) {
        *request.time_limit = *request.time_limit * 3 / 4;
    }
    ConnectPreview preview;
    preview.report = connect_source(database, request);
    preview.copied_ml = first_integer(
        database
            .prepare("SELECT CAST(round(total(volume_ml)) AS INTEGER) FROM pours WHERE seq > ?1")
            .bind(1, newest)
    );
    sum_up_rows(database, request.source, preview);
    if (preview.report.not_resent > 0) {
        preview.warnings.push_back(not_resent_warning(request.source, preview.report));
    }
    return preview;
}

}  // namespace tapline::journal
