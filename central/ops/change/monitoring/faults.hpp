// Finds what is wrong with a database's indexes, constraints and sequences.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "common/json_mapping.hpp"

namespace tapline::change {

enum class FaultKind { invalid_index, orphans, unvalidated_constraint, sequence_near_end };

struct Fault {
    FaultKind kind = FaultKind::invalid_index;
    std::string object;
    std::int64_t count = 1;  ///< the orphaned rows, or the used percent of a sequence
    std::int64_t oid = 0;    ///< identifies the object after a rename; 0 for a sequence

    /// Such a fault fails a change. The others only warn.
    [[nodiscard]] bool is_serious() const { return kind <= FaultKind::orphans; }

    [[nodiscard]] std::string text() const;
};

NLOHMANN_JSON_SERIALIZE_ENUM(
    FaultKind,
    {{FaultKind::invalid_index, "invalid_index"},
     {FaultKind::orphans, "orphans"},
     {FaultKind::unvalidated_constraint, "unvalidated_constraint"},
     {FaultKind::sequence_near_end, "sequence_near_end"}}
)
TAPLINE_JSON(Fault, kind, object, count, oid)

/// Returns the serious ones first. It reads every table whose foreign key may have orphans.
[[nodiscard]] std::vector<Fault> read_faults(const pg::ConnectOptions& connect);

/// Whether `before` lacks the fault, or has it with a lower count. Pure.
[[nodiscard]] bool is_new(const Fault& fault, const std::vector<Fault>& before);

/// Throws Error{refused, "new_fault"} if a rehearsal's copy has a serious fault that is new.
void refuse_new_faults(const pg::ConnectOptions& copy, const std::vector<Fault>& before);

}  // namespace tapline::change
