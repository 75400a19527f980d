#include "central/ingest/settle/times/unrecorded.hpp"

#include <fmt/format.h>

#include "central/ingest/settle/core/tap_session.hpp"
#include "common/strings.hpp"

namespace tapline::settle {

bool is_late(const SettleRow& row, std::int64_t from_us, std::int64_t now_us) {
    return from_us < now_us - clocks_differ_us - stamp_of(row.pour->value()).length_us;
}

std::optional<Rejection> doubt_from_lapses(
    const std::vector<bar::HistoryLapse>& lapses,
    const SettleRow& row,
    std::int64_t from_us,
    const DecideOptions& options
) {
    const auto& pour = row.pour->value();
    const Assignment& given = row.given;
    const bool has_price = given.price_cents_per_liter || given.amount_cents ||
                           (options.price_from_journal && pour.price_cents);
    std::vector<std::string> subjects;
    for (const bar::HistoryLapse& lapse : lapses) {
        const bool is_given = lapse.subject == "cards"  ? !given.guest_id.empty()
                              : lapse.subject == "kegs" ? !given.keg_id.empty()
                                                        : has_price;
        if (!is_given && from_us < lapse.until_us.value_or(INT64_MAX)) {
            subjects.push_back(lapse.subject);
        }
    }
    // An empty session costs nobody anything.
    if (subjects.empty() || pour.volume_ml == 0) {
        return std::nullopt;
    }
    return Rejection{
        std::string(assignment_uncertain_code),
        fmt::format(
            "changes of {} weren't recorded for a time after this pour, so its candidates may be "
            "wrong; `resolve` also takes --guest, --keg and --price",
            joined(subjects, " and ")
        )};
}

}  // namespace tapline::settle
