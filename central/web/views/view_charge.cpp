#include <algorithm>
#include <cstdlib>

#include "central/web/views/charge_views.hpp"

namespace tapline::page {

namespace {

Html payer_of(const View& view, const Labels& labels, const pours::ChargeValues& values) {
    return guest_link(view, values.guest_id, name_of(labels.guests, values.guest_id));
}

Html keg_of(const Labels& labels, const pours::ChargeValues& values) {
    return keg_label(values.keg_id, name_of(labels.beers, values.keg_id));
}

/// Lists the four values, and shows "old → new" for those that differ.
Html compared_charges(
    const View& view,
    const Labels& labels,
    const pours::ChargeValues& before,
    const pours::ChargeValues& after
) {
    const auto& translate = view.translate;
    const auto line = [&translate](std::string_view key, const Html& old, const Html& now) {
        const bool same = old.markup() == now.markup();
        return fact(translate(key), same ? now : html("{} → <b>{}</b>", {old, now}));
    };
    Html volume =
        line("column.ml", translate.serving(before.volume_ml), translate.serving(after.volume_ml));
    if (!view.charges()) {
        return volume;
    }
    return line("preview.amount", view.money(before.amount_cents), view.money(after.amount_cents)) +
           volume +
           line("column.guest", payer_of(view, labels, before), payer_of(view, labels, after)) +
           line("column.keg", keg_of(labels, before), keg_of(labels, after));
}

Html pour_facts(const View& view, const pours::SettledPour& pour, const Labels& labels) {
    const auto& translate = view.translate;
    const bool known = pour.time_quality == "exact" || pour.time_quality == "corrected";
    const Html card =
        fact(translate("column.card"), pour.card_uid.empty() ? "–" : view.card(pour.card_uid));
    return (pour.card_uid.empty() && !view.charges() ? Html() : card) +
           fact(translate("column.tap"), pour.tap_id ? Html(*pour.tap_id) : Html("–")) +
           fact(
               translate("column.poured_at"),
               pour.device_time_us ? html(
                                         "{} ({})",
                                         {precise_time(labels.times, *pour.device_time_us),
                                          translate("time.of_device")}
                                     )
               : known ? precise_time(labels.times, pour.time_us)
                       : translate("time.unknown")
           );
}

Html time_sentences(const View& view, const pours::Explanation& story, const Labels& labels) {
    const auto& translate = view.translate;
    const auto at = [&labels](auto time_us) { return precise_time(labels.times, time_us); };
    Html text = translate("explain.device", {device_link(story.pour.controller)}) + " " +
                translate("quality." + story.pour.time_quality, {at(story.recorded_us)});
    if (story.latest_us) {
        text += " " + translate(
                          story.earliest_us ? "explain.between" : "explain.before",
                          {at(story.earliest_us), at(story.latest_us)}
                      );
    }
    if (story.settled_us) {
        text += " " + translate("explain.settled", {at(story.settled_us)});
    }
    return paragraph(text);
}

/// `prefix` selects the texts about the card or about the keg.
Html tenure_sentences(
    const View& view, const Labels& labels, const std::string& prefix, const pours::Tenure& tenure
) {
    Html text;
    if (tenure.since_us) {
        text +=
            " " + view.translate(prefix + "since", {precise_time(labels.times, tenure.since_us)});
    }
    if (tenure.until_us) {
        text +=
            " " + view.translate(prefix + "until", {precise_time(labels.times, tenure.until_us)});
    }
    return text;
}

Html explanation_section(const View& view, const pours::Explanation& story, const Labels& labels) {
    const auto& translate = view.translate;
    const pours::ChargeValues& first = story.first_charge;
    Html text = story.corrections.empty() ? Html() : note(translate("explain.first"));
    text += time_sentences(view, story, labels);
    if (const auto& decision = story.resolution) {
        const Html decided = precise_time(labels.times, decision->at_us);
        text += paragraph(
            translate("explain.waited", {code_text(view, "why", decision->code)}) + " " +
            translate(
                "explain.decided",
                {person_name(decision->who), decided, reason_text(view, decision->reason)}
            )
        );
    }
    if (first.guest_id.empty()) {
        return section(view, "explanation", text);
    }
    const std::string basis = "basis." + story.shown_basis;
    const char* const payer = story.payer_held_card ? "explain.holder" : "explain.payer";
    text += paragraph(translate(translate.has(basis) ? basis : "basis.none"));
    text += paragraph(
        translate(payer, {payer_of(view, labels, first)}) +
        tenure_sentences(view, labels, "explain.card_", story.card_tenure)
    );
    text += paragraph(
        translate("explain.keg", {keg_of(labels, first)}) +
        tenure_sentences(view, labels, "explain.keg_", story.keg_tenure)
    );
    text += paragraph(translate(
        "explain.price",
        {view.money(story.first_price_cents_per_liter),
         translate.serving(first.volume_ml),
         view.money(first.amount_cents)}
    ));
    return section(view, "explanation", text);
}

Html flags_section(const View& view, const pours::Explanation& story, const Labels& labels) {
    const auto& translate = view.translate;
    Html text;
    for (const std::string& name : pours::flag_names(story.pour.flags)) {
        const settle::Flags flag = pours::parse_flag(name);
        const Html title = translate.term("flag.", name);
        Html line = (story.pour.unseen_flags & flag) != 0 ? warning(title) : title;
        if (translate.has("advice." + name)) {
            line += ": " + translate("advice." + name);
        }
        const auto mark = std::ranges::find(story.seen, flag, &pours::SeenMark::flag);
        text += paragraph(line);
        if (mark != story.seen.end()) {
            text += note(translate(
                "seen.by", {person_name(mark->who), time_of(labels.times.at(mark->at_us))}
            ));
        }
    }
    if (story.pour.unseen_flags != 0 && view.may(Role::settle)) {
        const Html id = hidden("id", pours::to_string(story.pour.receipt));
        text += form(view, "/charge/seen", id, translate("seen.mark"));
    }
    return text.empty() ? text : section(view, "flags", text);
}

Html corrections_section(const View& view, const pours::Explanation& story, const Labels& labels) {
    Html items;
    for (const pours::PastCorrection& correction : story.corrections) {
        items += html(
            "<li><p><b>{}</b> · {} · {}</p><dl class='compact'>{}{}</dl></li>",
            {view.translate.term("kind.", correction.kind),
             time_of(labels.times.at(correction.at_us)),
             person_name(correction.who),
             compared_charges(view, labels, correction.before, correction.after),
             fact(view.translate("correct.reason"), reason_text(view, correction.reason))}
        );
    }
    return items.empty() ? items : section(view, "corrections", html("<ol>{}</ol>", {items}));
}

Html correction_forms(const View& view, const pours::SettledPour& pour, const Labels& labels) {
    const auto& translate = view.translate;
    if (!view.may(Role::settle)) {
        return section(view, "correct", needs_role(view, Role::settle));
    }
    const Html id = hidden("id", pours::to_string(pour.receipt));
    Html forms;
    if (!pour.voided) {
        forms = paragraph(translate("about.void")) +
                form(view, "/charge/void", id + reason_input(view), translate("correct.void"));
    }
    const Html values =
        !view.charges() ? volume_input(view)
                        : guest_input(view, labels) +
                              input(translate("correct.card"), "card", "autocomplete='off'") +
                              keg_input(view) + volume_input(view) +
                              input(translate("correct.amount"), "amount", "inputmode='decimal'");
    forms += html(
        "<details id='amend'{}><summary>{}</summary>{}{}</details>",
        {open_if_refused(view, "/charge/amend"),
         translate("correct.amend"),
         paragraph(translate("about.amend")) + keg_suggestions(labels),
         form(view, "/charge/amend", id + values + reason_input(view), translate("correct.show"))}
    );
    return section(view, "correct", forms);
}

Html charge_ids(const View& view, const pours::SettledPour& pour) {
    const auto line = [&view](std::string_view key, const std::string& id) {
        return id.empty() ? Html() : fact(view.translate(key), html("<code>{}</code>", {id}));
    };
    return html(
        "<details><summary>{}</summary><dl>{}</dl></details>",
        {view.translate("charge.ids"),
         line("search.id", pour.pour_id) + line("charge.tap_id", pour.client_tx_id) +
             line("preview.guest", view.card(pour.charge.guest_id)) +
             line("charge.keg_id", pour.charge.keg_id)}
    );
}

Html balance_sentences(const View& view, const pours::BalanceEffect& balance) {
    const auto& translate = view.translate;
    const Html change = translate(
        balance.change_cents < 0 ? "effect.pays" : "effect.refund",
        {guest_link(view, balance.guest_id, balance.name),
         view.money(std::abs(balance.change_cents))}
    );
    Html text = html("<b>{}</b>", {change});
    if (const auto cents = balance.balance_cents) {
        const Html after = translate("effect.balance", {view.money(*cents)});
        text += " " + (*cents < 0 ? warning(after) : after);
    }
    return paragraph(text);
}

Html keg_sentences(const View& view, const pours::KegEffect& keg) {
    const auto& translate = view.translate;
    Html text = translate(
        keg.change_ml < 0 ? "effect.drawn" : "effect.returned",
        {keg_label(keg.keg_id, keg.name), translate.serving(std::abs(keg.change_ml))}
    );
    if (keg.left_ml) {
        text += " " + translate("effect.left", {translate.volume(*keg.left_ml)});
    }
    return paragraph(keg.marked_empty ? text + " " + translate("effect.empty") : text);
}

}  // namespace

Page charge_page(const View& view, const pours::Explanation& explanation, const Labels& labels) {
    const auto& translate = view.translate;
    const pours::SettledPour& pour = explanation.pour;
    Html state;
    if (!explanation.corrections.empty()) {
        const Html refund = view.money(explanation.corrections.back().before.amount_cents);
        state = html(
            "<p class='well' id='state'>{}</p>",
            {translate(pour.voided ? "charge.voided" : "charge.amended", {refund})}
        );
    }
    const Html summary = html(
        "<section id='charge'>{}<dl class='compact'>{}{}</dl>{}</section>",
        {state,
         compared_charges(view, labels, pour.charge, pour.charge),
         pour_facts(view, pour, labels),
         charge_ids(view, pour)}
    );
    return {
        translate("charge.title"),
        summary + corrections_section(view, explanation, labels) +
            flags_section(view, explanation, labels) +
            explanation_section(view, explanation, labels) + correction_forms(view, pour, labels)};
}

Page effect_page(
    const View& view, const pours::Effect& effect, const Labels& labels, const Html& confirmation
) {
    const auto& translate = view.translate;
    Html text;
    for (const pours::BalanceEffect& balance : effect.balances) {
        text += balance_sentences(view, balance);
    }
    for (const pours::KegEffect& keg : effect.kegs) {
        text += keg.keg_id.empty() ? Html() : keg_sentences(view, keg);
    }
    if (effect.earlier_refund_cents != 0) {
        text += note(translate("effect.earlier", {view.money(effect.earlier_refund_cents)}));
    }
    if (effect.in_z_report) {
        text += paragraph(warning(translate("effect.z_report")));
    }
    text += effect.changed ? confirmation : paragraph(warning(translate("effect.none")));
    text += paragraph(
        link_to(charge_address(pours::to_string(effect.pour.receipt)), translate("effect.back"))
    );
    return {
        translate("effect.title"),
        html(
            "{}<section><dl class='compact'>{}{}</dl></section>{}",
            {note(translate("effect.not_yet")),
             compared_charges(view, labels, effect.pour.charge, effect.after),
             pour_facts(view, effect.pour, labels),
             section(view, "effect", text)}
        )};
}

}  // namespace tapline::page
