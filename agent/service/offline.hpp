// Reads status from the journal file itself, whether or not an agent is running.
#pragma once

#include <filesystem>

#include "agent/journal/journal.hpp"
#include "agent/journal/pours/oversized_rows.hpp"
#include "agent/own_table/source_problem.hpp"
#include "agent/sync/attempt_record.hpp"

namespace tapline::service {

struct JournalFacts {
    journal::Identity identity;
    Seq max_seq = 0;
    std::int64_t depth = 0;   ///< pours not acked
    bool depth_exact = true;  ///< false: by their numbers, a long backlog isn't counted
    std::optional<std::string> oldest_recorded_at;
    std::int64_t free_bytes = 0;
    bool read_only = false;             ///< its file system isn't written any more (mount.hpp)
    std::string trigger_against_pours;  ///< the name of one; empty: there is none
    std::string user_revision;          ///< empty at the base
    std::string unfinished_revision;
    std::string drift;  ///< what the tap's program has recently changed in the table
    std::optional<own_table::SourceProblem> source_problem;
    sync::AttemptRecord attempt;
    journal::OversizedRows oversized;
    std::int64_t quarantine_marks = 0;  ///< among the newest 10,000 rows; includes dismissed pours
    Seq last_tap_seq = 0;               ///< the newest row that tapline didn't write itself
    std::int64_t last_tap_pour_us = 0;  ///< its Unix time; 0 if unknown
    std::optional<Seq> left_wal_at;     ///< max_seq when the file was last found outside WAL mode
};

/// Reads only, and takes no lock that the agent or the tap's program could meet. Becomes the file's
/// owner first, as everything does. Throws refused/"not_adopted", refused/"wrong_owner", storage*.
[[nodiscard]] JournalFacts read_facts(const std::filesystem::path& file);

}  // namespace tapline::service
