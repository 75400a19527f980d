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
    return rest.empty() ? Html() : note(rest);
}

}  // namespace

std::string audit_subject(const AuditEntry& entry) {
    std::string_view detail = entry.detail;
    return take_prefix(detail, "id: ") || take_prefix(detail, "name: ")
               ? std::string(take_until(detail, ';'))
               : "";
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
             entry.address,
             entry.outcome == "done" || entry.outcome == "previewed" || entry.outcome == "unchanged"
                 ? view.translate("outcome." + entry.outcome)
                 : warning(entry.outcome)}
        );
    }
    Html list = table.whole("list.none");
    if (entries.size() > rows_per_page) {
        list += paragraph(link_to(
            view.here_with("before", std::to_string(entries[rows_per_page - 1].id)),
            view.translate("list.next")
        ));
    }
    return {
        view.translate("part.record"), html("<section class='lines'>{}</section>", {list}), true};
}

}  // namespace tapline::page
