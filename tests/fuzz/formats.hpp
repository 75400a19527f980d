// The file formats that tapline parses itself. libFuzzer and the replay test share these checks.
#pragma once

#include <array>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace tapline::fuzz {

struct Format {
    std::string_view name;
    /// Valid inputs, which a run starts from.
    std::vector<std::string> (*seeds)();
    /// Returns whether the parser accepted the input as sound. Throws if an invariant is broken.
    bool (*check)(std::string_view input);
};

[[nodiscard]] Format pages_format();
[[nodiscard]] Format wal_format();
[[nodiscard]] Format export_format();
[[nodiscard]] Format revision_format();
[[nodiscard]] Format rules_format();

[[nodiscard]] std::array<Format, 5> all_formats();

/// Throws std::logic_error, which names the invariant.
void expect(bool holds, const char* invariant);

/// Creates or overwrites a file in a directory that lasts as long as the process.
std::filesystem::path write_scratch_file(const std::string& name, std::string_view bytes);

}  // namespace tapline::fuzz
