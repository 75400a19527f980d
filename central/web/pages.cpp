#include "central/web/pages.hpp"

#include <algorithm>
#include <charconv>

#include "central/db/access/environment.hpp"
#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ingest/settle/quarantine/quarantine_estimate.hpp"
#include "central/web/charge_pages.hpp"
#include "central/web/data/changes.hpp"
#include "central/web/data/exports.hpp"
#include "central/web/data/read.hpp"
#include "central/web/forms/passwords.hpp"
#include "central/web/forms/read_labels.hpp"
#include "central/web/views/device_forms.hpp"
#include "central/web/views/view_lost.hpp"
#include "central/web/views/view_taps.hpp"
#include "central/web/views/views.hpp"
#include "common/revision/embedded.hpp"

namespace tapline::page {

std::span<const revision::EmbeddedFile> embedded_style();

namespace {

/// A reading is kept for so many times as long as it took, up to longest_cache.
constexpr int rest_factor = 200;
constexpr std::chrono::milliseconds longest_cache{60'000};
/// Below so many devices a reading is too short to be worth a second connection.
constexpr std::size_t large_fleet = 1'000;

constexpr const char* icon_svg =
    "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'><path d='M3 1h10l-1.5 14h-7z' "
    "fill='#e9a21b'/><path d='M3 1h10l-.4 4h-9.2z' fill='#f6e7c6'/></svg>";

std::set<std::string> find_empty_tabs(const DashboardData& dashboard) {
    std::set<std::string> paths;
    const auto add = [&](const std::string& part, bool is_empty) {
        if (is_empty && !dashboard.unread.contains(part)) {
            paths.insert("/" + part);
        }
    };
    add("kegs", dashboard.charges && !dashboard.kegs_on_tap);
    add("rollout", !dashboard.rollout);
    add("changes", dashboard.changes.empty());
    return paths;
}

Labels labels_of(const View& view, pg::Session& session, const PourStory& story) {
    std::vector<std::string> guests;
    std::vector<std::string> kegs;
    std::vector<std::optional<std::int64_t>> times;
    for (const settle::Candidate& candidate : story.candidates) {
        guests.push_back(candidate.guest_id);
        kegs.push_back(candidate.keg_id);
        times.insert(times.end(), {candidate.from_us, candidate.until_us});
    }
    for (const settle::LostEntry& entry : story.lost) {
        const std::string& key = entry.named_key.empty() ? entry.current_key : entry.named_key;
        if (!key.empty()) {
            (entry.kind == settle::LostKind::guest ? guests : kegs).push_back(key);
        }
        times.insert(times.end(), {entry.from_us, entry.until_us});
    }
    for (const auto& [id, charge] : story.charges) {
        guests.push_back(charge.guest);
    }
    Labels labels = read_labels(view, session, guests, kegs);
    // A write-off may have to name a keg that is no longer on its tap.
    labels.kegs_on_tap.insert(labels.beers.begin(), labels.beers.end());
    labels.times = read_local_times(view, session, times);
    return labels;
}

/// The quarantine must stay readable while the bar's tables aren't.
std::vector<settle::LostEntry> read_lost_entries(pg::Session& session) {
    try {
        return settle::list_lost_entries(session);
    } catch (const Error&) {
        if (!session.is_open()) {
            throw;
        }
        return {};
    }
}

Page read_quarantine_page(const View& view, pg::Session& session) {
    const Fields& query = view.query;
    const auto kinds = health::read_quarantine_kinds(session);
    const auto pours = read_waiting(session, query.text("code"), query.number("after").value_or(0));
    PourStory story;
    story.lost = kinds.empty() ? story.lost : read_lost_entries(session);
    const bool needs_labels = query.has("code") || !story.lost.empty();
    const Labels labels = needs_labels ? labels_of(view, session, story) : Labels();
    Page page = quarantine_page(view, kinds, pours, labels, access::is_production(session));
    page.body = lost_section(view, story.lost, labels) + page.body;
    return page;
}

Page read_pour_page(const View& view, pg::Session& session, const Options& options) {
    const auto item = settle::find_quarantined(session, view.query.number("id").value_or(0));
    PourLine line = line_of(item.raw);
    line.arrived = when_of(in_zone(session, item.created_at));
    const auto from_here = read_waiting(session, "", item.id - 1);
    if (!from_here.empty() && from_here.front().id == item.id) {
        line.poured = from_here.front().poured;
    }
    auto decisions = settle::decisions_on(session, item.id);
    for (settle::PastDecision& past : decisions) {
        past.decided_at = in_zone(session, past.decided_at);
    }
    const Charges charges = item.state == "settled" ? read_charges(session, {item.id}) : Charges();
    PourStory story{item, line, decisions, charges};
    if (item.state == "waiting") {
        story.amounts_cents =
            settle::try_estimate_charge(session, item.id, {"", "", options.price_from_journal})
                .amounts_cents;
        story.lost = read_lost_entries(session);
        std::erase_if(story.lost, [&item](const auto& entry) {
            return !std::ranges::contains(entry.ids, item.id);
        });
    }
    if (item.state == "waiting" &&
        (item.code == settle::assignment_uncertain_code || item.code == settle::interrupted_code)) {
        story.candidates =
            settle::candidates_of(session, item.id, {"", "", options.price_from_journal});
    }
    if (item.state == "waiting" && item.code == "tap_not_yours") {
        std::int32_t tap = 0;
        std::from_chars(line.tap.data(), line.tap.data() + line.tap.size(), tap);
        story.shared_taps = fleet::find_shared_taps(session, item.controller, {tap});
    }
    story.labels = labels_of(view, session, story);
    return pour_page(view, story, access::is_production(session));
}

std::vector<std::string> named_in_bars(
    const Snapshot& snapshot, std::size_t begin, std::size_t end
) {
    std::vector<std::string> names;
    const auto& bars = snapshot.findings.bars;
    for (std::size_t bar = begin; bar < std::min(bars.size(), end); ++bar) {
        const BarState& state = bars[bar];
        for (std::size_t i = 0; i < std::min(state.troubled.size(), dashboard_devices_per_bar);
             ++i) {
            names.push_back(snapshot.dashboard.devices[state.troubled[i]].name);
        }
    }
    return names;
}

http::Response download_takings(const View& view, const DashboardData& dashboard) {
    if (const auto failed = dashboard.unread.find("yesterday"); failed != dashboard.unread.end()) {
        throw Error(
            ErrorKind::unreachable,
            "unread",
            failed->second.error,
            "use `tapline-central reconcile --day`"
        );
    }
    return csv_download(dashboard.yesterday.day(), local_csv(view, takings_csv(dashboard)));
}

}  // namespace

const Snapshot& Pages::snapshot(pg::Session& session) {
    const MonoTime began = system_clock().now_mono();
    if (began < fresh_until_) {
        return snapshot_;
    }
    DashboardData& dashboard = snapshot_.dashboard;
    pg::Session* second = dashboard.devices.size() >= large_fleet ? second_() : nullptr;
    dashboard = read_dashboard(session, second, options_.change.directory, idle_taps_);
    health::read_part(session, dashboard, "yesterday", [&] {
        read_devices_behind(session, dashboard);
    });
    dashboard.server_certificate_ends = options_.fleet_certificate_ends;
    dashboard.policy = options_.policy;
    snapshot_.findings = evaluate(dashboard);
    if (const std::chrono::milliseconds least(options_.settings.cache_s * 1'000);
        least.count() > 0) {
        const MonoTime now = system_clock().now_mono();
        fresh_until_ = now + std::clamp((now - began) * rest_factor, least, longest_cache);
    }
    return snapshot_;
}

void Pages::preload(pg::Session& session) {
    idle_taps_.read_activity(session, health::read_now(session).utc_s);
}

const Snapshot& Pages::background_snapshot(pg::Session& session) {
    const MonoTime fresh_until = fresh_until_;
    if (snapshot(session).dashboard.devices.size() < large_fleet) {
        fresh_until_ = fresh_until;
    }
    return snapshot_;
}

Page Pages::overview(View& view, pg::Session& session) {
    const auto& [dashboard, findings] = snapshot(session);
    view.now = dashboard.now;
    view.empty_tabs = find_empty_tabs(dashboard);
    if (view.path == "/bars") {
        // They join the snapshot, so that each is read once for everybody who looks.
        const Slice slice = slice_of(view, findings.bars.size());
        auto names = named_in_bars(snapshot_, slice.begin, slice.end);
        std::erase_if(names, [this](const std::string& name) {
            return snapshot_.dashboard.keeps.contains(name);
        });
        if (!names.empty()) {
            snapshot_.dashboard.keeps.merge(read_keep_times(session, names));
        }
        return bars_page(view, dashboard, findings);
    }
    if (view.path == "/rollout") {
        return rollout_page(view, dashboard);
    }
    if (view.path == "/kegs") {
        return kegs_page(view, dashboard);
    }
    if (view.path == "/devices") {
        const auto devices = selected_devices(view, dashboard);
        const Slice slice = slice_of(view, devices.size());
        std::vector<std::string> names;
        for (std::size_t i = slice.begin; i < slice.end; ++i) {
            names.push_back(devices[i]->name);
        }
        snapshot_.dashboard.versions = read_versions(session, names);
        return devices_page(view, dashboard, findings, devices, read_keep_times(session, names));
    }
    return dashboard_page(view, dashboard, findings);
}

Page Pages::page_for(View& view, pg::Session& session) {
    const std::string& path = view.path;
    const Fields& query = view.query;
    if (path == "/" || path == "/bars" || path == "/kegs" || path == "/devices" ||
        path == "/rollout") {
        return overview(view, session);
    }
    if (path == "/password") {
        return password_page(view);
    }
    view.now = read_now(session);
    if (path == "/device") {
        DeviceDetails details = read_device(session, query.text("name"), idle_taps_);
        details.bars = fleet::bar_names(session);
        return device_page(view, details);
    }
    if (path == "/approve") {
        return approval_page(
            view, fleet::waiting_devices(session, rows_per_page), fleet::bar_names(session)
        );
    }
    if (path == "/quarantine") {
        return read_quarantine_page(view, session);
    }
    if (path == "/pour") {
        return read_pour_page(view, session, options_);
    }
    if (path == "/pours") {
        return read_search_page(view, session);
    }
    if (path == "/charge") {
        return read_charge_page(view, session);
    }
    if (path == "/gap") {
        return read_gap_page(view, session);
    }
    if (path == "/changes") {
        return changes_page(view, read_changes(session, options_.change.directory, max_changes));
    }
    if (path == "/change") {
        const auto [summary, details] =
            read_change(session, options_.change.directory, query.text("id"));
        return change_page(view, summary, details);
    }
    if (path != "/enrol" && path != "/record") {
        refuse("not_found");
    }
    if (!view.may(Role::approve)) {
        refuse("role_too_low");
    }
    if (path == "/enrol") {
        return enrol_page(view, bar_input(view, fleet::bar_names(session)));
    }
    return read_record_page(view, session);
}

std::optional<http::Response> Pages::answer_at_once(RequestContext& context) {
    std::string_view target = context.request.target;
    const std::string_view path = take_until(target, '?');
    // The path goes into links.
    if (!is_local_target(path)) {
        refuse("not_found");
    }
    context.view.path = path;
    context.view.query = Fields(target);
    if (path == "/page.css") {
        return answer_with("text/css", std::string(embedded_style().front().body));
    }
    if (path == "/icon.svg" || path == "/favicon.ico") {
        return answer_with("image/svg+xml", icon_svg);
    }
    return context.view.query.has("lang") ? std::optional(choose_language(context.view))
                                          : std::nullopt;
}

http::Response Pages::answer(RequestContext& context, pg::Session& session) {
    View& view = context.view;
    if (view.path == "/login") {
        return redirect_to("/");
    }
    if (view.path == "/yesterday.csv") {
        return download_takings(view, snapshot(session).dashboard);
    }
    if (view.path == "/change.md") {
        return answer_with(
            "text/plain",
            read_change(session, options_.change.directory, view.query.text("id")).second.report
        );
    }
    const Page page = page_for(view, session);
    return answer_with(context, page, page.status);
}

}  // namespace tapline::page
