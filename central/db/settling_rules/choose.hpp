// Chooses the settling rules for the current schema. The bar's own Alembic may change the schema
// while `serve` runs, without taking any of our locks.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "central/db/settling_rules/fit.hpp"
#include "central/db/settling_rules/rules.hpp"

namespace tapline::bar {

/// Rules may be corrected without an ALTER of the bar's tables, so they are cached only this long.
inline constexpr std::chrono::seconds cache_lifetime{10};

/// The tables as they are, and the rules that may fit them, the newest first. The first rules whose
/// needs are met are adapted to this database and role (fit.hpp).
struct Situation {
    Schema schema;
    std::vector<const Rules*> rules;
};

/// It also works without tapline's schema, and at each of its revisions, but the rules run only at
/// its head.
[[nodiscard]] Situation inspect_schema(pg::Session& session);

/// Whether the newest rules only record pours. It is much cheaper than inspect_schema().
[[nodiscard]] bool only_records(pg::Session& session);

struct Chosen {
    const Rules* rules = nullptr;
    /// Another text after each ALTER of the bar's tables. `facts` ends with the mark of the schema
    /// that it read, and keeps the tables from being altered until the transaction ends: where that
    /// is another mark, the rules are chosen again before anything is written.
    std::string schema_mark;
    bool assumed = false;  ///< by assume_rules()
};

/// From the catalog where the schema isn't known yet. Any thread. Throws Error{refused,
/// "unknown_schema"}, which names the columns that are in the way, Error{refused,
/// "missing_grants"}, and what the session throws.
[[nodiscard]] Chosen choose_rules(pg::Session& session);

/// Like choose_rules(), for a caller that will run them. It also gives the open transaction their
/// settings (settings.hpp), in the same round trip.
[[nodiscard]] Chosen use_rules(pg::Session& session);

/// The rules that this session used last, if they are still cached. It runs no statement, so the
/// caller must compare the mark of `facts`, and start again with use_rules() if that differs.
[[nodiscard]] std::optional<Chosen> assume_rules(pg::Session& session);

/// Queues the settings of assumed rules (pg/pipeline.hpp).
void queue_settings(pg::Session& session);

/// Whether cached rules expire within 4 s.
[[nodiscard]] bool rules_expire_soon();

/// Reads the catalog again if this session's rules expire soon. Throws as choose_rules().
void renew_rules(pg::Session& session);

/// The catalog is read again at the next call: a constraint may have changed, which no mark tells.
void forget_rules() noexcept;

}  // namespace tapline::bar
