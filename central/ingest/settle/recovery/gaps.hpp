// A gap is a period whose writes the database has lost in a restore or an asynchronous failover.
// Devices resend its pours, but people must enter its top-ups, card handovers and corrections
// again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "common/pour.hpp"

namespace tapline::settle {

inline constexpr std::int64_t max_listed_gaps = 100;

/// Times are ISO 8601 in UTC. The period may be longer than the real loss.
struct Gap {
    std::int64_t id = 0;
    std::string cause;  ///< "restore" if the restore recorded it, "device" if a device revealed it
    std::string lost_from;
    std::string lost_until;
    std::string noticed_at;
    std::optional<std::string> seen_by;
    std::optional<std::string> seen_at;
    std::int64_t journals = 0;          ///< that have reported missing rows so far
    std::int64_t missing_rows = 0;      ///< acknowledged rows that the database lacked
    std::int64_t outstanding_rows = 0;  ///< those of them that haven't been resent yet
    bool is_brief = false;              ///< under a minute was lost, so later pours go on
};

enum class GapFilter { unseen, all };

/// Returns the newest max_listed_gaps, newest first. Rollbacks aren't listed, because they report
/// their own losses.
[[nodiscard]] std::vector<Gap> list_gaps(pg::Session& session, GapFilter filter);

/// Says in two sentences when the gap was and what may be missing.
[[nodiscard]] std::string describe_gap(const Gap& gap);

/// In microseconds since 1970, from the start of a gap until it was closed.
struct GapPeriod {
    std::int64_t from_us = 0;
    std::optional<std::int64_t> until_us;
    std::int64_t restored_us = 0;  ///< from then on, the database has recorded everything again
};

[[nodiscard]] std::vector<GapPeriod> read_gap_periods(pg::Session& session);

/// A journal in service that has been silent since a gap.
struct UnheardJournal {
    std::string device;
    std::string id;
    bool is_replaced = false;  ///< its device now reports another journal
    bool is_imported = false;  ///< since the gap, although that file may have lacked its last pours
};

[[nodiscard]] std::vector<UnheardJournal> list_unheard_journals(pg::Session& session);

/// Returns a warning that names the devices of the unheard journals that weren't imported, or "" if
/// there are none. With `device` or `journal_id`, only those count.
[[nodiscard]] std::string describe_unheard_devices(
    pg::Session& session, const std::string& device = {}, const std::string& journal_id = {}
);

/// What a hello or a batch says about earlier acks.
struct AckClaim {
    std::string journal_id;
    std::int64_t epoch = 0;
    Seq acked_through = 0;  ///< in this epoch
    Seq acked_before = 0;   ///< in any epoch
};

/// Records and logs a gap if the claim is past the journal's cursor. It is safe to repeat. Call it
/// in a transaction, before the journal's last contact is updated: the gap begins at that time.
void notice_gap(pg::Session& session, const AckClaim& claim);

/// Records and logs a gap, because the journal's device knows of a hello that the database doesn't.
/// Call it as notice_gap().
void notice_lost_hello(pg::Session& session, const std::string& journal_id);

/// Records a gap from `backup_taken_at` (ISO 8601) until now, in a transaction of its own.
void record_restore(pg::Session& restored, const std::string& backup_taken_at);

/// Records a gap if another tool has restored this database from a dump, and leaves the mark that
/// reveals the next such restore. Call it outside a transaction.
void watch_for_restore(pg::Session& session);

/// Tells the restored database of a rollback which rows devices will resend, so that they open no
/// gap. With `charge_again`, their evidence is ignored. It also copies the gaps of `failed`. Call
/// it after the cursors are carried over; it is safe to repeat.
void expect_resends(pg::Session& failed, pg::Session& restored, bool charge_again);

}  // namespace tapline::settle
