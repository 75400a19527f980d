// Saves the rows whose added values are too large to send. Central acknowledges such a pour without
// those values, so pruning or a dropped column would otherwise lose them
// (docs/reference/service.md).
#pragma once

#include <cstdint>
#include <filesystem>

#include "common/pour.hpp"

namespace tapline::journal {

/// A tap that stores a picture with each pour must not fill its SD card with these copies.
inline constexpr std::uintmax_t max_oversized_bytes = std::uintmax_t{64} << 20U;

struct OversizedRows {
    std::filesystem::path directory;
    std::int64_t count = 0;
    bool full = false;  ///< further rows aren't saved
};

[[nodiscard]] OversizedRows find_oversized_rows(const std::filesystem::path& real_journal);

/// Writes the row once, as JSON in the wire's format. A failure is only logged, because it must not
/// keep the pour from being charged.
void save_oversized_row(const std::filesystem::path& real_journal, const RawPour& row);

}  // namespace tapline::journal
