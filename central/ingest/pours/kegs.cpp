#include "central/ingest/pours/kegs.hpp"

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::pours {

namespace {

// {0} the rules' `pours`, {1} which kegs. A pour of unknown time is dated at its arrival, so the
// device's own clock must agree that it isn't older than the keg.
constexpr std::string_view drawn_pours_sql = R"sql(
SELECT k.keg_id, r.pour_id, r.journal_id, p.ml AS volume_ml, p.poured::timestamptz AS poured_at, p.made::timestamptz AS created_at
FROM tapline.keg k
JOIN ({0}
) AS p (id, tap, payer, keg, ml, amount, poured, made)
    ON p.tap = k.tap_id AND p.poured >= k.tapped_at AND p.poured < coalesce(k.removed_at, 'infinity')
CROSS JOIN LATERAL (SELECT * FROM tapline.receipt r WHERE r.pour_id::text = p.id::text LIMIT 1) r
WHERE {1} AND (r.time_quality <> 'unknown' OR r.recorded_at >= k.tapped_at)
)sql";

// {0} the pours of one keg, {1} which kegs
constexpr std::string_view levels_sql = R"sql(
SELECT g.*, greatest(0, g.counted_ml - (SELECT coalesce(sum(d.volume_ml), 0) FROM ({0}) d WHERE d.poured_at >= g.counted_at))::int AS left_ml
FROM (SELECT * FROM tapline.keg k WHERE {1}) g
)sql";

// {0} the pours of one keg; $1 the time
constexpr std::string_view fold_pours_sql = R"sql(
UPDATE tapline.keg g SET counted_at = $1::timestamptz, counted_ml = greatest(0, g.counted_ml - (
    SELECT coalesce(sum(d.volume_ml), 0) FROM ({0}) d WHERE d.poured_at >= g.counted_at AND d.poured_at < $1::timestamptz))
WHERE g.counted_at < least($1::timestamptz, g.removed_at)
)sql";

constexpr std::string_view last_keg_sql = R"sql(
SELECT keg_id, beer, size_ml, removed_at IS NULL FROM tapline.keg WHERE tap_id = $1::int ORDER BY keg_id DESC LIMIT 1
)sql";
constexpr std::string_view remove_keg_sql =
    "UPDATE tapline.keg SET removed_at = now() WHERE tap_id = $1::int AND removed_at IS NULL";
constexpr std::string_view tap_keg_sql = R"sql(
INSERT INTO tapline.keg (tap_id, beer, size_ml, counted_ml, tapped_at, counted_at) VALUES ($1::int, $2, $3::int, $4::int, now(), now())
)sql";
// Without a level ($4 is -1), a keg that was tapped full was full at its corrected size.
constexpr std::string_view correct_keg_sql = R"sql(
UPDATE tapline.keg SET beer = $2, size_ml = $3::int,
    counted_ml = CASE WHEN $4::int >= 0 THEN $4::int WHEN counted_ml = size_ml THEN $3::int ELSE least(counted_ml, $3::int) END,
    counted_at = CASE WHEN $4::int >= 0 THEN now() ELSE counted_at END
WHERE keg_id = $1::bigint
)sql";

struct LastKeg {
    std::int64_t id = 0;
    std::string beer;
    std::int64_t size_ml = 0;
    bool is_on_tap = false;
};

[[noreturn]] void refuse_keg(const std::string& what) {
    throw Error(
        ErrorKind::usage,
        "bad_keg",
        what,
        "give the beer's name, and volumes with their unit, such as 19l or '5 US gal'"
    );
}

void require_kegs(const bar::Rules& rules) {
    if (!keeps_kegs(rules)) {
        throw Error(
            ErrorKind::refused,
            "kegs_elsewhere",
            "this bar's own program keeps its kegs",
            "change the keg there; `tapline-central kegs` lists them"
        );
    }
}

/// Returns -1 if none is given.
std::int64_t parse_level_ml(const KegRequest& request, std::int64_t size_ml) {
    if (request.left.empty()) {
        return -1;
    }
    const std::int64_t left_ml = parse_volume_ml(request.left, request.units);
    // Whoever types 12 means litres or gallons.
    if (left_ml != 0 && left_ml < 100 && try_whole_number(request.left)) {
        refuse_keg(fmt::format("'{}' needs a unit", printable(request.left)));
    }
    if (left_ml < 0 || left_ml > size_ml) {
        refuse_keg("what is left doesn't fit into the keg");
    }
    return left_ml;
}

}  // namespace

bool keeps_kegs(const bar::Rules& rules) {
    return !rules.charges() && rules.on_tap.empty() && rules.draw.empty() && !rules.pours.empty();
}

std::string join_keg_sql(std::string_view tap, std::string_view time) {
    return fmt::format(
        "LEFT JOIN tapline.keg k ON k.tap_id = {0} AND {1} >= k.tapped_at AND {1} < "
        "coalesce(k.removed_at, 'infinity')",
        tap,
        time
    );
}

void name_own_kegs(const Store& store, std::vector<SettledPour>& pours) {
    if (!keeps_kegs(store.rules())) {
        return;
    }
    pg::ArrayBuilder taps;
    pg::ArrayBuilder times;
    for (const SettledPour& pour : pours) {
        taps.integer(pour.tap_id.value_or(-1));
        times.timestamp_us(pour.shown_time_us());
    }
    const std::string sql = fmt::format(
        "SELECT coalesce(k.beer, '') FROM unnest($1::bigint[], $2::timestamptz[]) WITH ORDINALITY "
        "AS p (tap, at, place) {} ORDER BY p.place",
        join_keg_sql("p.tap", "p.at")
    );
    const auto beers = pg::decode_all<std::string>(store.session().query(sql, taps, times));
    for (std::size_t i = 0; i < pours.size(); ++i) {
        pours[i].beer_name = beers.at(i);
    }
}

std::string keg_pours_sql(const bar::Rules& rules, std::string_view kegs) {
    return fmt::format(drawn_pours_sql, rules.pours.sql, kegs);
}

std::string keg_levels_sql(const bar::Rules& rules, std::string_view kegs) {
    return fmt::format(levels_sql, keg_pours_sql(rules, "k.keg_id = g.keg_id"), kegs);
}

void carry_kegs_forward(pg::Session& session, const bar::Rules& rules, const std::string& time) {
    if (keeps_kegs(rules)) {
        session.query(
            fmt::format(fold_pours_sql, keg_pours_sql(rules, "k.keg_id = g.keg_id")), time
        );
    }
}

void change_keg(pg::Session& session, const bar::Rules& rules, const KegRequest& request) {
    require_kegs(rules);
    session.run("LOCK TABLE tapline.keg IN SHARE ROW EXCLUSIVE MODE");
    const auto found = pg::decode_all<LastKeg>(session.query(last_keg_sql, request.tap_id));
    const LastKeg last = found.empty() ? LastKeg() : found.front();
    if (request.action != KegAction::tap && !last.is_on_tap) {
        throw Error(
            ErrorKind::usage,
            "no_keg",
            fmt::format("tap {} has no keg", request.tap_id),
            "check the number, or put a keg on it with `tapline-central kegs tap`"
        );
    }
    if (request.action == KegAction::remove) {
        session.query(remove_keg_sql, request.tap_id);
        return;
    }
    const std::string beer(
        request.beer.empty() ? std::string_view(last.beer) : trimmed(request.beer)
    );
    if (beer.empty() || beer.size() > max_beer_bytes || printable(beer) != beer) {
        refuse_keg("the beer's name is missing, too long, or has unprintable characters");
    }
    const std::int64_t size_ml =
        request.size.empty() ? last.size_ml : parse_volume_ml(request.size, request.units);
    if (size_ml < min_keg_ml || size_ml > max_keg_ml) {
        refuse_keg("the keg's size is missing, or isn't between 1 and 10,000 litres");
    }
    const std::int64_t left_ml = parse_level_ml(request, size_ml);
    if (request.action == KegAction::correct) {
        session.query(correct_keg_sql, last.id, beer, size_ml, left_ml);
    } else {
        session.query(remove_keg_sql, request.tap_id);
        session.query(tap_keg_sql, request.tap_id, beer, size_ml, left_ml < 0 ? size_ml : left_ml);
    }
}

std::vector<RemovedKeg> list_removed_kegs(
    pg::Session& session, const bar::Rules& rules, std::int64_t limit
) {
    if (!keeps_kegs(rules)) {
        return {};
    }
    const std::string sql = fmt::format(
        "SELECT tap_id, beer, size_ml, left_ml, extract(epoch FROM removed_at)::bigint FROM ({}) k "
        "ORDER BY removed_at DESC",
        keg_levels_sql(rules, "removed_at IS NOT NULL ORDER BY removed_at DESC LIMIT $1::bigint")
    );
    return pg::decode_all<RemovedKeg>(bar::query(session, sql, limit));
}

}  // namespace tapline::pours
