#include "central/schema/catalog/accepted.hpp"

#include <algorithm>

#include "central/db/level/schema_level.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/read.hpp"

namespace tapline::catalog {

namespace {

constexpr std::string_view read_sql =
    "SELECT object, digest FROM tapline.accepted_difference "
    "WHERE digest NOT LIKE 'withdrawn %' ORDER BY object, digest";
constexpr std::string_view list_sql =
    "SELECT object, reason, who, "
    "to_char(accepted_at AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"') "
    "FROM tapline.accepted_difference WHERE digest !~ '^(withdrawn|parsed) ' "
    "ORDER BY object, accepted_at";
// A digest is hex: with that word before it no difference has it any more, and the row is a record.
constexpr std::string_view withdraw_sql =
    "UPDATE tapline.accepted_difference SET "
    "digest = format('withdrawn %s %s', to_char(clock_timestamp() AT TIME ZONE 'UTC', "
    "'YYYY-MM-DD\"T\"HH24:MI:SS.US\"Z\"'), digest), "
    "reason = format('%s; withdrawn by %s (%s): %s', reason, session_user, $2::text, $3::text) "
    "WHERE object = $1 AND digest NOT LIKE 'withdrawn %' RETURNING digest !~ ' parsed '";
constexpr std::string_view write_sql =
    "INSERT INTO tapline.accepted_difference (object, digest, reason, who) "
    "VALUES ($1, $2, $3, $4) ON CONFLICT (object, digest) DO UPDATE SET reason = excluded.reason, "
    "who = excluded.who, accepted_at = excluded.accepted_at";

}  // namespace

AcceptedDifferences read_accepted(pg::Session& session) {
    AcceptedDifferences accepted;
    if (!level::has(session, level::Feature::accepted_drift)) {
        return accepted;
    }
    const pg::Result rows = session.run(read_sql);
    for (const pg::Row row : rows) {
        accepted.emplace(row.text(0), row.text(1));
    }
    return accepted;
}

std::vector<Finding> accept_rules(
    const std::set<std::string>& objects,
    const pg::ConnectOptions& connect,
    AcceptedDifferences& accepted
) {
    std::vector<Finding> rules;
    const Catalog live =
        std::ranges::any_of(objects, is_rule_name) ? read_catalog(connect) : Catalog();
    for (const std::string& name : objects) {
        if (auto rule = is_rule_name(name) ? find_rule(name, live) : std::nullopt) {
            accepted.emplace(name, rule_key(*rule));
            rules.push_back(std::move(*rule));
        }
    }
    return rules;
}

void write_accepted(
    pg::Session& session, const std::vector<Acceptance>& accepted, const std::string& who
) {
    for (const Acceptance& one : accepted) {
        if (is_rule_name(one.finding.object.text())) {
            session.query(write_sql, one.finding.object, rule_key(one.finding), one.reason, who);
            continue;
        }
        // The first is listed, and only the second fits a restored copy.
        for (const std::string& key : {digest(one.finding), parsed_digest(one.finding)}) {
            session.query(write_sql, one.finding.object, key, one.reason, who);
        }
    }
}

std::vector<Kept> list_accepted(pg::Session& session) {
    if (!level::has(session, level::Feature::accepted_drift)) {
        return {};
    }
    return pg::decode_all<Kept>(session.run(list_sql));
}

std::size_t withdraw_accepted(
    pg::Session& session, const std::string& object, const std::string& who, const std::string& why
) {
    if (!level::has(session, level::Feature::accepted_drift)) {
        return 0;
    }
    const auto is_listed = pg::first_column(session.query(withdraw_sql, object, who, why));
    return static_cast<std::size_t>(std::ranges::count(is_listed, "t"));
}

}  // namespace tapline::catalog
