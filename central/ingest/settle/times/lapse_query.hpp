// Reads the lapses of all three causes as one list, and adds those that resent pours reveal.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "central/db/pg/pipeline.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/times/lapses.hpp"

namespace tapline::settle {

/// Gives a row, with the time of its last sign of life, if this database was restored from a dump
/// since watch_for_restore() (gaps.hpp) last ran.
inline constexpr std::string_view unrecorded_restore_sql = R"sql(
SELECT w.seen_at FROM tapline.restore_watch w
WHERE w.stored_by <> w.xmin::text || ' ' || (SELECT d.oid FROM pg_database d WHERE d.datname = current_database())
)sql";

class LapseQuery {
  public:
    /// Queues the statements for pours that started at `since_us` or later. Only late pours need
    /// the triggers' state, which is dearer to read. Rules that charge nobody have no lapses.
    LapseQuery(
        pg::Session& session, const bar::Rules& rules, std::int64_t since_us, bool has_late_pour
    );

    [[nodiscard]] std::vector<Lapse> get() const;

  private:
    const bar::Rules* rules_;
    bool reads_triggers_;
    pg::Pending stored_;
    pg::Pending triggers_;
};

/// Makes each result of find_contradictions() unknown throughout the closed gap in which its pour
/// lies, and returns those lapses.
[[nodiscard]] std::vector<Lapse> store_contradictions(
    pg::Session& session, std::vector<Lapse> found, std::int64_t poured_us
);

}  // namespace tapline::settle
