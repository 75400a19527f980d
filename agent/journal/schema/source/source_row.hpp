// Decides whether a row that the triggers may have missed was sent before. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/journal/schema/source/source_sql.hpp"

namespace tapline::journal {

/// An entry of the ledger (source_ledger.hpp).
struct SentRow {
    std::string pour_id;  ///< it ends after the key if only the list knew the row
    std::string values;
    bool is_acked = false;  ///< central has it, and so has its backup if there is one
};

struct SourceRowFacts {
    std::string values;
    std::string earlier_values;  ///< by the expressions that were connected until now
    bool has_time = false;
    std::optional<RowState> state;  ///< nullopt if its key isn't listed
    std::optional<std::string> listed_values;
    bool is_list_stale = false;   ///< it was lost, or is older than the ledger
    std::vector<SentRow> sent{};  ///< with its key
    // The entries with its values, under any key.
    std::vector<SentRow> equal_sent{};
    std::int64_t equal_listed = 0;
    std::int64_t equal_present = 0;
};

enum class RowFate {
    sent,
    changed,
    unacked,  ///< central may have it, so it is copied again with its first id
    fresh,
    doubtful,
};

struct RowVerdict {
    RowFate fate = RowFate::fresh;
    std::string pour_id{};  ///< of an unacked row
};

[[nodiscard]] RowVerdict judge_row(const SourceRowFacts& row);

/// Judges a doubtful row that an answer has named only in general. It counts as sent if it
/// resembles a pour that was, with another key or a corrected value.
[[nodiscard]] RowVerdict judge_by_resemblance(const SourceRowFacts& row);

/// The ids with which this row was sent. Without a time, a row that has changed since has none.
[[nodiscard]] std::vector<std::string> find_sent_ids(const SourceRowFacts& row);

}  // namespace tapline::journal
