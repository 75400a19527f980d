#include "central/web/views/view_audit.hpp"

#include <algorithm>
#include <span>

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
    if (subject.empty()) {
        return "–";
    }
    if (path == "/charge" || path == "/change" || path == "/gap") {
        return link_to(path + id, path == "/charge" ? view.translate("audit.charge") : subject);
    }
    Html devices;
    for (const std::string& name : split_at(subject, ' ')) {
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

/// The other fields of the form.
Html audit_remark(const AuditEntry& entry) {
    std::string_view rest = entry.detail;
    if (!audit_subject(entry).empty()) {
        std::ignore = take_until(rest, ';');
    }
    return rest.empty() ? Html() : note(trimmed(rest));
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
    return (audit_sentence(view, entry, entry.who) + " " + audit_remark(entry)).plain_text() +
           (pour.empty() ? "" : " (" + pour + ")") +
           (entry.outcome == "done" ? "" : " [not done: " + entry.outcome + "]");
}

Page record_page(
    const View& view,
    const access::AuditLog& log,
    const std::map<std::int64_t, pours::ChargeValues>& refunds,
    const Labels& labels
) {
    const auto& entries = log.entries;
    Table table(view, {"column.time", "column.action", "column.address", "column.outcome"});
    for (const AuditEntry& entry :
         std::span(entries).first(std::min(entries.size(), rows_per_page))) {
        const Html who = html(
            "<b>{}</b>", {entry.who.empty() ? view.translate("audit.somebody") : Html(entry.who)}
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
             sentence + audit_remark(entry),
             entry.address.empty() ? view.translate("audit.terminal") : Html(entry.address),
             entry.outcome == "done" || entry.outcome == "previewed" || entry.outcome == "unchanged"
                 ? view.translate("outcome." + entry.outcome)
                 : warning(entry.outcome)}
        );
    }
    Html list = log.unread.empty()
                    ? Html()
                    : paragraph(warning(view.translate("audit.unread", {joined(log.unread)})));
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
