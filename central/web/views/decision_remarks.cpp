#include "central/web/views/decision_remarks.hpp"

namespace tapline::page {

std::vector<Html> decision_remarks(
    const View& view, const settle::MoveResult& result, bool is_preview
) {
    const auto& translate = view.translate;
    const auto& booking = result.booking;
    std::vector<Html> remarks;
    if (is_preview && result.is_interrupted && result.outcome != "duplicate") {
        remarks.push_back(translate("remark.lower_bound"));
    }
    if (result.device_may_hold_it && (booking || result.outcome != "duplicate")) {
        remarks.push_back(translate("remark.may_hold"));
    }
    if (result.decided_ml > 0) {
        remarks.push_back(translate("remark.rest", {translate.serving(result.decided_ml)}));
    }
    if (booking) {
        remarks.push_back(translate(
            "remark.booking",
            {translate.serving(booking->volume_ml), view.money(booking->amount_cents)}
        ));
    }
    if (booking && booking->is_replaced) {
        const std::int64_t change = result.balance_change_cents();
        const Html signed_change = Html(change > 0 ? "+" : "") + view.money(change);
        remarks.push_back(translate("remark.replaces", {signed_change}));
        if (is_preview && result.is_interrupted) {
            remarks.push_back(translate("remark.keep_booking"));
        }
    }
    if (result.amount_cents > 0 && result.balance_cents < 0) {
        remarks.push_back(translate("remark.overdraft", {view.money(result.balance_cents)}));
    }
    return remarks;
}

}  // namespace tapline::page
