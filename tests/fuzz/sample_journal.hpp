// One small journal, as the real code writes it, for the seeds of several formats.
#pragma once

#include <set>
#include <string>

#include "common/row_hash.hpp"

namespace tapline::fuzz {

/// Small pages give a small file interior and overflow pages too.
inline constexpr int sample_page_bytes = 512;

struct SampleJournal {
    std::string main;          ///< has acked and unsent pours
    std::string wal;           ///< has later pours and an ack
    std::string exported;      ///< the unsent pours of both
    std::set<RowHash> hashes;  ///< of each pour alone; the same in every run
};

[[nodiscard]] const SampleJournal& sample_journal();

}  // namespace tapline::fuzz
