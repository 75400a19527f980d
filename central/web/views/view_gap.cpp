#include "central/web/views/charge_views.hpp"

namespace tapline::page {

namespace {

Html gap_pours_table(const View& view, const settle::GapPours& affected, const Labels& labels) {
    const auto& translate = view.translate;
    const Slice slice = slice_of(view, affected.first.size());
    Table table(view, {"column.pour", "column.guest", "#gap.amount", "column.remark"});
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const settle::GapPour& pour = affected.first[i];
        const pours::ReceiptId receipt{pour.journal_id, pour.epoch, pour.seq};
        table.add(
            {link_to(charge_address(pours::to_string(receipt)), abbreviated_key(pour.pour_id)),
             guest_link(view, pour.guest_id, name_of(labels.guests, pour.guest_id)),
             view.money(pour.amount_cents),
             pour.resent ? translate("flag.resent") : Html()}
        );
    }
    Html list = table.whole("list.none") + slice.links;
    if (const std::int64_t more = affected.total - std::ssize(affected.first); more > 0) {
        const Html text = translate("needs.more", {translate.number(more)});
        list += paragraph(link_to("/pours?flag=history_lost", text));
    }
    return list;
}

}  // namespace

Page gap_page(
    const View& view, const settle::Gap& gap, const settle::GapPours& affected, const Labels& labels
) {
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
    } else if (view.may(Role::settle)) {
        text += paragraph(translate("gap.about_seen")) +
                form(view, "/gap/seen", hidden("id", gap.id), translate("seen.mark"));
    } else {
        text += needs_role(view, Role::settle);
    }
    return {
        translate("part.gaps"),
        html("<section>{}</section>", {text}) +
            section(view, "gap_pours", gap_pours_table(view, affected, labels))};
}

}  // namespace tapline::page
