#include "central/ops/rebuild/report.hpp"

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "common/counted.hpp"
#include "common/strings.hpp"

namespace tapline::rebuild {

namespace {

constexpr std::size_t max_reported_devices = 50;

// A controller that was only invited isn't waited for. One with a backlog may send no hello.
constexpr std::string_view devices_sql = R"sql(
WITH pending AS (SELECT controller FROM tapline.certificate WHERE state = 'pending'),
settling AS (
    SELECT j.controller FROM tapline.journal j JOIN tapline.cursor k USING (journal_id)
    WHERE k.updated_at > $1::timestamptz)
SELECT name, name IN (TABLE pending), (last_seen > $1::timestamptz OR name IN (TABLE settling)) IS TRUE
FROM tapline.controller
WHERE status = 'enrolled' OR (status = 'pending' AND name IN (TABLE pending))
ORDER BY name
)sql";

constexpr std::string_view gap_sql = R"sql(
SELECT max(gap_id) FROM tapline.gap
WHERE CASE WHEN $1::boolean THEN seen_at IS NULL ELSE $2::timestamptz BETWEEN lost_from AND lost_until END
)sql";

std::string loss_text(const Report& report) {
    std::string text = fmt::format(
        "\nLost: what was written between {:.19}Z and {:.19}Z.\n"
        "Taps resend that period's pours. `tapline-central gap` says what you must enter again.\n",
        report.lost_from,
        report.lost_until
    );
    if (!report.gap) {
        return text;
    }
    return text + fmt::format(
                      "This is gap {}. So far, taps have resent {} and announced {} more.\n",
                      *report.gap,
                      counted(report.resent_pours, "pour"),
                      report.outstanding_pours
                  );
}

}  // namespace

Report read_report(pg::Session& session, const Progress& progress) {
    Report report;
    const pg::Result devices = session.query(devices_sql, progress.restored_at);
    for (const pg::Row row : devices) {
        auto& admitted = row.boolean(2) ? report.returned : report.absent;
        (row.boolean(1) ? report.pending : admitted).emplace_back(row.text(0));
    }
    if (!progress.kept_database) {
        report.lost_from = progress.taken_at;
        report.lost_until = progress.restored_at;
    }
    // A kept database isn't raised, and waits for `deploy`.
    if (access::is_behind_head(session)) {
        return report;
    }
    // A database that was recovered from a continuous copy has brought its gap along.
    report.gap =
        session.query(gap_sql, progress.kept_database, progress.taken_at)[0].optional_integer(0);
    for (const settle::Gap& gap : settle::list_gaps(session, settle::GapFilter::all)) {
        if (gap.id == report.gap) {
            report.resent_pours = gap.missing_rows - gap.outstanding_rows;
            report.outstanding_pours = gap.outstanding_rows;
            // An earlier loss that nobody has filled yet belongs to the same gap.
            report.lost_from = gap.lost_from;
            report.lost_until = gap.lost_until;
        }
    }
    return report;
}

std::string report_text(const Report& report, const Progress& progress) {
    std::string text = report.lost_from.empty() ? "" : loss_text(report);
    text += fmt::format(
        "\nDevices back: {} of {}.\n",
        report.returned.size(),
        report.returned.size() + report.absent.size() + report.pending.size()
    );
    if (!report.absent.empty()) {
        text += fmt::format(
            "Not back yet: {}. `tapline-central devices` shows when they are.\n",
            first_few(report.absent, max_reported_devices)
        );
    }
    if (!report.pending.empty()) {
        text += fmt::format(
            "Waiting for approval: {}.\n", first_few(report.pending, max_reported_devices)
        );
    }
    if (!progress.kept_database) {
        text +=
            "A device that enrolled after the backup keeps its pours until you run "
            "`tapline-central devices approve NAME`.\n";
    }
    return text;
}

}  // namespace tapline::rebuild
