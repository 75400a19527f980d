// Reading and writing for callers that need no report of a failure. Files whose loss matters go
// through secret_file.hpp.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

namespace tapline {

/// The whole file, or "" if it can't be opened. The caller has to know that its size is limited.
/// A read error throws Error{storage, "read_file"}, so that nobody takes a part for the whole.
[[nodiscard]] std::string file_text(const std::filesystem::path& path);

/// Writes the whole text to a pipe. It gives up silently if the reader has gone.
void write_to_pipe(int descriptor, std::string_view text) noexcept;

}  // namespace tapline
