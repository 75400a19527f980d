#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "central/web/text/qr_code.hpp"
#include "central/web/views/device_forms.hpp"
#include "central/web/views/views.hpp"
#include "common/natural_order.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

Html device_state(const View& view, const Device& device, const health::DeviceRules& rules) {
    auto problems = rules.open_problems_of(device);
    if (problems.empty()) {
        const bool online = device.is_in_service() && device.is_online(view.now);
        return view.translate.term(
            "status.",
            online                                                            ? "online"
            : device.is_in_service() && device.is_off_until_opening(view.now) ? "off"
                                                                              : device.status
        );
    }
    rank_problems(problems);
    return html(
        "<span class='badge {}'>{}</span>",
        {severity_name(health::severity_of(problems.front())), troubles_in_short(view, problems)}
    );
}

/// A user revision replaces the built-in one, on which it is based.
Versions versions_of(const DashboardData& dashboard, const std::string& device) {
    const auto found = dashboard.versions.find(device);
    Versions versions = found == dashboard.versions.end() ? Versions() : found->second;
    if (!dashboard.rollout) {
        return versions;
    }
    std::set<std::string> heads;
    for (const rollout::JournalStatus& status : dashboard.rollout->overview.journals) {
        if (status.journal.device == device) {
            heads.insert(
                status.journal.head.empty()
                    ? versions.journal
                    : dashboard.rollout->overview.plan.title_of(status.journal.head)
            );
        }
    }
    return {versions.agent, heads.empty() ? versions.journal : joined(heads), versions.taps};
}

Html revision_label(const View& view, const std::string& revision) {
    return view.translate.term("revision.", revision);
}

/// One link for each kind of trouble that some device has.
Html trouble_links(const View& view, const Findings& findings) {
    Html links;
    for (const std::string_view name : health::device_kinds) {
        const std::string kind(name);
        if (findings.counts.contains(kind)) {
            links += Html(links.empty() ? "" : " · ") +
                     link_to("/devices?need=" + kind, view.translate("short." + kind));
        }
    }
    return links.empty() ? links : paragraph(view.translate("devices.only", {links}));
}

/// Central hears only what a hello says, so the section names the time of that.
Html last_report(const View& view, const DeviceDetails& details) {
    const auto& translate = view.translate;
    const Device& device = details.device;
    const Html room =
        !device.free_bytes
            ? translate("time.unknown")
            : translate(
                  "device.free",
                  {translate.number(*device.free_bytes >> 20),
                   translate.term(
                       "room.", std::string(health::free_space_level(*device.free_bytes))
                   )}
              );
    Html facts = fact(translate("column.heard"), time_ago(view, device.heard));
    if (device.heard.known()) {
        facts += fact(translate("column.waiting"), translate.number(device.unsent));
        facts += fact(translate("device.room"), room);
        facts += fact(translate("column.keeps"), keep_time(view, details.keeps, device.name));
    }
    if (const std::int64_t offset_s = device.clock_offset_s; offset_s != 0) {
        const Html span = translate.duration(std::abs(offset_s));
        facts += fact(
            translate("device.clock"),
            translate(offset_s > 0 ? "clock.ahead" : "clock.behind", {span})
        );
    }
    facts += fact(translate("device.examined"), time_ago(view, details.examined));
    return html("<dl>{}</dl>", {facts}) + note(translate(
                                              "device.more",
                                              {html("<code>tapline-agent status</code>"),
                                               html("<code>tapline-agent doctor</code>")}
                                          ));
}

Html identity(const View& view, const DeviceDetails& details) {
    const auto& translate = view.translate;
    Html facts = fact(translate("column.bar"), bar_name(view, details.device.bar));
    facts += fact(
        translate("device.taps"),
        details.taps.empty() ? translate("device.every_tap") : Html(details.taps)
    );
    facts += fact(translate("device.access"), translate.term("status.", details.device.status));
    facts += fact(translate("device.certificate"), time_of(details.certificate_until));
    facts += fact("tapline-agent", details.agent_version);
    for (const JournalLine& journal : details.journals) {
        facts += fact(
            translate("device.journal", {revision_label(view, journal.revision)}),
            html("{}<br>{}", {journal.id, time_of(journal.reported)})
        );
    }
    if (details.rollout) {
        facts += device_revision_facts(view, details.rollout->overview, details.device.name);
    }
    const bool offered = view.may(Role::approve) && details.device.status != "retired";
    return html("<dl>{}</dl>", {facts}) +
           (offered
                ? paragraph(link_to(
                      "/enrol?name=" + url_encoded(details.device.name), translate("enrol.again")
                  ))
                : Html());
}

Html last_pours(const View& view, const DeviceDetails& details) {
    Table pours(
        view, {"column.poured_at", "column.arrived", "#column.ml", "$#column.money", "#column.seq"}
    );
    for (const PourLine& pour : details.pours) {
        pours.add(
            {time_of(pour.poured),
             time_of(pour.arrived),
             written_volume(view, pour.volume_ml),
             view.money(pour.cents),
             link_to(charge_address(pour.receipt), pour.id)}
        );
    }
    return html("<div class='rows'>{}</div>", {pours.whole("pours.none")});
}

}  // namespace

Html shared_tap_warnings(const View& view, const std::vector<fleet::SharedTap>& taps) {
    Html text;
    for (const auto& [tap, controller] :
         std::span(taps).first(std::min(taps.size(), rows_per_page))) {
        text +=
            paragraph(warning(view.translate("device.tap_in_use", {tap, device_link(controller)})));
    }
    return text.empty() ? text : text + paragraph(view.translate("device.shared_tap"));
}

Html troubles_in_short(const View& view, const std::vector<Problem>& alerts) {
    Html troubles;
    std::string_view last;
    for (const Problem& alert : alerts) {
        if (std::exchange(last, alert.kind) != alert.kind) {
            troubles += Html(troubles.empty() ? "" : "; ") + view.translate("short." + alert.kind);
        }
        if (alert.kind == "certificate") {
            troubles +=
                "; " +
                view.translate("bars.certificate_ends", {html("<time>{}</time>", {alert.detail})});
        }
    }
    return troubles;
}

std::vector<const Device*> selected_devices(const View& view, const DashboardData& dashboard) {
    const std::string kind = view.query.text("need");
    const std::string part = fold_case(view.query.trimmed("find"));
    const auto only_bar =
        view.query.has("bar") ? std::optional(view.query.text("bar")) : std::nullopt;
    const health::DeviceRules rules(dashboard);
    std::vector<std::pair<Urgency, const Device*>> ranked;
    for (const Device& device : dashboard.devices) {
        const bool found = part.empty() || fold_case(device.name).find(part) != std::string::npos ||
                           fold_case(device.bar).find(part) != std::string::npos;
        if (!found || (only_bar && device.bar != *only_bar)) {
            continue;
        }
        const auto alerts = rules.open_problems_of(device);
        const auto alert =
            kind.empty() ? alerts.begin() : std::ranges::find(alerts, kind, &Problem::kind);
        if (alert != alerts.end()) {
            ranked.emplace_back(urgency_of(*alert), &device);
        } else if (kind.empty()) {
            ranked.emplace_back(Urgency{INT64_MAX}, &device);
        }
    }
    std::ranges::sort(ranked, [](const auto& a, const auto& b) {
        return a.first != b.first ? a.first < b.first
                                  : natural_less(a.second->name, b.second->name);
    });
    std::vector<const Device*> devices;
    devices.reserve(ranked.size());
    for (const auto& [urgency, device] : ranked) {
        devices.push_back(device);
    }
    return devices;
}

Page devices_page(
    const View& view,
    const DashboardData& dashboard,
    const Findings& findings,
    const std::vector<const Device*>& devices,
    const KeepTimes& keeps
) {
    const auto& translate = view.translate;
    const Slice slice = slice_of(view, devices.size());
    Table table(
        view,
        {"column.device",
         "column.bar",
         "column.state",
         "column.tap",
         "column.agent",
         "column.revision",
         "column.heard",
         "#column.waiting",
         "#column.keeps"}
    );
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const Device& device = *devices[i];
        const Versions versions = versions_of(dashboard, device.name);
        table.add(
            {device_link(device.name),
             bar_name(view, device.bar),
             device_state(view, device, health::DeviceRules(dashboard)),
             versions.taps,
             versions.agent.substr(0, versions.agent.find('+')),
             revision_label(view, versions.journal),
             time_ago(view, device.heard),
             translate.number(device.unsent),
             keep_time(view, keeps, device.name)}
        );
    }
    const Html search = html(
        "<form action='/devices' role='search'><label>{}<input name='find' value='{}' "
        "autocapitalize='none'></label><button>{}</button></form>",
        {translate("devices.find"), view.query.text("find"), translate("devices.search")}
    );
    const Html enrol = view.may(Role::approve)
                           ? paragraph(
                                 link_to("/enrol", translate("part.enrol")) +
                                 (findings.counts.contains("pending")
                                      ? " · " + link_to("/approve", translate("part.approve"))
                                      : Html())
                             )
                           : Html();
    const Html list =
        table.whole(dashboard.unread.contains("devices") ? "frame.unread" : "devices.none");
    Html title = translate("part.devices");
    if (view.query.has("bar")) {
        const std::string name = view.query.text("bar");
        title += ": " + (name.empty() ? translate("bars.unnamed") : Html(name));
    }
    if (const std::string key = "short." + view.query.text("need"); translate.has(key)) {
        title += ": " + translate(key);
    }
    return {
        title,
        html(
            "{}<section>{}{}{}</section>",
            {enrol, search + trouble_links(view, findings), list, slice.links}
        )};
}

Page device_page(const View& view, const DeviceDetails& details) {
    const auto& translate = view.translate;
    auto alerts = health::problems_of(details.device, view.now, details.held);
    if (const auto stopped = health::rollout_problem(details.rollout);
        stopped && details.rollout->overview.pause->failed_device == details.device.name) {
        alerts.push_back(*stopped);
    }
    rank_problems(alerts);
    Html others;
    if (std::ranges::count(alerts, "clock", &Problem::kind) > 0) {
        others += view.may(Role::settle) ? form(
                                               view,
                                               "/device/clock-seen",
                                               hidden("name", details.device.name),
                                               translate("clock.seen")
                                           )
                                         : needs_role(view, Role::settle);
    }
    others += shared_tap_warnings(view, details.shared_taps);
    if (details.device.pending_since.known() && view.may(Role::approve)) {
        others += form(
            view,
            "/device/approve",
            hidden("name", details.device.name),
            translate("approve.button")
        );
    }
    if (const std::string key = "device." + details.device.status;
        translate.has(key) && alerts.empty()) {
        others += paragraph(warning(translate(key)));
    }
    if (details.held) {
        others += paragraph(translate("device.held"));
    }
    if (details.quarantined > 0) {
        others += paragraph(link_to(
            "/quarantine", translate("device.quarantined", {translate.number(details.quarantined)})
        ));
    }
    Html body = section(
        view,
        "needs",
        alerts.empty() && !others.empty() ? others : alert_list(view, alerts) + others
    );
    body += section(view, "report", last_report(view, details));
    body += section(view, "identity", identity(view, details));
    const Html forms = device_forms(view, details);
    body += forms + section(view, "pours", last_pours(view, details));
    return {details.device.name, body, forms.empty()};
}

Page enrol_page(const View& view, const Html& bar_field) {
    const auto& translate = view.translate;
    const Html fields = html(
                            "<label>{}<input name='name' value='{}' required maxlength='64' "
                            "autocapitalize='none'></label>",
                            {translate("column.device"), view.query.text("name")}
                        ) +
                        bar_field + input(translate("enrol.taps"), "taps", "");
    return {
        translate("part.enrol"),
        html(
            "<section>{}{}</section>",
            {view.query.has("name") ? html("<p class='callout'>{}</p>", {translate("enrol.about")})
                                    : paragraph(translate("enrol.new")),
             form(view, "/enrol", fields, translate("enrol.button"))}
        )};
}

Page token_page(const View& view, const std::string& name, const actions::DeviceToken& made) {
    const auto& [token, command, invitation, shared_taps] = made;
    const bool taken = invitation.replaces_device;
    const auto& translate = view.translate;
    return {
        translate("enrol.token", {name}),
        html(
            "<section>{}{}<p>{} {}</p>{}<p><code id='token'>{}</code></p><p>{} "
            "<code>{}</code></p><p>{}</p></section>",
            {taken ? html("<p role='alert'>{}</p>", {warning(translate("enrol.taken", {name}))})
                   : Html(),
             shared_tap_warnings(view, shared_taps),
             translate("enrol.valid", {token_minutes}),
             taken ? translate("enrol.about") : Html(),
             qr_code(token, translate("enrol.token", {name})),
             token,
             translate("enrol.how"),
             command,
             device_link(name)}
        )};
}

}  // namespace tapline::page
