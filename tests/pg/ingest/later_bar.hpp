// The bar's schema after its first revision, as far as settling meets it, and what the bar's own
// backend does there: opening visits, authorising, booking by hand.
#pragma once

#include <string>
#include <vector>

#include "tests/pg/ingest/bar.hpp"

namespace tapline::test {

struct LaterRevision {
    std::string id;
    std::string rules;  ///< that settling takes there
    std::string ddl;
    std::string undo;
};

/// The revisions after 0001 that change what a pour looks like, in order.
[[nodiscard]] const std::vector<LaterRevision>& later_revisions();

/// From the first revision to `id`.
void raise_bar(pg::Session& session, const std::string& id);

struct SyncedPour {
    std::string client_tx_id;
    std::int64_t volume_ml = 0;
    bool is_refused = false;  ///< the backend then takes neither money nor beer
};

/// The backend's own sync of a pour at the tap that has locked `visit`, from 0012 on. It draws
/// today's keg. Returns false if the id is known, or no authorisation waits. `at` may be "now".
[[nodiscard]] bool sync_pour(
    pg::Session& session, const std::string& visit, const std::string& at, const SyncedPour& pour
);

class LaterBar {
  public:
    explicit LaterBar(pg::Session& session) : session_(session), bar_(session) {}

    /// opened_at, closed_at: as PostgreSQL reads them; "" for a visit that is open.
    void visit(
        int number,
        int guest,
        const std::string& card_uid,
        const std::string& opened_at,
        const std::string& closed_at = ""
    );
    /// The valve may open: a lock, the tap waits, a pending row. price_per_ml: "0" before 0011.
    /// Authorising again renews the lock and the price, and keeps the row.
    void authorise(
        int visit, int tap_id, const std::string& at, const std::string& price_per_ml = "0"
    );

    /// As staff do: completes the pending row or inserts one, and charges the guest and today's
    /// keg. Fails the test unless the visit is locked, because the backend refuses then.
    void book_by_hand(
        int visit,
        const std::string& at,
        const std::string& short_id,
        std::int64_t volume_ml,
        std::int64_t amount_cents
    );
    /// As sync_pour(), but fails the test if the backend doesn't store the pour.
    void sync(
        int visit,
        const std::string& at,
        const std::string& client_tx_id,
        std::int64_t volume_ml,
        bool refuses = false
    );
    /// Clears the lock and leaves the pending row.
    void force_unlock(int visit, const std::string& at);
    /// The tap's progress report for the locked visit. status: "started", "updated" or "stopped".
    void report_flow(
        int visit,
        const std::string& at,
        const std::string& client_tx_id,
        std::int64_t volume_ml,
        const std::string& status
    );

    void open_shift(const std::string& at);
    /// Closes the visits and then the shift. Fails the test while a row is pending.
    void close_shift(const std::string& at);
    /// Makes the one Z report of each closed shift. Returns the cents in the reports that it made.
    std::int64_t make_z_reports();

    /// What keeps a visit or a shift from being closed: pending rows, locks, taps that wait.
    [[nodiscard]] std::int64_t left_open();

  private:
    void unlock(int visit);

    pg::Session& session_;
    Bar bar_;
    int authorised_ = 0;
};

[[nodiscard]] std::string visit_id(int number);

}  // namespace tapline::test
