#include "central/db/level/schema_level.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline::level {

namespace {

struct Marker {
    Feature feature;
    std::string_view revision;
    std::string_view object;  ///< a table, an index, or a function with its parentheses
};

constexpr Marker markers[] = {
    {Feature::settling, "t0001_settling", "receipt"},
    {Feature::maintainers, "t0002_maintainers", "maintainer"},
    {Feature::balance_history, "t0003_balances", "balance_change"},
    {Feature::holds, "t0004_holds", "hold_reason()"},
    {Feature::certificates, "t0005_trust", "certificate"},
    {Feature::epochs, "t0007_epochs", "epoch_grant"},
    {Feature::backups, "t0007_epochs", "backup"},
    {Feature::price_history, "t0008_rules", "price_history"},
    {Feature::page, "t0009_page", "page_account"},
    {Feature::gaps, "t0012_gaps", "gap_journal"},
    {Feature::corrections, "t0013_corrections", "correction"},
    {Feature::periods, "t0014_periods", "period"},
    {Feature::bars, "t0015_bars", "bar"},
    {Feature::rollouts, "t0016_rollouts", "rollout"},
    {Feature::fleet_upkeep, "t0018_fleet", "image_token"},
    {Feature::centrals, "t0019_server", "central"},
    {Feature::bar_days, "t0021_bar_days", "former_bar"},
    {Feature::bookings, "t0022_bookings", "receipt_outage_idx"},
    {Feature::stored_checks, "t0023_checks", "check_result"},
    {Feature::value_problems, "t0024_values", "value_problem"},
    {Feature::kegs, "t0025_kegs", "keg"},
    {Feature::stored_rules, "t0008_rules", "settling_rules"},
    {Feature::pour_values, "t0017_pour_values", "pour_value"},
    {Feature::revision_log, "", "revision_log"},
    {Feature::revision_progress, "", "revision_progress"},
    {Feature::accepted_drift, "", "accepted_difference"},
};

const Marker& marker_of(Feature feature) {
    const auto* marker = std::ranges::find(markers, feature, &Marker::feature);
    TAPLINE_CHECK(marker != std::end(markers));
    return *marker;
}

}  // namespace

std::string_view revision_of(Feature feature) {
    return marker_of(feature).revision;
}

std::string has_sql(Feature feature) {
    const std::string_view object = marker_of(feature).object;
    const char* lookup = object.ends_with(')') ? "to_regprocedure" : "to_regclass";
    return fmt::format("({}('tapline.{}') IS NOT NULL)", lookup, object);
}

bool has(pg::Session& session, Feature feature) {
    return session.boolean("SELECT " + has_sql(feature));
}

void throw_missing(Feature feature, std::string_view subject) {
    throw Error(
        ErrorKind::refused,
        "behind_head",
        fmt::format(
            "{} needs the revision {}, which this database lacks", subject, revision_of(feature)
        ),
        "if DATABASE_URL names the right database, run `tapline-central upgrade`, or in production "
        "`tapline-central change apply`"
    );
}

void require(pg::Session& session, Feature feature, std::string_view subject) {
    if (!has(session, feature)) {
        throw_missing(feature, subject);
    }
}

}  // namespace tapline::level
