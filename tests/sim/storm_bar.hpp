// The bar in a storm. It knows who really holds each card, which keg is on each tap and what each
// beer costs, and it enters these facts into the database as the bar's backend does.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "central/ingest/settle/recovery/gap_close.hpp"
#include "tests/sim/ledger.hpp"
#include "tests/sim/storm_central.hpp"

namespace tapline::test {

/// At 0001 cards belong to guests. At 0016 they belong to visits, and each pour is authorised.
enum class BarRevision { r0001, r0016 };

struct BarChange {
    enum class Kind { holder, keg, price };

    Kind kind = Kind::holder;
    int subject = 0;  ///< the number of a card, tap or beer
    int value = 0;    ///< a guest or a keg (0 for none), or cents per litre
};

class StormBar {
  public:
    static constexpr int cards_per_tap = 4;
    /// Card c is held by one of the guests c, c + cards(), c + 2 * cards(), so guests come back.
    static constexpr int guests_per_card = 3;

    StormBar(StormCentral& central, const Clock& clock, BarRevision revision, int taps);

    [[nodiscard]] int cards() const noexcept { return taps_ * cards_per_tap; }

    [[nodiscard]] int beers() const noexcept { return 2 + taps_ / 4; }

    [[nodiscard]] int beer_in(int keg) const noexcept { return 1 + keg % beers(); }

    [[nodiscard]] int new_keg() noexcept { return ++kegs_; }

    /// Returns the true guest, keg, price and start of a pour that begins now, or nullopt if the
    /// card or the tap can't pour. Both are in use until close_valve().
    [[nodiscard]] std::optional<PourTry> open_valve(int tap, int card);
    void close_valve(const PourTry& pour);
    /// The backend's own sync, unless the card was authorised at that tap again. Returns whether it
    /// stored the pour.
    bool sync(const PourTry& pour, bool refuses);

    /// Returns false if the backend is down or refuses, or if the subject is in use.
    bool apply(const BarChange& change);
    /// The same in a transaction that stays open. The change becomes true when it is committed.
    bool begin(const BarChange& change);
    void commit_oldest();
    void commit_all();

    /// The database has lost everything since `backup_time`. The backend stays down until reopen().
    void lose_since(UtcTime backup_time);
    /// Staff enter the present holders, kegs and prices again. These changes get today's date.
    void reopen();

    [[nodiscard]] bool is_open() const noexcept { return open_; }

    /// Whether the pour's card, tap or beer changed within the period.
    [[nodiscard]] bool changed_within(const PourTry& pour, UtcTime from, UtcTime until) const;
    /// Whether a restore has lost what the database knew about this moment.
    [[nodiscard]] bool is_lost(UtcTime time) const;

    [[nodiscard]] bool has_booked(const PourTry& pour) const { return booked_.contains(pour.id); }

    /// Staff remember a change to the second if it was the only one of its card, tap or beer.
    [[nodiscard]] settle::GapAnswers answers_for(const settle::GapReview& review) const;

  private:
    using Kind = BarChange::Kind;

    struct Fact {
        int value = 0;
        bool pouring = false;
        bool locked = false;  ///< by an open transaction
        bool entered = true;  ///< false if the database may have an older value
        std::vector<UtcTime> changes;
        std::vector<UtcTime> entries;  ///< when it got a value that a restore could lose
    };

    struct OpenChange {
        BarChange change;
        pg::Session session;
    };

    void furnish(pg::Session& session);
    void add_kegs(pg::Session& session, int first, int last) const;
    [[nodiscard]] bool may_change(const BarChange& change) const;
    bool write(pg::Session& session, const BarChange& change);
    bool write_visit(pg::Session& session, const BarChange& change);
    void make_true(const BarChange& change);

    StormCentral& central_;
    const Clock& clock_;
    BarRevision revision_;
    int taps_;
    int kegs_;
    int next_key_ = 0;  ///< of visits and pending rows; random keys wouldn't repeat with the seed
    bool open_ = true;
    std::map<std::pair<Kind, int>, Fact> facts_;
    std::map<std::pair<int, int>, UtcTime> last_authorised_;  ///< by tap and card
    std::set<std::string> booked_;
    std::deque<OpenChange> uncommitted_;
    std::vector<std::pair<UtcTime, UtcTime>> lost_;
};

}  // namespace tapline::test
