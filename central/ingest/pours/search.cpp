// Receipts have no index on guest or card, because each would slow settling. A search therefore
// starts from the bar's own indexes if they narrow it to a few pours. Otherwise it reads the
// receipts backwards in growing time windows until the page is full.
#include "central/ingest/pours/search.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/flags.hpp"
#include "central/ingest/pours/input.hpp"
#include "central/ingest/pours/kegs.hpp"
#include "central/ingest/pours/names.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"

namespace tapline::pours {

namespace {

using Texts = std::vector<std::string>;

/// With more matches than these, a page fills sooner by time. A card's limit is higher, because
/// testing a receipt for it takes a lookup in the bar's table.
constexpr std::int64_t max_candidate_keys = 2'000;
constexpr std::int64_t max_card_keys = 4'000;
/// The limit if recent windows had no match, because testing every older pour costs even more.
constexpr std::int64_t max_retired_keys = 200'000;
constexpr std::size_t recent_windows = 6;  // ten days
constexpr std::int64_t first_window_us = 3'600'000'000;
constexpr std::int64_t max_clock_lead_us = 86'400'000'000;

/// It is longer than a tap's short id, so that neither is taken for the other.
constexpr std::size_t short_key_chars = 10;
constexpr std::size_t short_id_chars = 8;
constexpr const char* keys_by_end_sql =
    "SELECT r.pour_id::text FROM tapline.receipt r WHERE right(r.pour_id::text, length($1::text)) "
    "= $1::text AND length(r.pour_id::text) = 36";

// The planner underrates block range indexes, and a short query doesn't repay JIT or workers.
constexpr std::string_view search_settings_sql =
    "SET LOCAL enable_seqscan = off; SET LOCAL jit = off;"
    " SET LOCAL work_mem = '32MB';"
    " SET LOCAL max_parallel_workers_per_gather = 0; SET LOCAL plan_cache_mode = force_custom_plan;"
    " SELECT set_config('statement_timeout', '60s', true)"
    " WHERE current_setting('statement_timeout') = '0'";

// The times of the first and last receipts of the journals. They only place the windows.
constexpr std::string_view time_span_sql = R"sql(
SELECT (extract(epoch FROM min(e.at)) * 1000000)::bigint, (extract(epoch FROM max(e.at)) * 1000000)::bigint
FROM tapline.cursor c CROSS JOIN LATERAL (
    (SELECT {0} AS at FROM tapline.receipt r WHERE r.journal_id = c.journal_id AND r.epoch = c.epoch ORDER BY r.seq LIMIT 1)
    UNION ALL
    (SELECT {0} FROM tapline.receipt r WHERE r.journal_id = c.journal_id AND r.epoch = c.epoch ORDER BY r.seq DESC LIMIT 1)) e
)sql";

// When the pours of unknown time were settled that count ({1}) between {2} and {3}.
constexpr std::string_view untimed_span_sql = R"sql(
SELECT (extract(epoch FROM min(u.at)) * 1000000)::bigint, (extract(epoch FROM max(u.at)) * 1000000)::bigint + 1
FROM (SELECT {0} AS at, {1} AS counted_at FROM tapline.receipt r WHERE r.corrected_at IS NULL AND {0} >= {4} OFFSET 0) u
WHERE u.counted_at >= {2} AND u.counted_at < {3}
)sql";

// $1 the lowest and highest cents. receipt_time_idx skips the blocks without such extreme amounts.
constexpr std::string_view keys_by_amount_sql = R"sql(
SELECT a.pour_id FROM (
    SELECT r.pour_id::text, r.amount FROM tapline.receipt r
    UNION ALL SELECT k.pour_id, k.new_amount FROM tapline.correction k) a
WHERE a.amount BETWEEN 0.01 * ($1::bigint[])[1] AND 0.01 * ($1::bigint[])[2]
)sql";

// The receipts are sorted first, so the bar's rows are looked up only until the page is full.
constexpr std::string_view search_page_sql = R"sql(
SELECT r.journal_id, r.epoch, r.seq, r.pour_id, (SELECT j.controller FROM tapline.journal j WHERE j.journal_id = r.journal_id),
    (extract(epoch FROM r.at) * 1000000)::bigint, r.time_quality,
    coalesce(c.new_guest_id, r.guest_id::text), coalesce(c.new_keg_id, r.keg_id::text), coalesce(c.new_volume_ml, r.volume_ml),
    (coalesce(c.new_amount, r.amount) * 100)::bigint, (coalesce(c.price_per_liter, r.price_per_liter) * 100)::bigint,
    coalesce(c.number, 0), (c.new_volume_ml = 0 AND c.new_amount = 0) IS TRUE, r.flags, {unseen},
    r.id, coalesce(c.card_uid, r.card::text), r.tap::bigint, '', '',
    CASE WHEN r.time_quality = 'unknown' AND r.flags & 512 <> 0 THEN (extract(epoch FROM r.recorded_at) * 1000000)::bigint END
FROM (
    SELECT r.*, b.id, b.card, b.tap
    FROM (
        SELECT {time} AS at, r.journal_id, r.epoch, r.seq, r.pour_id, r.guest_id, r.keg_id, r.volume_ml, r.amount,
            r.price_per_liter, r.flags, r.time_quality, r.settled_at, r.recorded_at
        FROM tapline.receipt r {join_bar} WHERE {receipt_conditions}
        ORDER BY 1 DESC, 2 DESC, 3 DESC, 4 DESC OFFSET 0) r
    LEFT JOIN LATERAL (SELECT b.id, b.card, b.tap FROM {bar} WHERE {same_pour} LIMIT 1) b ON true
    WHERE {bar_conditions}
    ORDER BY 1 DESC, 2 DESC, 3 DESC, 4 DESC LIMIT {limit}) r
LEFT JOIN LATERAL (
    SELECT k.* FROM tapline.correction k WHERE (k.journal_id, k.epoch, k.seq) = (r.journal_id, r.epoch, r.seq)
    ORDER BY k.number DESC LIMIT 1) c ON true
ORDER BY r.at DESC, r.journal_id DESC, r.epoch DESC, r.seq DESC
)sql";

/// The bar's pours as `b`, with NULL for what the rules don't give.
std::string bar_relation(const bar::Rules& rules) {
    std::string query = rules.search.sql;
    if (query.empty() && !rules.pours.empty()) {
        query = fmt::format(
            "SELECT p.k, NULL, NULL, NULL, p.t, p.g FROM ({}\n) AS p (k, t, g)", rules.pours.sql
        );
    } else if (query.empty()) {
        query = "SELECT NULL, NULL, NULL, NULL, NULL, NULL WHERE false";
    }
    return fmt::format("({}\n) AS b (key, id, short_id, card, tap, payer)", query);
}

std::string has_correction(std::string_view condition) {
    return fmt::format(
        "(r.journal_id, r.epoch, r.seq) IN"
        " (SELECT k.journal_id, k.epoch, k.seq FROM tapline.correction k WHERE {})",
        condition
    );
}

/// The conditions of search_page_sql, with their parameters.
struct Conditions {
    Texts on_receipt{"true"};
    Texts on_bar_row{"true"};
    Texts parameters;

    /// Each of these returns the SQL that stands for the value.
    std::string bind(std::string value) {
        parameters.push_back(std::move(value));
        return fmt::format("${}", parameters.size());
    }

    std::string bind(std::int64_t value) { return bind(std::to_string(value)) + "::bigint"; }

    std::string bind(const ReceiptId& id) {
        return joined(Texts{bind(id.journal_id) + "::uuid", bind(id.epoch), bind(id.seq)});
    }

    std::string bind_time(std::int64_t time_us) {
        pg::ArrayBuilder array;
        array.timestamp_us(std::clamp(time_us, min_time_us, max_time_us));
        return fmt::format("({}::timestamptz[])[1]", bind(array.literal()));
    }

    [[nodiscard]] pg::Result run(pg::Session& session, const std::string& sql) const {
        pg::Params params;
        for (const std::string& parameter : parameters) {
            params.add(parameter);
        }
        return session.exec_params(sql, params);
    }
};

[[noreturn]] void throw_bad_page(const std::string& what) {
    throw Error(ErrorKind::usage, "bad_page", what, "start the search again from its first page");
}

class Search {
  public:
    Search(const Store& store, const Filter& filter)
        : store_(store),
          session_(store.session()),
          bar_(bar_relation(store.rules())),
          key_type_(column_type(session_, "tapline.receipt", "pour_id")),
          bar_key_type_(column_type(session_, bar_, "b.key")),
          from_us_(std::clamp(filter.from_us.value_or(min_time_us), min_time_us, max_time_us)),
          until_us_(std::clamp(filter.until_us.value_or(max_time_us), min_time_us, max_time_us)) {
        match_id(std::string(trimmed(filter.id)));
        match_guest(std::string(trimmed(filter.guest)));
        match_card(std::string(trimmed(filter.card)));
        match_tap_and_amount(filter);
        match_state(filter);
        match_days(filter);
        continue_after(filter.after);
    }

    std::vector<SettledPour> run(std::size_t count) {
        std::vector<SettledPour> pours;
        std::int64_t until_us = until_us_;
        const std::vector<std::int64_t> starts = window_starts();
        for (std::size_t i = 0; i < starts.size(); ++i) {
            const bool seems_retired =
                i == recent_windows && pours.empty() && i + 2 < starts.size();
            if (seems_retired && restrict_to_retired()) {
                i = starts.size() - 1;
            }
            const std::int64_t from_us = starts[i];
            for (const pg::Row row : read_window(from_us, until_us, count - pours.size())) {
                pours.push_back(pg::decode<SettledPour>(row));
            }
            if (pours.size() == count) {
                break;
            }
            until_us = from_us;
        }
        return pours;
    }

  private:
    /// Counts up to limit + 1. It needs only an index, so it is much cheaper than read_keys.
    std::int64_t count_keys(
        const std::string& sql, const std::string& parameter, std::int64_t limit
    ) {
        const std::string counting =
            fmt::format("SELECT count(*) FROM (SELECT FROM ({}) k LIMIT {}) n", sql, limit + 1);
        return session_.integer(counting, parameter);
    }

    Texts read_keys(const std::string& sql, const std::string& parameter) {
        const std::string limited = fmt::format("{} LIMIT {}", sql, max_retired_keys + 1);
        return pg::decode_all<std::string>(session_.query(limited, parameter));
    }

    /// Restricts the search to the keys that `sql` returns, if they are few.
    bool try_restricting(const std::string& sql, const std::string& parameter, std::int64_t limit) {
        if (is_narrow_ || count_keys(sql, parameter, limit) > limit) {
            broad_queries_.emplace_back(sql, parameter);
            return false;
        }
        restrict_to(read_keys(sql, parameter));
        return true;
    }

    void restrict_to(const Texts& keys) {
        is_narrow_ = true;
        where_.on_receipt.push_back(fmt::format(
            "r.pour_id = ANY ({}::{}[])", where_.bind(pg::array_literal(keys)), key_type_
        ));
    }

    /// For a rare amount, or a tap, card or guest that is no longer in use. It may scan a table.
    bool restrict_to_retired() {
        if (broad_queries_.empty()) {
            return false;
        }
        const auto& [sql, parameter] = broad_queries_.front();
        if (const Texts keys = read_keys(sql, parameter); std::ssize(keys) <= max_retired_keys) {
            restrict_to(keys);
        }
        return is_narrow_;
    }

    void match_id(const std::string& id) {
        if (id.empty()) {
            return;
        }
        if (const auto receipt = parse_receipt_id(id)) {
            is_narrow_ = true;
            where_.on_receipt.push_back(
                fmt::format("(r.journal_id, r.epoch, r.seq) = ({})", where_.bind(*receipt))
            );
            return;
        }
        const std::string sql = fmt::format(
            "SELECT b.key FROM {} WHERE {} OR b.short_id::text IN ($1::text, upper($1::text))",
            bar_,
            key_equals("b.id", column_type(session_, bar_, "b.id"), "$1::text")
        );
        Texts keys = read_keys(sql, id);
        if (keys.empty() && id.size() == short_key_chars) {
            keys = read_keys(keys_by_end_sql, lower_case(id));
        }
        // A booking by hand keeps the short id that staff have typed.
        if (keys.empty() && id.size() == short_id_chars) {
            keys = read_keys(
                fmt::format("SELECT b.key FROM {} WHERE starts_with(b.id::text, $1::text)", bar_),
                lower_case(id)
            );
        }
        if (key_type_ != "uuid" || is_uuid(lower_case(id))) {
            keys.push_back(id);
        }
        restrict_to(keys);
    }

    Texts guest_keys(const std::string& guest) {
        if (key_type_ == "uuid" && is_uuid(lower_case(guest))) {
            return {lower_case(guest)};
        }
        Texts keys;
        if (key_type_ == "uuid") {
            store_.require(store_.rules().guests, "guests", "search by name");
        } else {
            keys.push_back(guest);
        }
        for (const auto& [key, name] : find_guests(session_, store_.rules(), guest)) {
            keys.push_back(key);
        }
        return keys;
    }

    void match_guest(const std::string& guest) {
        if (guest.empty()) {
            return;
        }
        const std::string guests = pg::array_literal(guest_keys(guest));
        const std::string first = where_.bind(guests);
        where_.on_receipt.push_back(fmt::format(
            "(r.guest_id = ANY ({}::{}[]) OR {})",
            first,
            key_type_,
            has_correction(fmt::format("k.new_guest_id = ANY ({}::text[])", where_.bind(guests)))
        ));
        if (is_narrow_ || (store_.rules().search.empty() && store_.rules().pours.empty())) {
            return;
        }
        const std::string sql = fmt::format(
            "SELECT b.key::text FROM (SELECT DISTINCT unnest($1::text[])) AS i(key),"
            " LATERAL (SELECT b.key FROM {} WHERE {} OFFSET 0) b UNION ALL"
            " SELECT k.pour_id FROM tapline.correction k WHERE k.old_guest_id = ANY ($1::text[])",
            bar_,
            key_equals("b.payer", column_type(session_, bar_, "b.payer"), "i.key")
        );
        try_restricting(sql, guests, max_candidate_keys);
    }

    /// It reads all of the bar's pours.
    Texts cards_ending_in(const std::string& ending) {
        const std::string sql = fmt::format(
            "SELECT c.card FROM (SELECT DISTINCT b.card::text FROM {}) c WHERE "
            "right(translate(lower(c.card), ' :-', ''), 4) = lower($1)",
            bar_
        );
        return read_keys(sql, ending);
    }

    void match_card(const std::string& card) {
        if (card.empty()) {
            return;
        }
        store_.require(store_.rules().search, "search", "search by card");
        const std::string sql = fmt::format(
            "SELECT b.key::text FROM {} WHERE b.card::text = ANY ($1::text[]) UNION ALL"
            " SELECT k.pour_id FROM tapline.correction k WHERE k.card_uid = ANY ($1::text[])",
            bar_
        );
        std::string cards = pg::array_literal(usual_spellings(card));
        if (count_keys(sql, cards, 0) == 0) {
            cards = pg::array_literal(
                is_card_ending(card) ? cards_ending_in(card)
                                     : stored_spellings(session_, store_.rules(), card)
            );
        }
        if (try_restricting(sql, cards, max_card_keys)) {
            return;
        }
        const std::string any_card = fmt::format("ANY ({}::text[])", where_.bind(cards));
        where_.on_bar_row.push_back(fmt::format(
            "(b.card::text = {} OR {})", any_card, has_correction("k.card_uid = " + any_card)
        ));
    }

    void match_tap_and_amount(const Filter& filter) {
        if (filter.tap_id) {
            if (store_.rules().pours.empty()) {
                store_.require(store_.rules().search, "search", "search by tap");
            }
            where_.on_bar_row.push_back("b.tap::bigint = " + where_.bind(*filter.tap_id));
            broad_queries_.emplace_back(
                fmt::format("SELECT b.key FROM {} WHERE b.tap::bigint = $1::bigint", bar_),
                std::to_string(*filter.tap_id)
            );
        }
        if (filter.min_cents || filter.max_cents) {
            const auto low_cents = filter.min_cents.value_or(0);
            const auto high_cents =
                filter.max_cents.value_or(std::numeric_limits<std::int64_t>::max());
            broad_queries_.emplace_back(
                keys_by_amount_sql, fmt::format("{{{},{}}}", low_cents, high_cents)
            );
            const std::string low = where_.bind(low_cents);
            const std::string high = where_.bind(high_cents);
            const std::string range = fmt::format("BETWEEN 0.01 * {} AND 0.01 * {}", low, high);
            where_.on_receipt.push_back(
                fmt::format("(r.amount {} OR {})", range, has_correction("k.new_amount " + range))
            );
        }
    }

    void match_state(const Filter& filter) {
        Texts& conditions = where_.on_receipt;
        if (filter.unseen) {
            const settle::Flags flags = filter.flags == 0 ? reported_flags : filter.flags;
            conditions.push_back(recently_flagged_sql());
            conditions.push_back(fmt::format("{} & {} <> 0", unseen_flags_sql(), where_.bind(flags))
            );
            is_narrow_ = true;
        } else if (filter.flags != 0) {
            conditions.push_back(fmt::format("r.flags & {} <> 0", where_.bind(filter.flags)));
            if ((filter.flags & ~reported_flags) == 0) {
                // The first condition is that of receipt_flagged_idx.
                const std::string sql = fmt::format(
                    "SELECT r.pour_id FROM tapline.receipt r"
                    " WHERE r.flags & {} <> 0 AND r.flags & $1::int <> 0",
                    reported_flags
                );
                try_restricting(sql, std::to_string(filter.flags), max_candidate_keys);
            }
        }
        if (filter.corrected) {
            conditions.push_back(has_correction("true"));
            is_narrow_ = true;
        }
    }

    void match_days(const Filter& filter) {
        if (filter.days.empty()) {
            return;
        }
        const TimeRange span = span_of(filter.days);
        const std::string time = counted_time_sql(session_, &store_.rules());
        const auto differs = [&span](const BarDay& day) { return day.time != span; };
        if (filter.is_one_bar || std::ranges::any_of(filter.days, differs)) {
            join_bar_ = join_bar_sql("r.journal_id", time);
        }
        const std::string days = where_.bind(days_parameter(filter.days));
        where_.on_receipt.push_back(in_days_sql(time, join_bar_.empty() ? "''" : "place.bar", days)
        );
        from_us_ = std::clamp(span.from_us, min_time_us, max_time_us);
        until_us_ = std::clamp(span.until_us, min_time_us, max_time_us);
        if (from_us_ > min_time_us || until_us_ < max_time_us) {
            include_untimed(time);
        }
    }

    /// Pours of unknown time are sorted by when they were settled, which may be on another day.
    void include_untimed(const std::string& time) {
        Conditions untimed;
        const std::string from = untimed.bind_time(from_us_);
        const std::string until = untimed.bind_time(until_us_);
        const std::string earliest = untimed.bind_time(from_us_ - max_clock_lead_us);
        const pg::Result span = untimed.run(
            session_, fmt::format(untimed_span_sql, indexed_time_sql, time, from, until, earliest)
        );
        if (span[0].is_null(0)) {
            return;
        }
        // With this, the indexes skip the other pours of the added windows.
        const std::string first = where_.bind_time(from_us_);
        where_.on_receipt.push_back(fmt::format(
            "(r.corrected_at IS NULL OR {0} >= {1} AND {0} < {2})",
            indexed_time_sql,
            first,
            where_.bind_time(until_us_)
        ));
        from_us_ = std::min(from_us_, span[0].integer(0));
        until_us_ = std::max(until_us_, span[0].integer(1));
    }

    void continue_after(const std::string& after) {
        if (after.empty()) {
            return;
        }
        const auto separator = after.find('_');
        const auto time_us = parse_integer<std::int64_t>(after.substr(0, separator));
        const auto receipt = parse_receipt_id(after.substr(separator + 1));
        if (!time_us || !receipt || *time_us < min_time_us || *time_us >= max_time_us) {
            throw_bad_page(fmt::format("'{}' doesn't name a page", printable(after, 100)));
        }
        until_us_ = std::min(until_us_, *time_us + 1);
        const std::string time = where_.bind_time(*time_us);
        where_.on_receipt.push_back(fmt::format(
            "({}, r.journal_id, r.epoch, r.seq) < ({}, {})",
            indexed_time_sql,
            time,
            where_.bind(*receipt)
        ));
    }

    /// The newest first. The last one is from_us_, so the windows cover the whole range.
    std::vector<std::int64_t> window_starts() {
        std::vector<std::int64_t> starts;
        if (!is_narrow_) {
            const pg::Result span = session_.query(fmt::format(time_span_sql, indexed_time_sql));
            const auto oldest_us = std::max(from_us_, span[0].optional_integer(0).value_or(0));
            const auto newest_us = std::min(until_us_, span[0].optional_integer(1).value_or(0));
            for (auto age_us = first_window_us; newest_us - age_us > oldest_us; age_us *= 3) {
                starts.push_back(newest_us - age_us);
            }
        }
        starts.push_back(from_us_);
        return starts;
    }

    pg::Result read_window(std::int64_t from_us, std::int64_t until_us, std::size_t count) {
        Conditions where = where_;
        if (from_us > min_time_us) {
            where.on_receipt.push_back(
                fmt::format("{} >= {}", indexed_time_sql, where.bind_time(from_us))
            );
        }
        if (until_us < max_time_us) {
            where.on_receipt.push_back(
                fmt::format("{} < {}", indexed_time_sql, where.bind_time(until_us))
            );
        }
        const std::string same_pour = bar_key_type_ == key_type_
                                          ? "b.key = r.pour_id"
                                          : key_equals("b.key", bar_key_type_, "r.pour_id::text");
        const std::string sql = fmt::format(
            fmt::runtime(search_page_sql),
            fmt::arg("time", indexed_time_sql),
            fmt::arg("unseen", unseen_flags_sql()),
            fmt::arg("bar", bar_),
            fmt::arg("join_bar", join_bar_),
            fmt::arg("same_pour", same_pour),
            fmt::arg("receipt_conditions", joined(where.on_receipt, " AND ")),
            fmt::arg("bar_conditions", joined(where.on_bar_row, " AND ")),
            fmt::arg("limit", count)
        );
        return where.run(session_, sql);
    }

    const Store& store_;
    pg::Session& session_;
    std::string bar_;
    std::string key_type_;  ///< of the keys in receipts
    std::string bar_key_type_;
    std::int64_t from_us_;
    std::int64_t until_us_;
    Conditions where_;
    std::string join_bar_;  ///< empty unless a pour's bar matters
    /// Queries for keys, each with its parameter, that are too costly to start with.
    std::vector<std::pair<std::string, std::string>> broad_queries_;
    bool is_narrow_ = false;  ///< an index finds the few candidates, so one window is enough
};

void add_names(const Store& store, std::vector<SettledPour>& pours) {
    Texts guest_ids;
    Texts keg_ids;
    for (const SettledPour& pour : pours) {
        guest_ids.push_back(pour.charge.guest_id);
        keg_ids.push_back(pour.charge.keg_id);
    }
    NamesByKey guests = guest_names(store.session(), store.rules(), guest_ids);
    NamesByKey beers = beer_names(store.session(), store.rules(), keg_ids);
    for (SettledPour& pour : pours) {
        pour.guest_name = guests[pour.charge.guest_id];
        pour.beer_name = beers[pour.charge.keg_id];
    }
    name_own_kegs(store, pours);
}

}  // namespace

void set_days(
    Filter& filter, std::vector<BarDay> days, const std::optional<std::string>& bar_name
) {
    filter.days = only_bar(std::move(days), bar_name);
    filter.is_one_bar = bar_name.has_value();
}

SearchPage search(const Store& store, const Filter& filter) {
    if (filter.limit < 1 || filter.limit > max_page_size) {
        throw_bad_page(fmt::format("a page has from 1 to {} pours", max_page_size));
    }
    for (const std::string* text : {&filter.id, &filter.card, &filter.guest}) {
        if (!is_storable(*text)) {
            return {};
        }
    }
    const Scope scope(store.session());
    store.session().run(search_settings_sql);
    bar::apply_settings(store.session());
    const auto limit = static_cast<std::size_t>(filter.limit);
    SearchPage page;
    page.pours = Search(store, filter).run(limit + 1);
    if (page.pours.size() > limit) {
        page.pours.pop_back();
        const SettledPour& last = page.pours.back();
        page.next = fmt::format("{}_{}", last.time_us, to_string(last.receipt));
    }
    add_names(store, page.pours);
    return page;
}

std::string short_key(const std::string& key) {
    return is_uuid(key) ? key.substr(key.size() - short_key_chars) : key;
}

SettledPour find_pour(const Store& store, const std::string& id) {
    Filter filter;
    filter.id = trimmed(id);
    filter.limit = 5;
    SearchPage page = filter.id.empty() ? SearchPage() : search(store, filter);
    if (page.pours.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_such_pour",
            fmt::format("no settled pour has the id '{}'", printable(id, 100)),
            store.rules().search.empty()
                ? "take the key from `tapline-central pours list`; to find a pour by the tap's id, "
                  "add the section `search` to the settling rules (docs/reference/pours.md)"
                : "look in `tapline-central pours list` and `tapline-central quarantine list`; "
                  "pours that are archived or that the bar booked itself have no receipt"
        );
    }
    if (page.pours.size() > 1) {
        Texts receipts;
        for (const SettledPour& pour : page.pours) {
            receipts.push_back(to_string(pour.receipt));
        }
        throw Error(
            ErrorKind::usage,
            "ambiguous_pour",
            fmt::format("several pours have the id '{}'", printable(id, 100)),
            "name one by its receipt; the newest are " + joined(receipts)
        );
    }
    return std::move(page.pours.front());
}

}  // namespace tapline::pours
