// The SQL of the tap's program, as the migrations directory has it. It travels to the devices in
// comments at the end of each published revision, which no digest covers and older agents ignore.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

namespace tapline::revision {

inline constexpr const char* tap_statements_file = "tap/statements.sql";
inline constexpr std::size_t max_tap_statements_bytes = 16U << 10U;

/// `directory` is DIR or DIR/journal. Returns "" if there is no such file. Throws if it is
/// unreadable, too large or not UTF-8.
[[nodiscard]] std::string read_tap_statements(const std::filesystem::path& directory);

[[nodiscard]] std::string attach_tap_statements(std::string revision_text, std::string_view sql);
[[nodiscard]] std::string attached_tap_statements(std::string_view revision_text);

/// Returns the revision's file as it was before attach_tap_statements().
[[nodiscard]] std::string without_tap_statements(std::string_view revision_text);

}  // namespace tapline::revision
