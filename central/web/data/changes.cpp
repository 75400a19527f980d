#include "central/web/data/changes.hpp"

#include <algorithm>

#include "central/ops/change/report.hpp"
#include "central/ops/change/review.hpp"
#include "central/ops/change/status_text.hpp"
#include "central/ops/plan/legacy_record.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/web/data/read.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"

namespace tapline::change {
TAPLINE_JSON_WITH_DEFAULTS(LockWarnings, unusable, read_only, rows_locked, grows_with)
}  // namespace tapline::change

namespace tapline::page {

TAPLINE_JSON_WITH_DEFAULTS(
    ChangeSummary, id, title, state, at, window_from, window_until, origin, rehearsal_failed
)
TAPLINE_JSON_WITH_DEFAULTS(
    ChangeDetails,
    digest,
    way_back,
    failure,
    next,
    review,
    locks,
    sql,
    report,
    clipped,
    people,
    events,
    rejection
)

namespace {

constexpr std::string_view copies_sql =
    "SELECT change_id, summary, origin FROM tapline.change_copy"
    " ORDER BY origin DESC, change_id DESC LIMIT $1";
constexpr std::string_view details_sql =
    "SELECT details FROM tapline.change_copy WHERE change_id = $1 AND origin = $2";
// A machine with an outdated copy of the directory must not overwrite what is newer.
constexpr std::string_view save_copy_sql = R"sql(
INSERT INTO tapline.change_copy AS c (change_id, changed_at, summary, details, origin)
VALUES ($1, coalesce(nullif($2, '')::timestamptz, '-infinity'), $3, $4, $5)
ON CONFLICT (change_id, origin) DO UPDATE
SET changed_at = excluded.changed_at, summary = excluded.summary, details = excluded.details
WHERE c.changed_at <= excluded.changed_at OR $2 = ''
)sql";

/// "unknown" sorts as the newest, so that a damaged record is never left out of a list.
std::string origin_of_broken(const std::string& directory, const std::string& id) {
    try {
        const change::Record record(directory, id, {}, change::Record::Trust::any);
        return record.events().empty() ? "unknown" : record.events().front().at;
    } catch (const Error&) {
        return "unknown";
    }
}

/// nullopt: it is a change of another database.
std::optional<ChangeSummary> summary_of(
    const std::string& directory, const std::string& id, std::string_view database
) {
    try {
        const change::Record record(directory, id, {});
        const change::Change found = change::fold(record);
        const change::Plan& plan = found.planned();
        if (plan.database != database) {
            return std::nullopt;
        }
        // Asking takes the lock for a moment, so it is done only where the answer matters.
        const bool begun = found.is_running();
        const bool turned = found.is_rolling_back();
        std::string state(to_string(found.state));
        if ((begun || turned) && !change::Lock::is_at_work(directory, id)) {
            state = "cut";
        } else if (turned) {
            state = "recovering";
        } else if (found.rejection) {
            state = "rejected";
        }
        return ChangeSummary{
            id,
            printable(plan.title),
            std::move(state),
            record.events().back().at,
            plan.window.from,
            plan.window.until,
            true,
            record.events().front().at,
            false,
            found.is_stopped_by_rehearsal()};
    } catch (const Error& error) {
        if (error.code() != "record_broken") {
            throw;
        }
        // Nothing in it can be believed, so nothing of it is shown.
        return ChangeSummary{id, "", "broken", "", "", "", true, origin_of_broken(directory, id)};
    }
}

std::vector<ChangeSummary> changes_here(
    pg::Session& session, const std::string& directory, std::size_t most
) {
    const pg::Result database = session.run("SELECT current_database()");
    const std::vector<std::string> ids = change::list_changes(directory);
    std::vector<ChangeSummary> found;
    for (auto id = ids.rbegin(); id != ids.rend() && found.size() < most; ++id) {
        if (auto summary = summary_of(directory, *id, database[0].text(0))) {
            found.push_back(std::move(*summary));
        }
    }
    return found;
}

/// True if it was too long. It ends with a whole line, so that no character is split.
bool clip(std::string& text) {
    const bool too_long = text.size() > max_change_text_bytes;
    if (too_long) {
        text.resize(text.rfind('\n', max_change_text_bytes) + 1);
        text += "…\n";
    }
    return too_long;
}

std::string event_name(const change::Change& found, const change::Event& event) {
    if (event.kind() == change::EventKind::rehearsed && !event.data.value("passed", false)) {
        return "rehearsal_failed";
    }
    return event.kind() == change::EventKind::abandoned && found.rejection ? "rejected"
                                                                           : event.event;
}

ChangeDetails details_of(const std::string& directory, const ChangeSummary& summary) {
    ChangeDetails details;
    if (summary.state == "broken") {
        return details;
    }
    const change::Record record(directory, summary.id, {});
    const auto& events = record.events();
    const change::Change found = change::fold(summary.id, events);
    const bool cut = summary.state == "cut";
    details.digest = found.planned().digest;
    details.way_back = !found.rehearsal                    ? "unknown"
                       : found.rehearsal->downgrade_proven ? "downgrade"
                                                           : "restore";
    const bool recovering = summary.state == "recovering";
    details.failure = recovering ? "" : found.failure.message;
    if (summary.rehearsal_failed) {
        details.failure = change::strip_error_detail(found.rehearsal_failure);
    }
    if (found.rejection) {
        details.rejection = found.rejection->by.who + ": " + found.rejection->comment;
    }
    details.next =
        recovering ? "wait: it is being rolled back" : change::next_among(directory, found, cut);
    details.review = change::review_text(record, found, change::ReviewDetail::full);
    details.locks = change::lock_warnings(record);
    details.report = change::report_markdown(found, events, cut, details.next, recovering) +
                     change::review_sections(record, found);
    details.sql = change::read_record_file(record.file("plan.sql"));
    details.clipped = clip(details.sql);
    details.clipped |= clip(details.review);
    clip(details.report);
    for (const std::string_view role : change::roles) {
        const auto person = found.people.find(role);
        details.people[std::string(role)] = person == found.people.end() ? "" : person->second.who;
    }
    for (auto i = events.size() - std::min(events.size(), rows_per_page); i < events.size(); ++i) {
        details.events.push_back({events[i].at, event_name(found, events[i]), events[i].who});
    }
    return details;
}

ChangeDetails read_copied_details(pg::Session& session, const ChangeSummary& summary) {
    const auto json = parse_json(session.query(details_sql, summary.id, summary.origin)[0].text(0));
    auto details = json.get<ChangeDetails>();
    if (!json.contains("locks")) {
        details.locks = change::legacy::lock_warnings(details.review);
    }
    return details;
}

}  // namespace

std::vector<ChangeSummary> read_changes(
    pg::Session& session, const std::string& directory, std::size_t most
) {
    std::vector<ChangeSummary> all = changes_here(session, directory, most);
    for (const pg::Row row : session.query(copies_sql, static_cast<std::int64_t>(most))) {
        auto copy = parse_json(row.text(1)).get<ChangeSummary>();
        const auto same_id = std::ranges::find(all, copy.id, &ChangeSummary::id);
        copy.id_is_taken = same_id != all.end();
        if (!copy.id_is_taken || same_id->origin != copy.origin) {
            all.push_back(std::move(copy));
        }
    }
    std::ranges::sort(all, std::greater(), [](const ChangeSummary& one) {
        return one.origin + one.id;
    });
    all.resize(std::min(all.size(), most));
    for (ChangeSummary& summary : all) {
        summary.at = in_zone(session, summary.at);
    }
    return all;
}

std::pair<ChangeSummary, ChangeDetails> read_change(
    pg::Session& session, const std::string& directory, const std::string& id
) {
    auto all = read_changes(session, directory, max_changes);
    const auto summary = std::ranges::find(all, id, &ChangeSummary::key);
    if (summary == all.end()) {
        throw Error(
            ErrorKind::usage,
            "not_found",
            "there is no recent change " + printable(id),
            "`tapline-central change list` lists all changes"
        );
    }
    ChangeDetails details =
        summary->here ? details_of(directory, *summary) : read_copied_details(session, *summary);
    summary->window_from = in_zone(session, summary->window_from);
    summary->window_until = in_zone(session, summary->window_until);
    for (auto& event : details.events) {
        event.at(0) = in_zone(session, event.at(0));
    }
    return {*summary, std::move(details)};
}

void copy_changes(pg::Session& session, const std::string& directory) {
    std::map<std::string, std::string> copies;
    for (const pg::Row row : session.query(copies_sql, std::int64_t{max_changes})) {
        copies.emplace(std::string(row.text(0)).append(row.text(2)), row.text(1));
    }
    for (const ChangeSummary& summary : changes_here(session, directory, max_changes)) {
        const std::string& copy = copies[summary.id + summary.origin];
        // Its origin may be damaged, too, and such a copy would outlast the repair.
        if (summary.state == "broken" && copy.empty()) {
            continue;
        }
        if (const std::string text = json_text<nlohmann::json>(summary); text != copy) {
            session.query(
                save_copy_sql,
                summary.id,
                summary.at,
                text,
                json_text<nlohmann::json>(details_of(directory, summary)),
                summary.origin
            );
        }
    }
}

}  // namespace tapline::page
