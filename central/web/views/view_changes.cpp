#include <algorithm>
#include <set>

#include "central/web/views/views.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

Html state_text(const View& view, const ChangeSummary& summary) {
    if (summary.rehearsal_failed) {
        return warning(view.translate("event.rehearsal_failed"));
    }
    const std::string& state = summary.state;
    const Html text = view.translate.term("state.", state);
    return state == "failed" || state == "cut" || state == "broken" ? warning(text) : text;
}

/// The terminal's advice puts commands between backticks.
Html next_step_text(const std::string& advice) {
    Html text;
    bool is_command = false;
    for (const std::string& part : split_at(advice, '`')) {
        text += is_command ? html("<code>{}</code>", {part}) : Html(part);
        is_command = !is_command;
    }
    return html("<span lang='en'>{}</span>", {text});
}

Html rejection_form(const View& view, const ChangeSummary& summary, const ChangeDetails& details) {
    if (!view.may(Role::approve) || !summary.here) {
        return {};
    }
    const auto& translate = view.translate;
    const Html fields =
        hidden("id", summary.id) + hidden("plan", details.digest) +
        input(
            translate("change.comment"), "comment", "required maxlength='600' autocomplete='off'"
        );
    return html(
        "<details id='reject'{}><summary>{}</summary>{}{}</details>",
        {open_if_refused(view, "/change/reject"),
         translate("change.reject"),
         paragraph(translate("change.reject_about")),
         form(view, "/change/reject", fields, translate("change.reject_button"))}
    );
}

Html approvals(const View& view, const ChangeSummary& summary, const ChangeDetails& details) {
    const auto& translate = view.translate;
    const bool waits =
        summary.state == "planned" || summary.state == "rehearsed" || summary.state == "approved";
    const Html obstacle = summary.rehearsal_failed   ? note(translate("error.rehearsal_failed"))
                          : !view.may(Role::approve) ? needs_role(view, Role::approve)
                          : !summary.here            ? note(translate("change.elsewhere"))
                          : details.clipped          ? note(translate("error.clipped"))
                                                     : Html();
    Html facts;
    for (const auto& [role, who] : details.people) {
        Html value = who.empty() ? translate("change.nobody") : person_name(who);
        if (waits && obstacle.empty() && who.empty() &&
            (role != "reviewer" || summary.state != "planned")) {
            const Html fields =
                hidden("id", summary.id) + hidden("plan", details.digest) + hidden("as", role);
            value = form(
                view,
                "/change/approve",
                fields,
                translate("change.approve", {translate.term("role.", role)})
            );
        }
        facts += fact(translate.term("role.", role), value);
    }
    const Html list = html("<dl>{}</dl>", {facts});
    return waits ? paragraph(translate("change.terminal")) + list + obstacle +
                       note(translate("change.roles")) + rejection_form(view, summary, details)
                 : list;
}

/// The review is in English, so its warnings are repeated above it in the reader's language.
Html review_warnings(const View& view, const ChangeDetails& details) {
    const std::pair<std::string_view, const std::set<std::string>&> locks[] = {
        {"lock.use", details.locks.unusable},
        {"lock.write", details.locks.read_only},
        {"lock.rows", details.locks.rows_locked},
        {"lock.grows", details.locks.grows_with},
    };
    Html warnings;
    for (const auto& [key, tables] : locks) {
        Html names;
        for (const std::string_view table : tables) {
            names += html("{}<code>{}</code>", {names.empty() ? "" : ", ", table});
        }
        warnings += tables.empty() ? Html() : paragraph(view.translate(key, {names}));
    }
    const std::string loss = "loss." + details.way_back;
    return view.translate.has(loss) ? warnings + paragraph(view.translate(loss)) : warnings;
}

}  // namespace

Page changes_page(const View& view, const std::vector<ChangeSummary>& changes) {
    Table table(view, {"column.change", "column.state", "column.time"});
    for (const ChangeSummary& one : changes) {
        table.add(
            {link_to("/change?id=" + url_encoded(one.key()), one.id + " " + one.title),
             state_text(view, one),
             time_of(when_of(one.at))}
        );
    }
    return {
        view.translate("part.changes"),
        html("<section>{}</section>", {table.whole("change.none")}),
        true};
}

Page change_page(const View& view, const ChangeSummary& summary, const ChangeDetails& details) {
    const auto& translate = view.translate;
    if (summary.state == "broken") {
        return {summary.id, alert_list(view, {{"change_broken", summary.key(), {}, summary.id}})};
    }
    Html facts =
        fact(translate("column.state"), state_text(view, summary) + verbatim(details.failure));
    if (!details.rejection.empty()) {
        std::string_view comment = details.rejection;
        const Html who = person_name(take_until(comment, ':'));
        facts += fact(translate("change.rejected_by"), who + ":" + comment);
    }
    if (summary.state != "rejected" && summary.state != "abandoned" && summary.state != "split") {
        facts += fact(translate("change.way_back"), translate.term("way_back.", details.way_back));
    }
    if (!summary.window_from.empty() || !summary.window_until.empty()) {
        facts += fact(
            translate("change.window"),
            time_of(when_of(summary.window_from)) + " … " + time_of(when_of(summary.window_until))
        );
    }
    facts += fact(translate("change.next"), next_step_text(details.next));
    Table events(view, {"column.time", "column.action", "column.who"});
    When started;
    for (const auto& event : details.events) {
        const When at = when_of(event.at(0));
        started = event.at(1) == "started" ? at : started;
        if (event.at(1) == "closed" && started.known()) {
            facts += fact(translate("change.took"), translate.duration(at.utc_s - started.utc_s));
        }
        // The report has the run's inner steps.
        if (summary.state == "closed" && !translate.has("event." + event.at(1))) {
            continue;
        }
        events.add({time_of(at), translate.term("event.", event.at(1)), person_name(event.at(2))});
    }
    const Html sql = disclosure(view, "sql", translate("change.sql"), verbatim(details.sql));
    const Html evidence =
        paragraph(link_to("/change.md?id=" + url_encoded(summary.key()), translate("change.report"))
        ) +
        note(translate("change.digest", {details.digest}));
    Html body = html(
        "<section><dl>{}</dl>{}</section>",
        {facts, summary.here ? Html() : note(translate("change.copy"))}
    );
    body +=
        section(view, "review", review_warnings(view, details) + verbatim(details.review) + sql);
    body += section(view, "approvals", approvals(view, summary, details));
    body += section(view, "history", events.whole("list.none") + evidence);
    return {
        summary.id + " " + summary.title,
        body,
        summary.state == "running" || summary.state == "verifying" ||
            summary.state == "recovering"};
}

}  // namespace tapline::page
