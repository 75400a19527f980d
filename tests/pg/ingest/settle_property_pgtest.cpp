// Random batches, resends, cuts and orders against a plain map. TAPLINE_TEST_SEED repeats a run.
#include <cstdlib>
#include <iostream>
#include <map>
#include <random>
#include <set>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "tests/pg/ingest/bar.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/seed.hpp"

namespace tapline::test {

namespace {

constexpr int guests = 6;
constexpr int taps = 4;
constexpr int journals = 5;
constexpr std::int64_t start_balance_cents = 50'000;
constexpr std::int64_t start_volume_ml = 40'000;

std::int64_t price_of(int tap) {
    return 300 + 37 * tap;
}

/// Money and beer as plain integers, row by row, from the rows alone.
struct Model {
    std::map<int, std::int64_t> charged_cents;
    std::map<int, std::int64_t> drawn_ml;
    std::set<std::string> settled;
    std::int64_t kept = 0;
};

class PropertyWorld {
  public:
    explicit PropertyWorld(unsigned seed) : random_(seed) {
        for (int g = 1; g <= guests; ++g) {
            bar_.guest(g, start_balance_cents);
            bar_.card(fmt::format("card{}", g), g);
        }
        for (int t = 1; t <= taps; ++t) {
            bar_.keg(t, start_volume_ml, price_of(t));
            bar_.tap(t, t);
        }
        for (int j = 1; j <= journals; ++j) {
            auto& journal = journals_.emplace_back(j, fmt::format("controller-{}", j));
            journal.hello(session_);
            fill(journal, j);
        }
        acked_.resize(journals_.size());
        wait_ready(settler_);
    }

    void run() {
        for (int round = 0; round < 60 && !done(); ++round) {
            send_round();
        }
        REQUIRE(done());
    }

    void compare() {
        std::int64_t total = 0;
        for (const auto& [guest, cents] : model_.charged_cents) {
            CHECK(bar_.balance_cents(guest) == start_balance_cents - cents);
            total += cents;
        }
        for (const auto& [tap, ml] : model_.drawn_ml) {
            CHECK(bar_.keg_volume_ml(tap) == start_volume_ml - ml);
        }
        const auto pours = static_cast<std::int64_t>(model_.settled.size());
        CHECK(bar_.number("SELECT count(*) FROM pours") == pours);
        CHECK(bar_.number("SELECT count(*) FROM tapline.receipt") == pours);
        CHECK(bar_.number("SELECT count(*) FROM tapline.quarantine") == model_.kept);
        CHECK(bar_.number("SELECT (sum(amount) * 100)::bigint FROM tapline.receipt") == total);
        CHECK(
            bar_.number("SELECT count(*) FROM tapline.receipt r JOIN pours p USING (pour_id)"
                        " WHERE r.amount = p.amount_charged AND r.volume_ml = p.volume_ml") == pours
        );
    }

  private:
    int pick(int low, int high) { return std::uniform_int_distribution<int>(low, high)(random_); }

    void fill(FakeJournal& journal, int number) {
        Seq seq = 0;
        for (int i = 0; i < 120; ++i) {
            seq += pick(1, 8) == 1 ? 3 : 1;
            const int guest = pick(1, guests);
            const int tap = pick(1, taps);
            const std::int64_t volume_ml = pick(0, 900);
            const auto id = fmt::format("{}-{}", number, seq);
            auto row = pour(seq, id, volume_ml);
            set(row, "card_uid", Text{fmt::format("card{}", guest)});
            set(row, "tap_id", std::int64_t{tap});
            const bool bad = pick(1, 15) == 1;
            if (bad) {
                spoil(row);
                ++model_.kept;
            } else {
                model_.settled.insert(id);
                model_.charged_cents[guest] += (volume_ml * price_of(tap) * 10 + 5'000) / 10'000;
                model_.drawn_ml[tap] += volume_ml;
            }
            journal.add(row);
        }
    }

    void spoil(RawPour& row) {
        switch (pick(1, 4)) {
            case 1:
                set(row, "volume_ml", std::int64_t{-5});
                break;
            case 2:
                set(row, "client_tx_id", {});
                break;
            case 3:
                set(row, "card_uid", Text{"nobody"});
                break;
            default:
                set(row, "tap_id", Text{"\xff"});
                break;
        }
    }

    /// From anywhere at or before the ack, as an agent with a lost answer would.
    wire::Batch next_batch(std::size_t j) {
        const auto& journal = journals_[j];
        const Seq from =
            pick(1, 3) == 1 ? std::max<Seq>(1, acked_[j] - pick(0, 30)) : acked_[j] + 1;
        Seq last = std::min<Seq>(from + pick(0, 60), journal.rows().back().seq);
        auto batch = journal.batch(from, last);
        while (batch.rows.empty()) {
            batch = journal.batch(from, ++last);
        }
        return batch;
    }

    void send_round() {
        std::vector<std::pair<std::string, wire::Batch>> batches;
        std::vector<std::size_t> owners;
        for (std::size_t j = 0; j < journals_.size(); ++j) {
            const int copies = pick(0, 2);
            if (acked_[j] >= journals_[j].rows().back().seq) {
                continue;
            }
            const auto batch = next_batch(j);
            for (int i = 0; i < copies; ++i) {
                batches.emplace_back(journals_[j].controller(), batch);
                owners.push_back(j);
            }
        }
        const auto outcomes = send_all(settler_, batches);
        for (std::size_t i = 0; i < outcomes.size(); ++i) {
            const auto answer = ack(outcomes[i]);
            REQUIRE(answer.acked_through >= batches[i].second.last_seq);
            const bool lost = pick(1, 5) == 1;
            if (!lost) {
                acked_[owners[i]] = std::max(acked_[owners[i]], answer.acked_through);
            }
        }
    }

    bool done() const {
        for (std::size_t j = 0; j < journals_.size(); ++j) {
            if (acked_[j] < journals_[j].rows().back().seq) {
                return false;
            }
        }
        return true;
    }

    std::mt19937 random_;
    TestDatabase database_;
    pg::Session session_ = database_.connect();
    Bar bar_{session_};
    settle::Settler settler_{options_for(database_.url())};
    std::vector<FakeJournal> journals_;
    std::vector<Seq> acked_;
    Model model_;
};

}  // namespace

TEST_CASE("whatever is resent in whatever order, money and beer are those of a plain map") {
    const unsigned first = tapline::test::choose_seed();
    for (unsigned seed = first; seed < first + 3; ++seed) {
        std::cout << "TAPLINE_TEST_SEED=" << seed << '\n';
        INFO("TAPLINE_TEST_SEED=" << seed);
        PropertyWorld world(seed);
        world.run();
        world.compare();
    }
}

}  // namespace tapline::test
