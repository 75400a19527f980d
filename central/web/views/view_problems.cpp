#include <algorithm>

#include "central/web/views/views.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::page {

namespace {

/// The start page shows so many problems until the reader asks for all.
constexpr std::size_t featured_problems = 4;

Html severity_badge(const View& view, ProblemSeverity severity, const Html& suffix = {}) {
    const std::string name(severity_name(severity));
    return html(
        "<span class='badge {}'>{}{}</span>", {name, view.translate("severity." + name), suffix}
    );
}

/// A code without words of its own is at least said to be one.
Html worded_code(const View& view, const std::string& prefix, const std::string& code) {
    return view.translate.has(prefix + code)
               ? view.translate(prefix + code)
               : view.translate(prefix + "other", {html("<code>{}</code>", {code})});
}

Html rollout_help(const View& view, const Problem& alert) {
    const auto command = [](const std::string& words) {
        return html("<code>tapline-central rollout {}</code><br>", {words});
    };
    const Html skip = command("resume --skip " + in_shell_quotes(alert.subject));
    Html help =
        verbatim(alert.detail) + view.translate("help." + alert.kind, {command("resume"), skip});
    if (alert.can_roll_back) {
        help += " " + view.translate("rollout.or_roll_back") +
                html(" <code>tapline-central rollout rollback</code>");
    }
    return help;
}

/// Returns the translated detail of an alert, and its remedy.
std::pair<Html, Html> detail_and_help(const View& view, const Problem& alert) {
    const auto& translate = view.translate;
    if (alert.kind == "quarantine") {
        return {code_text(view, "why", alert.detail), code_text(view, "fix", alert.detail)};
    }
    if (alert.kind == "rollout_failed" || alert.kind == "rollout_paused") {
        return {Html(), rollout_help(view, alert)};
    }
    if (alert.kind == "pending" && view.may(Role::approve)) {
        return {Html(), translate("approve.about")};
    }
    if (alert.kind == "gap" && !view.charges()) {
        return {Html(alert.detail), translate("help.gap_recording")};
    }
    Html help = translate(
        "help." + (alert.kind == "unread" ? std::string(health::code_of(alert)) : alert.kind),
        {alert.advice}
    );
    if (alert.kind == "flagged") {
        return {
            translate.term("flag.", alert.detail),
            translate.term("advice.", alert.detail) + " " + help};
    }
    // A gap has a button instead, and a device's advice includes its command.
    const std::string command = health::command_of(alert);
    if (!command.empty() && alert.kind != "gap" && !health::has_own_remedy(alert)) {
        help += html(" <code>{}</code>", {command});
    }
    return {alert.kind == "clock" ? translate.duration(-alert.margin) : Html(alert.detail), help};
}

/// Returns the address of the page that has the details, or "" if there is none.
std::string details_address(const Problem& alert) {
    if (!alert.device.empty()) {
        return "/device?name=" + url_encoded(alert.device);
    }
    const std::string key = url_encoded(alert.key);
    const std::map<std::string_view, std::string> by_part{
        {"quarantine", "/quarantine?code=" + key},
        {"flags", "/pours?show=unseen&flag=" + key},
        {"gaps", "/gap?id=" + key},
        {"changes", "/change?id=" + key},
        {"outages", "/pours?flag=booked_by_backend"},
        {"kegs", "/kegs"},
        {"rollout", "/rollout"}};
    const auto found = by_part.find(health::find_kind(alert.kind)->part);
    return found == by_part.end() ? "" : found->second;
}

/// Returns the address of the list that has all alerts of this kind.
std::string list_address(const Problem& alert, const std::string& link) {
    if (alert.kind == "flagged") {
        return "/pours?show=unseen";
    }
    // Gaps have no list. The next one appears when one is marked as seen.
    if (alert.kind == "gap") {
        return link;
    }
    if (link.starts_with("/device")) {
        return "/devices?need=" + alert.kind;
    }
    if (link.starts_with("/change")) {
        return "/changes";
    }
    return link.empty() ? "/bars" : link.substr(0, link.find('?'));
}

Html pending_line(const View& view, const Problem& first, std::int64_t more) {
    const Html what = more == 0 ? view.translate("need.pending", {first.subject})
                                : view.translate("approve.waiting", {more + 1});
    return html(
        "<b>{}</b> <div class='note'>{} {}</div>",
        {link_to("/approve", what),
         severity_badge(view, health::severity_of(first)),
         link_to("/approve", view.translate("approve.button"))}
    );
}

Html alert_line(const View& view, const Problem& alert, std::int64_t more) {
    if (alert.kind == "pending" && view.path == "/" && (more > 0 || view.may(Role::approve))) {
        return pending_line(view, alert, more);
    }
    const auto& translate = view.translate;
    auto [detail, help] = detail_and_help(view, alert);
    const Html what = translate(
        "need." + alert.kind,
        {alert.kind == "unread" ? translate("part." + alert.subject) : Html(alert.subject),
         detail,
         translate.duration(alert.margin)}
    );
    Html where = alert.bar;
    const Html dot = where.empty() ? "" : " · ";
    if (alert.kind == "outage") {
        where += time_ago(view, alert.since);
    } else if (alert.since.known()) {
        where += dot + html(
                           "<span data-age='{}'><span>{}</span></span>",
                           {translate.duration(view.now.utc_s - alert.since.utc_s),
                            translate("needs.since", {time_ago(view, alert.since)})}
                       );
    } else if (alert.kind == "keg_low") {
        where += dot + translate("kegs.lasts", {translate.duration(alert.margin)});
    }
    const std::string link = details_address(alert);
    if (more > 0) {
        help += html(
            "<br><b>{}</b>",
            {link_to(list_address(alert, link), translate("needs.more", {translate.number(more)}))}
        );
    }
    const bool linked = !link.empty() && view.path == "/";
    return html(
        "<b>{}</b> <div class='note'>{} {}</div> <div class='remedy'>{}</div>",
        {linked ? link_to(link, what) : what,
         severity_badge(view, health::severity_of(alert)),
         where,
         help}
    );
}

}  // namespace

Html alert_list(
    const View& view,
    const std::vector<Problem>& alerts,
    const std::map<std::string, std::int64_t>& counts
) {
    const std::vector<bool> featured = choose_featured(alerts, featured_problems);
    Html lines;
    std::map<std::string, std::int64_t> shown;
    for (std::size_t i = 0; i < alerts.size(); ++i) {
        const Problem& alert = alerts[i];
        const std::int64_t place = ++shown[alert.kind];
        const bool is_last = place == std::ranges::count(alerts, alert.kind, &Problem::kind);
        const auto all = counts.find(alert.kind);
        lines += html(
            "<li data-need='{}' class='{}{}'>{}</li>",
            {alert.kind,
             severity_name(health::severity_of(alert)),
             featured[i] ? "" : " rest",
             alert_line(view, alert, is_last && all != counts.end() ? all->second - place : 0)}
        );
    }
    return lines.empty() ? html("<p class='well'>{}</p>", {view.translate("needs.nothing")})
                         : html("<ol class='needs'>{}</ol>", {lines});
}

Html unchecked_text(const View& view, const std::vector<std::string>& ids) {
    Html text;
    for (const std::string& id : ids) {
        text += Html(text.empty() ? "" : "; ") + worded_code(view, "check.", id);
    }
    return text;
}

Html accepted_text(const View& view, const std::vector<std::string>& codes) {
    Html text;
    for (const std::string& code : codes) {
        const bool is_kind = health::find_kind(code) != nullptr &&
                             !view.translate.has("accepted." + code) &&
                             !view.translate.has("short." + code);
        text += Html(text.empty() ? "" : "; ") +
                (is_kind ? view.translate("need." + code, {"…", "…", "…"})
                 : view.translate.has("short." + code) ? view.translate("short." + code)
                                                       : worded_code(view, "accepted.", code));
    }
    return text;
}

Html problem_summary(const View& view, const Findings& findings) {
    std::vector<Problem> alerts = findings.alerts;
    int pending = 0;
    std::erase_if(alerts, [&pending](const Problem& alert) {
        return alert.kind == "pending" && ++pending > 1;
    });
    Html list = alert_list(view, alerts, findings.counts);
    Html notes;
    if (!findings.unchecked.empty()) {
        notes += html(
            "<p class='note' id='unchecked'>{}</p>",
            {view.translate("needs.unchecked", {unchecked_text(view, findings.unchecked)})}
        );
    }
    if (!findings.accepted.empty()) {
        notes += html(
            "<p class='note' id='accepted'>{}</p>",
            {view.translate("needs.accepted", {accepted_text(view, findings.accepted)})}
        );
    }
    if (findings.alerts.empty()) {
        return (findings.unchecked.empty() ? list : paragraph(view.translate("needs.none_found"))) +
               notes;
    }
    Html badges;
    std::int64_t total = 0;
    auto merged = findings.further_pending;
    for (const auto& [severity, all] : findings.severities) {
        const std::int64_t count = all - merged[severity];
        badges += count == 0
                      ? Html()
                      : severity_badge(view, severity, ": " + view.translate.number(count)) + " ";
        total += count;
    }
    const Html toggle =
        disclosure(view, "needs", view.translate("needs.all", {view.translate.number(total)}), {});
    // The style sheet shortens the list, so that a printout has all of it.
    return html("<p class='counts'>{}</p>", {badges}) +
           (is_disclosed(view, "needs") ? toggle + list
                                        : html("<div class='brief'>{}{}</div>", {list, toggle})) +
           notes;
}

}  // namespace tapline::page
