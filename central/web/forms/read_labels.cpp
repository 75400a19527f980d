#include "central/web/forms/read_labels.hpp"

#include <map>
#include <mutex>

#include "central/db/settling_rules/choose.hpp"
#include "central/web/data/read.hpp"
#include "common/error.hpp"

namespace tapline::page {

namespace {

constexpr std::string_view local_times_sql =
    "SELECT us, to_timestamp(us / 1000000) FROM unnest($1::bigint[]) us WHERE us IS NOT NULL";

const bar::Rules& visible_rules(const View& view, const bar::Rules& rules) {
    if (view.may(Role::settle) || rules.guests.empty()) {
        return rules;
    }
    // A session refers to the statements that it has prepared, so a copy lives as long as its
    // original: until the process ends.
    static std::mutex mutex;
    static std::map<const bar::Rules*, bar::Rules> without_names;
    const std::lock_guard lock(mutex);
    const auto [copy, is_new] = without_names.try_emplace(&rules, rules);
    if (is_new) {
        copy->second.guests.sql.clear();
    }
    return copy->second;
}

}  // namespace

const bar::Rules* rules_for(const View& view, pg::Session& session) {
    const bar::Situation situation = bar::inspect_schema(session);
    const bar::Rules* rules = bar::readable(situation.rules, situation.schema);
    return rules == nullptr ? nullptr : &visible_rules(view, *rules);
}

pours::Store store_for(const View& view, pg::Session& session) {
    return {session, visible_rules(view, pours::Store(session).rules())};
}

LocalTimes read_local_times(
    const View& view, pg::Session& session, const std::vector<std::optional<std::int64_t>>& times_us
) {
    pg::ArrayBuilder array;
    for (const auto& time_us : times_us) {
        array.integer(time_us);
    }
    const pg::Transaction zone_scope(session);
    session.query("SELECT set_config('TimeZone', $1, true)", view.zone);
    LocalTimes times;
    for (const pg::Row row : session.query(local_times_sql, array)) {
        times[row.integer(0)] = when_of(row.text(1));
    }
    return times;
}

Labels read_labels(
    const View& view,
    pg::Session& session,
    const std::vector<std::string>& guest_ids,
    const std::vector<std::string>& keg_ids
) {
    Labels labels;
    try {
        if (const bar::Rules* rules = rules_for(view, session)) {
            labels.shows_names = !rules->guests.empty();
            labels.guests = pours::guest_names(session, *rules, guest_ids);
            labels.beers = pours::beer_names(session, *rules, keg_ids);
            labels.kegs_on_tap = pours::kegs_on_tap(session, *rules, max_kegs);
        }
    } catch (const Error& error) {
        // A migration may lock the tables, or the rules may be broken. The page then shows keys.
        if (error.kind() != ErrorKind::pg && error.code() != "bad_rules") {
            throw;
        }
    }
    return labels;
}

}  // namespace tapline::page
