// The JSON form of the structs that commands print. The names of these members are part of the
// --json interface.
#pragma once

#include "agent/doctor/card_bench.hpp"
#include "agent/journal/file/difference.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/stats.hpp"
#include "agent/salvage/salvage.hpp"
#include "common/json_mapping.hpp"

namespace tapline::journal {
TAPLINE_TO_JSON(Difference, object, kind, expected, found)
TAPLINE_TO_JSON(Extra, type, name, table, works)
TAPLINE_TO_JSON(Sum, rows, volume_ml, price_cents)
TAPLINE_TO_JSON(StoredObject, type, name, sql)
TAPLINE_TO_JSON(
    LogEntry,
    revision,
    direction,
    found,
    current_after,
    digest,
    applied_at,
    first_seq,
    duration_ms,
    agent_version
)
}  // namespace tapline::journal

namespace tapline::doctor {
TAPLINE_TO_JSON(Spread, count, p50_us, p99_us, max_us)
}

namespace tapline::salvage {
TAPLINE_TO_JSON(
    SalvageReport,
    damaged,
    changed,
    findings,
    journal_id,
    new_identity,
    revision,
    pages,
    lost_pages,
    whole,
    proven,
    settled_through,
    to_send,
    doubtful,
    noted,
    doubts,
    brought_back,
    missing,
    top,
    extras,
    left_behind,
    kept,
    kept_sha256
)
}
