#include <algorithm>
#include <map>
#include <set>

#include "central/web/views/views.hpp"
#include "common/natural_order.hpp"

namespace tapline::page {

namespace {

constexpr std::size_t devices_per_reason = 3;

std::string reported_revision(const rollout::JournalState& journal) {
    return journal.journal_id.empty() ? "–" : rollout::display_name(journal.head);
}

Html rollout_reason(const View& view, rollout::Reason reason) {
    return view.translate.term("rollout.", rollout::to_string(reason));
}

/// Adds the agent's own message, which is English in every language.
Html journal_status(const View& view, const rollout::JournalStatus& status) {
    const bool has_message =
        status.reason == rollout::Reason::failed || status.reason == rollout::Reason::waiting;
    return rollout_reason(view, status.reason) +
           (has_message ? verbatim(status.journal.attempt.message) : Html());
}

Html revision_counts_table(const View& view, const rollout::Overview& overview) {
    Table table(view, {"column.revision", "#part.devices"});
    const std::size_t shown = std::min(overview.counts.size(), rows_per_page);
    for (const auto& [revision, devices] : std::span(overview.counts).first(shown)) {
        table.add(
            {link_to(
                 "/rollout?revision=" + url_encoded(revision), overview.plan.title_of(revision)
             ),
             view.translate.number(devices)}
        );
    }
    return table.whole("devices.none") + (shown < overview.counts.size() ? note("…") : Html());
}

Html reasons_table(const View& view, const rollout::Overview& overview) {
    using Names = std::set<std::string_view, decltype(&natural_less)>;
    std::map<rollout::Reason, Names> devices_by_reason;
    for (const auto& [journal, reason] : overview.journals) {
        if (reason != rollout::Reason::at_target) {
            devices_by_reason.try_emplace(reason, &natural_less)
                .first->second.insert(journal.device);
        }
    }
    Table table(view, {"column.why", "#part.devices", "column.which"});
    for (const auto& [reason, devices] : devices_by_reason) {
        const std::string list = std::string("/rollout?reason=") + rollout::to_string(reason);
        Html names;
        auto device = devices.begin();
        for (std::size_t i = 0; i < devices_per_reason && device != devices.end(); ++i, ++device) {
            names += Html(i == 0 ? "" : ", ") + device_link(std::string(*device));
        }
        table.add(
            {link_to(list, rollout_reason(view, reason)),
             view.translate.number(std::ssize(devices)),
             names + (device == devices.end() ? "" : ", …")}
        );
    }
    return devices_by_reason.empty()
               ? Html()
               : html(
                     "<h3>{}</h3>{}", {view.translate("rollout.others"), table.whole("list.none")}
                 );
}

Html rollout_journals_table(const View& view, const rollout::Overview& overview) {
    const std::string reason = view.query.text("reason");
    const std::string revision = view.query.text("revision");
    std::vector<const rollout::JournalStatus*> selected;
    for (const rollout::JournalStatus& status : overview.journals) {
        if ((reason.empty() || reason == rollout::to_string(status.reason)) &&
            (revision.empty() || revision == reported_revision(status.journal))) {
            selected.push_back(&status);
        }
    }
    std::ranges::stable_sort(selected, [](const auto* a, const auto* b) {
        return natural_less(a->journal.device, b->journal.device);
    });
    const Slice slice = slice_of(view, selected.size());
    Table table(view, {"column.device", "column.bar", "column.revision", "column.state"});
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const rollout::JournalState& journal = selected[i]->journal;
        table.add(
            {device_link(journal.device),
             bar_name(view, journal.bar),
             overview.plan.title_of(reported_revision(journal)),
             journal_status(view, *selected[i])}
        );
    }
    return html("<div class='rows'>{}</div>", {table.whole("list.none")}) + slice.links;
}

Html rollout_progress(const View& view, const rollout::Overview& overview) {
    const std::int64_t done = std::ranges::count(
        overview.journals, rollout::Reason::at_target, &rollout::JournalStatus::reason
    );
    const std::int64_t all = std::ssize(overview.journals);
    Html body = html(
        "<label class='progress'>{}<progress value='{}' max='{}'></progress></label>",
        {view.translate("rollout.progress", {done, all}), done, std::max<std::int64_t>(all, 1)}
    );
    if (const auto& pause = overview.pause) {
        body += paragraph(warning(
            pause->failed_device.empty()
                ? view.translate("rollout.paused_by", {person_name(pause->by)})
                : view.translate("rollout.stopped_by", {device_link(pause->failed_device)})
        ));
        body += verbatim(pause->reason) +
                (view.may(Role::approve)
                     ? form(view, "/rollout/resume", {}, view.translate("rollout.resume"))
                     : needs_role(view, Role::approve));
    } else if (overview.progress != rollout::Progress::done) {
        body += view.may(Role::settle)
                    ? form(view, "/rollout/pause", {}, view.translate("rollout.pause"))
                    : needs_role(view, Role::settle);
    }
    return overview.plan.rollouts.empty() ? Html() : body;
}

}  // namespace

Html rollout_summary(const View& view, const rollout::Overview& overview) {
    const std::string progress = std::string("progress.") + rollout::to_string(overview.progress);
    return paragraph(view.translate(
               progress, {view.translate.term("revision.", overview.plan.title_of(overview.target))}
           )) +
           html(
               "<div class='plain'>{}{}</div>",
               {revision_counts_table(view, overview), reasons_table(view, overview)}
           );
}

Html device_revision_facts(
    const View& view, const rollout::Overview& overview, const std::string& device
) {
    Html facts;
    for (const rollout::JournalStatus& status : overview.journals) {
        if (status.journal.device == device) {
            facts += fact(
                view.translate("column.revision"),
                html(
                    "{}<br> {}",
                    {link_to("/rollout", overview.plan.title_of(reported_revision(status.journal))),
                     journal_status(view, status)}
                )
            );
        }
    }
    return facts;
}

Page rollout_page(const View& view, const DashboardData& dashboard) {
    Html body;
    if (dashboard.rollout) {
        const rollout::Overview& overview = dashboard.rollout->overview;
        body = html(
                   "<section id='rollout'><h2>{}</h2>{}{}</section>",
                   {view.translate("part.progress"),
                    rollout_progress(view, overview),
                    rollout_summary(view, overview)}
               ) +
               section(view, "devices", rollout_journals_table(view, overview));
    } else if (dashboard.unread.contains("rollout")) {
        body = paragraph(warning(view.translate("frame.unread")));
    } else {
        body = paragraph(view.translate("progress.none"));
    }
    return {view.translate("part.rollout"), body, true};
}

}  // namespace tapline::page
