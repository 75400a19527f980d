#include <algorithm>

#include "central/ingest/settle/decide.hpp"
#include "central/web/views.hpp"

namespace tapline::page {

namespace {

Html pour_link(std::int64_t id) {
    return link_to("/pour?id=" + std::to_string(id), "№\u00A0" + std::to_string(id));
}

Html why_it_waits(const View& view, const std::string& code) {
    return html("{} <code>{}</code>", {code_text(view, "why", code), code});
}

/// which: the hidden fields that name the pours. Each command has a form of its own, so that Enter
/// in a field can't trigger another one.
Html decision_forms(
    const View& view,
    const Html& which,
    const std::string& code,
    std::int64_t pours,
    bool production
) {
    const auto& translate = view.translate;
    if (!view.may(Role::settle)) {
        return section(view, "decide", needs_role(view, Role::settle));
    }
    Html instead = input(translate("decide.card"), "card", "autocomplete='off'") +
                   input(translate("decide.tap"), "tap", "inputmode='numeric'") +
                   input(translate("decide.keg"), "keg", "autocomplete='off'") +
                   input(translate("decide.volume"), "volume", "inputmode='numeric'");
    if (code == settle::booking_ambiguous_code || code == settle::booking_volume_differs_code) {
        instead += input(translate("decide.separate"), "separate", "type='checkbox'");
    }
    const Html reason = input(translate("column.reason"), "reason", "required maxlength='300'");
    Html forms;
    for (const std::string verb : {"retry", "resolve", "dismiss"}) {
        if (verb != "dismiss" || !production) {
            const Html fields = which + (verb == "resolve" ? instead : Html()) + reason;
            const Html title = pours == 1
                                   ? translate("decide." + verb)
                                   : translate("decide_all." + verb, {translate.number(pours)});
            const Html button = verb == "resolve" ? translate("preview.show")
                                : pours <= max_decided_at_once
                                    ? title
                                    : translate("decide." + verb) + " " +
                                          translate("decide.count", {max_decided_at_once});
            forms += html(
                "<details id='{}'><summary>{}</summary>{}{}</details>",
                {verb,
                 title,
                 paragraph(translate("about." + verb)),
                 form(view, "/quarantine/" + verb, fields, button)}
            );
        }
    }
    return section(view, "decide", forms);
}

Html waiting_table(const View& view, const std::vector<PourLine>& pours) {
    Table table(
        view,
        {"column.pour",
         "column.poured_at",
         "column.device",
         "column.tap",
         "column.card",
         "#column.ml",
         "column.why"}
    );
    for (const PourLine& pour : std::span(pours).first(std::min(pours.size(), rows_per_page))) {
        table.add(
            {pour_link(pour.id),
             time_of(pour.poured),
             device_link(pour.device),
             pour.tap,
             pour.card,
             pour.volume_ml,
             code_text(view, "why", pour.code)}
        );
    }
    Html list = table.whole("quarantine.none");
    if (pours.size() > rows_per_page) {
        list += paragraph(link_to(
            view.here_with("after", std::to_string(pours[rows_per_page - 1].id)),
            view.translate("list.next")
        ));
    }
    return section(view, "waiting", list);
}

}  // namespace

Page quarantine_page(
    const View& view,
    const std::vector<QuarantineKind>& kinds,
    const std::vector<PourLine>& pours,
    bool production
) {
    const auto& translate = view.translate;
    const std::string code = view.query.text("code");
    Table table(view, {"column.why", "#column.pours", "column.since", "column.fix"});
    Html forms;
    for (const QuarantineKind& kind : kinds) {
        if (code.empty() || kind.code == code) {
            const Html why = link_to(
                "/quarantine?code=" + url_encoded(kind.code), code_text(view, "why", kind.code)
            );
            table.add(
                {html("{} <code>{}</code>", {why, kind.code}),
                 translate.number(kind.pours),
                 time_ago(view, kind.since),
                 code_text(view, "fix", kind.code)}
            );
        }
        if (kind.code == code) {
            // What arrives after the person has looked isn't part of the decision.
            forms = decision_forms(
                view,
                hidden("code", code) + hidden("through", kind.newest_id),
                code,
                kind.pours,
                production
            );
        }
    }
    const Html body = section(
        view, "causes", note(translate("quarantine.about")) + table.whole("quarantine.none")
    );
    return {
        translate("part.quarantine"),
        body + forms + (pours.empty() ? Html() : waiting_table(view, pours)),
        code.empty()};
}

Page pour_page(const View& view, const PourStory& story, bool production) {
    const auto& [item, line, decisions, charges] = story;
    const auto& translate = view.translate;
    const bool waits = item.state == "waiting";
    Html facts = fact(translate("column.state"), translate.term("outcome.", item.state));
    for (const auto& [id, charge] : charges) {
        facts += fact(translate("charged.guest"), charge.guest) +
                 fact(translate("charged.ml"), translate.number(charge.volume_ml)) +
                 fact(translate("charged.money"), translate.number(charge.cents, 2));
    }
    facts += fact(
        translate(waits ? "column.why" : "column.had_waited"),
        why_it_waits(view, item.code) + verbatim(item.detail)
    );
    if (waits) {
        facts += fact(translate("column.fix"), code_text(view, "fix", item.code));
        facts += fact(translate("column.poured_at"), time_of(line.poured));
        facts += fact(translate("column.since"), time_ago(view, line.arrived));
    }
    facts += fact(translate("column.device"), device_link(item.controller));
    const bool by_word =
        item.state == "settled" && !decisions.empty() && decisions.back().action == "resolve";
    const auto written = [&translate, by_word](std::string_view key, const std::string& value) {
        return fact(
            by_word ? translate("quarantine.written", {translate(key)}) : translate(key), value
        );
    };
    facts += written("column.tap", line.tap) + written("column.card", line.card) +
             written("column.ml", line.volume_ml);
    Html body = html(
        "<section>{}<dl>{}</dl><details><summary>{}</summary>{}</details></section>",
        {by_word && charges.empty() ? paragraph(warning(translate("quarantine.replaced"))) : Html(),
         facts,
         translate("quarantine.raw"),
         verbatim(item.raw)}
    );
    if (waits) {
        body += decision_forms(view, hidden("id", item.id), item.code, 1, production);
    }
    Table table(
        view, {"column.time", "column.who", "column.action", "column.reason", "column.outcome"}
    );
    for (const settle::PastDecision& past : decisions) {
        table.add(
            {time_of(when_of(past.decided_at)),
             past.who,
             translate.term("decide.", past.action),
             past.reason,
             translate.term("outcome.", past.outcome)}
        );
    }
    return {
        translate("column.pour") + " № " + item.id,
        body + section(view, "history", table.whole("list.none"))};
}

Page preview_page(
    const View& view, const std::vector<settle::Preview>& previews, const Html& next
) {
    const auto& translate = view.translate;
    Table table(
        view,
        {"column.pour",
         "column.card",
         "preview.guest",
         "#column.ml",
         "#preview.amount",
         "column.remark"}
    );
    std::int64_t charged = 0;
    std::int64_t cents = 0;
    for (const settle::Preview& one : previews) {
        const settle::MoveResult& result = one.result;
        const Html link = pour_link(result.id);
        if (result.outcome == "settled") {
            ++charged;
            cents += one.amount_cents;
            const Html amount = translate.number(one.amount_cents, 2);
            table.add(
                {link, one.card_uid, one.guest_id, translate.number(one.volume_ml), amount, ""}
            );
        } else {
            // The detail names the card or tap that was typed.
            const Html why = result.code.empty()
                                 ? Html()
                                 : why_it_waits(view, result.code) + verbatim(result.detail);
            table.add(
                {link, "", "", "", "", warning(translate("preview." + result.outcome)) + " " + why}
            );
        }
    }
    const Html sum =
        charged == 0
            ? warning(translate("preview.none"))
            : translate("preview.sum", {translate.number(charged), translate.number(cents, 2)});
    return {
        translate("preview.title"),
        html(
            "<section><p><b>{}</b></p>{}{}{}{}</section>",
            {translate("preview.not_yet"),
             paragraph(sum) + (charged == 0 ? Html() : note(translate("preview.names"))),
             table.whole("quarantine.none"),
             next,
             paragraph(link_to("/quarantine", translate("quarantine.back")))}
        )};
}

Page decided_page(
    const View& view,
    const std::vector<settle::MoveResult>& results,
    const Charges& charges,
    const Html& more
) {
    const auto& translate = view.translate;
    std::map<std::string, std::int64_t> counts;
    Table table(view, {"column.pour", "column.outcome", "column.remark"});
    for (const settle::MoveResult& result : results) {
        ++counts[result.outcome];
        Html remark = result.code.empty() ? Html() : why_it_waits(view, result.code);
        if (const auto found = charges.find(result.id); found != charges.end()) {
            const Charge& charge = found->second;
            remark = translate(
                "charged.line",
                {charge.card, translate.number(charge.volume_ml), translate.number(charge.cents, 2)}
            );
        }
        table.add({pour_link(result.id), translate.term("outcome.", result.outcome), remark});
    }
    Html sums;
    for (const auto& [outcome, count] : counts) {
        const Html sum =
            translate.term("outcome.", outcome) + " " + translate("decide.count", {count});
        sums += paragraph(outcome == "waiting" ? warning(sum) : html("<b>{}</b>", {sum}));
    }
    return {
        translate("column.outcome"),
        html(
            "<section>{}{}{}{}</section>",
            {sums,
             more,
             paragraph(link_to("/quarantine", translate("quarantine.back"))),
             table.whole("quarantine.none")}
        )};
}

}  // namespace tapline::page
