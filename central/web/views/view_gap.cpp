#include "central/web/views/charge_views.hpp"

namespace tapline::page {

Page gap_page(const View& view, const settle::Gap& gap) {
    const auto& translate = view.translate;
    const Html period = translate(
        "need.gap", {time_of(when_of(gap.lost_from)), time_of(next_minute(when_of(gap.lost_until)))}
    );
    const Html resent = translate(
        "gap.resent", {translate.number(gap.missing_rows), translate.number(gap.outstanding_rows)}
    );
    Html text = html("<p><b>{}</b></p>", {period}) +
                paragraph(translate(view.charges() ? "help.gap" : "help.gap_recording")) +
                paragraph(resent);
    if (gap.seen_at) {
        text += note(translate(
            "seen.by", {person_name(gap.seen_by.value_or("")), time_of(when_of(*gap.seen_at))}
        ));
    } else {
        text += html("<p><code>{}</code></p>", {Html("tapline-central gap close")});
    }
    return {translate("part.gaps"), html("<section>{}</section>", {text})};
}

}  // namespace tapline::page
