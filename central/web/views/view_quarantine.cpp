#include <algorithm>

#include "central/ingest/actions/quarantine_actions.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/web/views/decision_remarks.hpp"
#include "central/web/views/view_lost.hpp"
#include "central/web/views/views.hpp"
#include "common/one_line.hpp"

namespace tapline::page {

namespace {

Html pour_link(std::int64_t id) {
    return link_to("/pour?id=" + std::to_string(id), "№\u00A0" + std::to_string(id));
}

Html why_it_waits(const View& view, const std::string& code) {
    return html("{} <code>{}</code>", {code_text(view, "why", code), code});
}

Html remarks_on(const View& view, const settle::MoveResult& result, bool is_preview) {
    Html text;
    for (const Html& remark : decision_remarks(view, result, is_preview)) {
        text += paragraph(warning(remark));
    }
    return text;
}

/// The pours that a form decides on.
struct Selection {
    Html fields;  ///< hidden
    std::string code;
    std::int64_t pours = 1;
};

Html decision_fields(
    const View& view, const std::string& command, const std::string& code, const Labels& labels
) {
    const auto& translate = view.translate;
    const Html tap = input(translate("decide.tap"), "tap", "inputmode='numeric'");
    if (!view.charges()) {
        return command == "resolve" ? tap + volume_input(view) : Html();
    }
    const Html beer = tap + keg_input(view) + volume_input(view);
    if (command != "resolve") {
        return command == "write-off" ? beer : Html();
    }
    Html fields = input(translate("decide.card"), "card", "autocomplete='off'") +
                  guest_input(view, labels) + beer +
                  input(translate("decide.price"), "price", "inputmode='decimal'");
    if (code == settle::booking_ambiguous_code || code == settle::booking_volume_differs_code ||
        code == settle::interrupted_volume_differs_code) {
        fields += input(translate("decide.separate"), "separate", "type='checkbox'");
    }
    return fields;
}

/// Each command has a form of its own, so that Enter in a field can't trigger another one.
Html decision_forms(
    const View& view, const Selection& selection, const Labels& labels, bool production
) {
    const auto& translate = view.translate;
    if (!view.may(Role::settle)) {
        return section(view, "decide", needs_role(view, Role::settle));
    }
    const auto& [which, code, pours] = selection;
    Html forms = keg_suggestions(labels);
    for (const std::string command : {"retry", "resolve", "write-off", "dismiss"}) {
        if (command == "dismiss" && production) {
            continue;
        }
        const Html fields =
            which + decision_fields(view, command, code, labels) + reason_input(view);
        const Html title = pours == 1
                               ? translate("decide." + command)
                               : translate("decide_all." + command, {translate.number(pours)});
        Html button = title;
        if (command != "retry") {
            button = translate(command == "resolve" ? "preview.show" : "correct.show");
        } else if (pours > max_decided_at_once) {
            button = translate("decide." + command) + ": " +
                     translate("decide.count", {max_decided_at_once});
        }
        forms += html(
            "<details id='{}'{}><summary>{}</summary>{}{}</details>",
            {command,
             open_if_refused(view, "/quarantine/" + command),
             title,
             paragraph(translate("about." + command)),
             form(view, "/quarantine/" + command, fields, button)}
        );
    }
    return section(view, "decide", forms);
}

Html candidate_text(const View& view, const settle::Candidate& candidate, const Labels& labels) {
    const auto& translate = view.translate;
    const Html guest =
        guest_link(view, candidate.guest_id, name_of(labels.guests, candidate.guest_id));
    const Html keg = keg_label(candidate.keg_id, name_of(labels.beers, candidate.keg_id));
    return html(
        "<b>{}</b><br> {}<br> <span class='note'>{}</span>",
        {translate("effect.pays", {guest, view.money(candidate.amount_cents)}),
         translate("candidate.keg", {keg, view.money(candidate.price_cents_per_liter)}),
         translate(
             candidate.from_us ? "candidate.between" : "candidate.before",
             {precise_time(labels.times, candidate.from_us),
              precise_time(labels.times, candidate.until_us)}
         )}
    );
}

Html candidates_section(const View& view, const PourStory& story) {
    if (story.candidates.empty()) {
        return {};
    }
    const bool chooses = view.may(Role::settle);
    Html list;
    for (const settle::Candidate& candidate : story.candidates) {
        const Html text = candidate_text(view, candidate, story.labels);
        list += chooses ? radio_button("candidate", actions::candidate_key(candidate), text)
                        : paragraph(text);
    }
    if (chooses) {
        const Html fields = html(
            "<fieldset><legend>{}</legend>{}</fieldset>{}{}",
            {view.translate("candidate.choose"),
             list,
             hidden("id", story.item.id),
             reason_input(view)}
        );
        list = form(view, "/quarantine/resolve", fields, view.translate("preview.show"));
    }
    return section(view, "candidates", list);
}

/// The whole id stays, for the search in the bar's own program.
Html name_and_id(const Labels& labels, const std::string& guest_id) {
    const std::string name = name_of(labels.guests, guest_id);
    return name.empty() ? Html(guest_id) : html("<b>{}</b><br> {}", {name, guest_id});
}

bool is_uncharged(const settle::Preview& preview) {
    return preview.result.outcome == "written_off" || preview.result.outcome == "dismissed";
}

Html write_off_effect(const View& view, const settle::MoveResult& result, const Labels& labels) {
    return result.keg_id.empty()
               ? view.translate("write_off.no_keg")
               : view.translate(
                     "effect.drawn",
                     {keg_label(result.keg_id, name_of(labels.beers, result.keg_id)),
                      view.translate.serving(result.volume_ml)}
                 );
}

Html charge_facts(const View& view, const Charges& charges, const Labels& labels) {
    const auto& translate = view.translate;
    Html facts;
    for (const auto& [id, charge] : charges) {
        const Html volume = fact(translate("charged.ml"), translate.serving(charge.volume_ml));
        facts +=
            !view.charges()
                ? volume
                : fact(translate("charged.guest"), name_and_id(labels, view.card(charge.guest))) +
                      volume + fact(translate("charged.money"), view.money(charge.cents));
        facts += fact(
            translate("part.corrections"),
            link_to(charge_address(charge.receipt), translate("charged.open"))
        );
    }
    return facts;
}

Html amount_fact(const View& view, const std::vector<std::int64_t>& cents) {
    if (cents.empty() || !view.charges()) {
        return {};
    }
    const Html least = cents.size() > 1 ? view.money(cents.front()) + " – " : Html();
    return fact(view.translate("preview.amount"), least + view.money(cents.back()));
}

bool is_write_off(const settle::PastDecision& decision) {
    return decision.action == "write_off";
}

Html decisions_section(const View& view, const std::vector<settle::PastDecision>& decisions) {
    Table table(
        view, {"column.time", "column.who", "column.action", "column.reason", "column.outcome"}
    );
    for (const settle::PastDecision& past : decisions) {
        table.add(
            {time_of(when_of(past.decided_at)),
             person_name(past.who),
             view.translate.term("decide.", is_write_off(past) ? "write-off" : past.action),
             reason_text(view, past.reason),
             view.translate.term("outcome.", is_write_off(past) ? "written_off" : past.outcome)}
        );
    }
    return section(view, "history", table.whole("list.none"));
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
         "$#column.tap_amount",
         "column.why"}
    );
    for (const PourLine& pour : std::span(pours).first(std::min(pours.size(), rows_per_page))) {
        table.add(
            {pour_link(pour.id),
             time_of(pour.poured),
             device_link(pour.device),
             pour.tap,
             view.card(pour.card),
             written_volume(view, pour.volume_ml),
             pour.cents > 0 ? view.money(pour.cents) : Html("–"),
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
    const Labels& labels,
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
                {hidden("code", code) + hidden("through", kind.newest_id), code, kind.pours},
                labels,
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
    const auto& [item, line, decisions, charges, candidates, shared_taps, labels, lost, amounts_cents] =
        story;
    const auto& translate = view.translate;
    const bool waits = item.state == "waiting";
    const std::string state =
        std::ranges::any_of(decisions, is_write_off) ? "written_off" : item.state;
    Html facts = fact(translate("column.state"), translate.term("outcome.", state));
    facts += charge_facts(view, charges, labels);
    facts += fact(
        translate(waits ? "column.why" : "column.had_waited"),
        why_it_waits(view, item.code) + (candidates.empty() && !view.hides_cards()
                                             ? verbatim(without_row_values(item.detail))
                                             : Html())
    );
    if (waits) {
        facts += fact(
            translate("column.fix"),
            code_text(view, "fix", item.code) + shared_tap_warnings(view, shared_taps)
        );
        facts += amount_fact(view, amounts_cents);
        facts += fact(translate("column.poured_at"), time_of(line.poured));
        facts += fact(translate("column.since"), time_ago(view, line.arrived));
    }
    facts += fact(translate("column.device"), device_link(item.controller));
    const bool by_word =
        item.state == "settled" && !decisions.empty() && decisions.back().action == "resolve";
    const auto written = [&translate, by_word](std::string_view key, const Html& value) {
        return fact(
            by_word ? translate("quarantine.written", {translate(key)}) : translate(key), value
        );
    };
    facts += written("column.tap", line.tap) + written("column.card", view.card(line.card)) +
             written("column.ml", written_volume(view, line.volume_ml));
    // The row and the cause's detail may have the card in any spelling.
    const Html raw = view.hides_cards() ? Html()
                                        : html(
                                              "<details><summary>{}</summary>{}</details>",
                                              {translate("quarantine.raw"), verbatim(item.raw)}
                                          );
    Html body = html(
        "<section>{}<dl>{}</dl>{}</section>",
        {(waits && view.may(Role::settle)
              ? html(
                    "<p class='chips screen'><a href='#decide'>{}</a></p>",
                    {translate("part.decide")}
                )
              : Html()) +
             (by_word && charges.empty() ? paragraph(warning(translate("quarantine.replaced")))
                                         : Html()),
         facts,
         raw}
    );
    if (waits) {
        body += lost_forms_section(view, lost, labels, item.id);
        // Two forms charge the pour, and the first that is written shows an error.
        const bool chose_candidate = view.refused && view.refused->fields.has("candidate");
        body += chose_candidate ? candidates_section(view, story) : Html();
        const Html forms =
            decision_forms(view, {hidden("id", item.id), item.code}, labels, production);
        body += (chose_candidate ? Html() : candidates_section(view, story)) + forms;
    }
    return {translate("column.pour") + " № " + item.id, body + decisions_section(view, decisions)};
}

Html resolve_again_form(
    View view, const Fields& typed, const std::string& code, const Labels& labels
) {
    const bool needs_card = code == "unknown_card" && typed.trimmed("card").empty();
    view.refused = {
        "/quarantine/resolve",
        typed,
        paragraph(warning(
            needs_card ? view.translate("preview.needs_card") : code_text(view, "why", code)
        ))};
    const Html selection = hidden("id", typed.text("id")) + hidden("code", typed.text("code")) +
                           hidden("through", typed.text("through"));
    return keg_suggestions(labels) +
           form(
               view,
               "/quarantine/resolve",
               selection + decision_fields(view, "resolve", code, labels) + reason_input(view),
               view.translate("preview.show")
           );
}

Page preview_page(
    const View& view,
    const std::vector<settle::Preview>& previews,
    const Labels& labels,
    const Html& next
) {
    const auto& translate = view.translate;
    Table table(
        view,
        {"column.pour",
         "column.card",
         "$preview.guest",
         "#column.ml",
         "$#preview.amount",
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
            const Html amount = view.money(one.amount_cents);
            table.add(
                {link,
                 one.card_uid,
                 name_and_id(labels, one.guest_id),
                 translate.serving(one.volume_ml),
                 amount,
                 keg_label(result.keg_id, name_of(labels.beers, result.keg_id)) +
                     remarks_on(view, result, true)}
            );
        } else {
            // The detail names the card or tap that was typed.
            const Html why =
                result.outcome == "written_off" ? write_off_effect(view, result, labels)
                : result.code.empty()
                    ? Html()
                    : why_it_waits(view, result.code) + verbatim(without_row_values(result.detail));
            table.add(
                {link,
                 "",
                 "",
                 "",
                 "",
                 warning(translate("preview." + result.outcome)) + " " + why +
                     remarks_on(view, result, true)}
            );
        }
    }
    const Html sum = charged == 0
                         ? warning(translate("preview.none"))
                         : translate("preview.sum", {translate.number(charged), view.money(cents)});
    return {
        translate(
            charged == 0 && !previews.empty() && is_uncharged(previews.front()) ? "preview.final"
                                                                                : "preview.title"
        ),
        html(
            "<section><p><b>{}</b></p>{}{}{}{}</section>",
            {translate("preview.not_yet"),
             paragraph(sum) + (charged == 0 || labels.shows_names || !view.charges()
                                   ? Html()
                                   : note(translate("preview.names"))),
             table.whole("quarantine.none"),
             next,
             paragraph(link_to("/quarantine", translate("quarantine.back")))}
        )};
}

Page decided_page(
    const View& view,
    const std::vector<settle::MoveResult>& results,
    const Charges& charges,
    const Labels& labels,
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
            const std::string name = name_of(labels.guests, charge.guest);
            remark = translate(
                "charged.line",
                {name.empty() ? translate("guest.with_card", {charge.card}) : Html(name),
                 translate.serving(charge.volume_ml),
                 view.money(charge.cents)}
            );
        }
        if (result.outcome == "written_off") {
            remark = write_off_effect(view, result, {});
        }
        remark += remarks_on(view, result, false);
        table.add({pour_link(result.id), translate.term("outcome.", result.outcome), remark});
    }
    Html sums;
    for (const auto& [outcome, count] : counts) {
        const Html sum =
            translate.term("outcome.", outcome) + ": " + translate("decide.count", {count});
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
