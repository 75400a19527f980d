#include "central/ingest/settle/outage.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "central/ingest/settle/core/journal_shapes.hpp"
#include "central/ingest/settle/core/ladder.hpp"
#include "central/ingest/settle/rows.hpp"
#include "common/one_line.hpp"
#include "common/system/clock.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

constexpr std::string_view recent_pours_sql =
    "SELECT revision, raw FROM tapline.sample ORDER BY taken_at DESC LIMIT 200";

constexpr std::size_t max_probe_pours = 8;

/// Returns recent pours of other cards, those at other taps first.
std::vector<RawPour> read_other_pours(pg::Session& session, const CleanPour& refused) {
    std::vector<RawPour> pours;
    std::set<std::string> cards{refused.card_uid};
    std::set<std::int64_t> taps{refused.tap_id};
    for (const pg::Row row : session.run(recent_pours_sql)) {
        RawPour scratch;
        const RawPour raw = wire::decode_row(row.bytes(1));
        const auto pour = check_pour(translated(std::string(row.text(0)), raw, scratch));
        if (!pour || (!cards.insert(pour->card_uid).second && !pour->card_uid.empty())) {
            continue;
        }
        RawPour probe{raw.seq, {}};
        probe.columns = {
            {"card_uid", Text{pour->card_uid}},
            {"client_tx_id", Text{"tapline-outage-probe"}},
            {"tap_id", pour->tap_id},
            {"volume_ml", pour->volume_ml}};
        probe.more = raw.more;
        pours.insert(taps.insert(pour->tap_id).second ? pours.begin() : pours.end(), probe);
    }
    pours.resize(std::min(pours.size(), max_probe_pours));
    return pours;
}

}  // namespace

void refuse_outage(pg::Session& session, const SettleRow& row, const Error& error) {
    if (row.clean_pour() == nullptr || error.sqlstate().empty()) {
        return;
    }
    const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
    const PourTime time{now.count(), now.count(), TimeQuality::exact, now.count()};
    int failures = 0;
    for (RawPour& raw : read_other_pours(session, *row.clean_pour())) {
        raw.seq = row.raw->seq;
        const CheckedPour pour = check_pour(raw);
        std::vector<SettleRow> rows{
            {row.journal_id, row.epoch, row.revision, &raw, row.hash, &pour, &time}};
        try {
            const pg::Savepoint rolled_back(session);
            settle_rows(session, rows, {.operator_decided = true, .guess_uncertain = true});
        } catch (const Error& other) {
            if (classify(other) != Fault::row) {
                throw;
            }
            failures += other.sqlstate() == error.sqlstate() ? 1 : 0;
            continue;
        }
        if (std::holds_alternative<Charge>(rows[0].outcome.decision)) {
            return;
        }
    }
    if (failures >= 2) {
        throw Error(
            ErrorKind::refused,
            "every_pour_fails",
            "the bar's tables refuse every pour: " + one_line(error.what()),
            "mend the trigger, constraint or settling rules; the Pis keep their pours until then"
        );
    }
}

}  // namespace tapline::settle
