#include "bench/outage/chain.hpp"

#include <array>
#include <random>

#include <fmt/format.h>

#include "bench/lab/bar.hpp"
#include "bench/lab/postgres.hpp"
#include "common/error.hpp"

namespace tapline::bench {

namespace {

constexpr std::int64_t chain_cents_per_ml = 2;

// {0} guests, {1} taps, {2} cents per ml. The cards are those of card_uid().
constexpr std::string_view seed_chain_sql = R"sql(
INSERT INTO beverages (beverage_id, name, sell_price_per_liter) VALUES (md5('beer')::uuid, 'Lager', {2} * 10);
INSERT INTO guests (guest_id, last_name, first_name, phone_number, date_of_birth, id_document, balance, is_active)
SELECT md5('guest' || n)::uuid, 'Guest', 'A', n, '1990-01-01', n, 1000000, true FROM generate_series(1, {0}) n;
INSERT INTO cards (card_uid, guest_id, status)
SELECT lpad(to_hex(n * 2654435761 % 4294967296), 8, '0'), md5('guest' || n)::uuid, 'active' FROM generate_series(1, {0}) n;
INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status, tapped_at)
SELECT md5('keg' || n)::uuid, md5('beer')::uuid, 100000000, 100000000, 100, 'in_use', now() - interval '30 days'
FROM generate_series(1, {1}) n;
INSERT INTO taps (tap_id, keg_id, display_name, status)
SELECT n, md5('keg' || n)::uuid, 'Tap ' || n, 'active' FROM generate_series(1, {1}) n
)sql";

}  // namespace

void PourTotals::add(const RawPour& pour) {
    ++pours;
    volume_ml += std::get<std::int64_t>(*pour.find("volume_ml"));
    amount_cents += std::get<std::int64_t>(*pour.find("price_cents"));
}

void seed_chain(const std::string& database_url, int tap_count) {
    const int bars = (tap_count + taps_per_bar - 1) / taps_per_bar;
    PgConnection(database_url)
        .exec(fmt::format(seed_chain_sql, bars * guests_per_bar, tap_count, chain_cents_per_ml));
}

RawPour chain_pour(int tap, Seq seq, UtcTime recorded_at) {
    std::mt19937_64 random(
        static_cast<std::uint64_t>(tap) << 32U | static_cast<std::uint64_t>(seq)
    );
    const std::string id = uuid4(random);
    const int guest =
        (tap - 1) / taps_per_bar * guests_per_bar + static_cast<int>(random() % guests_per_bar);
    const std::int64_t volume_ml = 50 + static_cast<std::int64_t>(random() % 301);
    return {
        seq,
        {{"card_uid", Text{card_uid(guest)}},
         {"client_tx_id", Text{id}},
         {"duration_ms", volume_ml * 1'000 / 30},
         {"price_cents", volume_ml * chain_cents_per_ml},
         {"price_per_ml_at_pour", static_cast<double>(chain_cents_per_ml)},
         {"recorded_at", Text{format_utc(recorded_at)}},
         {"short_id", Text{id.substr(0, 8)}},
         {"tail_volume_ml", std::int64_t{0}},
         {"tap_id", std::int64_t{tap}},
         {"volume_ml", volume_ml}}};
}

void check_chain(const std::string& database_url, const PourTotals& poured) {
    const std::array<std::pair<const char*, std::int64_t>, 5> checks{{
        {"SELECT count(*) FROM tapline.quarantine", 0},
        {"SELECT count(*) FROM pours", poured.pours},
        {"SELECT count(*) FROM tapline.receipt", poured.pours},
        {"SELECT sum(initial_volume_ml - current_volume_ml) FROM kegs", poured.volume_ml},
        {"SELECT (sum(1000000 - balance) * 100)::bigint FROM guests", poured.amount_cents},
    }};
    PgConnection connection(database_url);
    for (const auto& [sql, expected] : checks) {
        if (const auto found = connection.exec(sql).integer(0, 0); found != expected) {
            throw Error(
                ErrorKind::data,
                "wrong_totals",
                fmt::format("`{}` gives {} instead of {}", sql, found, expected),
                "run again with --keep, and read the centrals' logs"
            );
        }
    }
}

}  // namespace tapline::bench
