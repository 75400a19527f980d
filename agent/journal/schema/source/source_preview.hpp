// Tries a connection on a copy of the program's file, and sums up what it would send.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "agent/journal/schema/source/source_table.hpp"

namespace tapline::journal {

/// A row as a pour. Its values are whatever the expressions give.
struct SamplePour {
    std::string key;
    std::string time;
    std::string tap;
    std::string volume_ml;
    std::string card;
};

struct ConnectPreview {
    // These are of all complete rows.
    std::int64_t rows = 0;
    std::int64_t volume_ml = 0;
    std::string first_time;
    std::string last_time;
    std::vector<SamplePour> samples;  ///< the first and the newest
    std::vector<std::string> warnings;

    ConnectReport report;
    std::int64_t copied_ml = 0;
};

/// Leaves the file as it is. Throws whatever adoption or connect_source() would.
[[nodiscard]] ConnectPreview preview_connection(
    const std::filesystem::path& real_journal, ConnectRequest request
);

}  // namespace tapline::journal
