#include "central/web/views/view_audit.hpp"

#include <algorithm>
#include <span>

#include "central/web/views/views.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

Html subject_link(const View& view, const AuditEntry& entry) {
    const std::string subject = audit_subject(entry);
    const std::string path = entry.action.substr(0, entry.action.find('/', 1));
    const std::string id = "?id=" + url_encoded(subject);
    if (path == "/quarantine") {
        return entry.detail.starts_with("id: ")
                   ? link_to("/pour" + id, view.translate("audit.pour") + " №\u00A0" + subject)
                   : link_to(path, view.translate("audit.pours"));
    }
    if (path == "/rollout") {
        return link_to(path, view.translate("audit.rollout"));
    }
    if (subject.empty() || entry.action.starts_with("bars ")) {
        return subject.empty() ? "–" : subject;
    }
    if (path == "/charge" || path == "/change" || path == "/gap") {
        return link_to(path + id, path == "/charge" ? view.translate("audit.charge") : subject);
    }
    Html devices;
    for (const std::string& name : split_at(subject, path == "/approve" ? ' ' : '\0')) {
        devices += Html(devices.empty() ? "" : ", ") + device_link(name);
    }
    return devices;
}

/// It is in the present tense, because only the outcome says whether it happened.
Html audit_sentence(const View& view, const AuditEntry& entry, const Html& who) {
    const std::string key = "action." + entry.action;
    return view.translate.has(key) ? view.translate(key, {who, subject_link(view, entry)})
                                   : view.translate("audit.other", {who, entry.action});
}

/// A part of the detail, such as "reason: foam". The stored labels are English.
Html audit_field(const View& view, std::string_view part) {
    std::string_view value = part;
    const std::string label(take_until(value, ':'));
    const std::string key = "field." + label;
    if (!view.translate.has(key)) {
        return part.find(": ") == std::string_view::npos ? Html(part)
                                                         : html("<code>{}</code>", {part});
    }
    const std::string text(trimmed(value));
    const Html worded = label == "code"                    ? code_text(view, "why", text)
                        : label == "flag" || label == "as" ? view.translate.term(label + ".", text)
                                                           : Html(text);
    return view.translate(key, {worded});
}

/// The amount, and the other fields of the form or command.
Html audit_remark(const View& view, const AuditEntry& entry) {
    std::string_view rest = entry.detail;
    if (!audit_subject(entry).empty()) {
        std::ignore = take_until(rest, ';');
    }
    Html text = entry.amount_cents && view.charges()
                    ? view.translate("field.charged", {view.money(*entry.amount_cents)})
                    : Html();
    while (!rest.empty()) {
        // The reason comes last, and may have semicolons of its own.
        const char end = trimmed(rest).starts_with("reason: ") ? '\0' : ';';
        const Html field = audit_field(view, trimmed(take_until(rest, end)));
        text += Html(text.empty() || field.empty() ? "" : "; ") + field;
    }
    return text.empty() ? text : note(text);
}

Html outcome_text(const View& view, const std::string& outcome) {
    if (outcome == "done" || outcome == "previewed" || outcome == "unchanged") {
        return view.translate("outcome." + outcome);
    }
    const std::string key = "outcome." + outcome;
    return warning(
        view.translate.has(key)
            ? view.translate(key)
            : view.translate("outcome.refused", {html("<code>{}</code>", {outcome})})
    );
}

}  // namespace

std::string audit_subject(const AuditEntry& entry) {
    std::string_view detail = entry.detail;
    return take_prefix(detail, "id: ") || take_prefix(detail, "name: ")
               ? std::string(take_until(detail, ';'))
               : "";
}

std::string audit_line(const View& view, const AuditEntry& entry) {
    const std::string pour = entry.action.starts_with("/charge/") ? audit_subject(entry) : "";
    return (audit_sentence(view, entry, entry.person) + " " + audit_remark(view, entry))
               .plain_text() +
           (pour.empty() ? "" : " (" + pour + ")") +
           (entry.outcome == "done" ? ""
                                    : " [" + outcome_text(view, entry.outcome).plain_text() + "]");
}

Page record_page(
    const View& view,
    const std::vector<AuditEntry>& entries,
    const std::map<std::int64_t, pours::ChargeValues>& refunds,
    const Labels& labels
) {
    Table table(view, {"column.time", "column.action", "column.address", "column.outcome"});
    for (const AuditEntry& entry :
         std::span(entries).first(std::min(entries.size(), rows_per_page))) {
        const Html who = html(
            "<b>{}</b>", {entry.who.empty() ? view.translate("audit.somebody") : Html(entry.person)}
        );
        Html sentence = audit_sentence(view, entry, who);
        if (refunds.contains(entry.id)) {
            const pours::ChargeValues& refund = refunds.at(entry.id);
            sentence = view.translate(
                "audit.refund",
                {who,
                 subject_link(view, entry),
                 view.money(refund.amount_cents),
                 guest_link(view, refund.guest_id, name_of(labels.guests, refund.guest_id))}
            );
        }
        table.add(
            {time_of(when_of(entry.at)),
             sentence + audit_remark(view, entry),
             entry.address.empty() ? view.translate("audit.terminal") : Html(entry.address),
             outcome_text(view, entry.outcome)}
        );
    }
    Html list;
    if (!view.query.has("previews")) {
        list += note(link_to("/record?previews=1", view.translate("audit.previews")));
    }
    list += table.whole("list.none");
    if (entries.size() > rows_per_page) {
        list += paragraph(link_to(
            view.here_with(
                "from",
                std::to_string(view.query.number("from").value_or(0) + std::int64_t{rows_per_page})
            ),
            view.translate("list.next")
        ));
    }
    return {
        view.translate("part.record"), html("<section class='lines'>{}</section>", {list}), true};
}

}  // namespace tapline::page
