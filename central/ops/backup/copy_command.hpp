// Runs the operator's command that copies a file off the machine, and checks that it arrived.
#pragma once

#include <atomic>
#include <chrono>
#include <filesystem>
#include <optional>
#include <string>

namespace tapline::backup {

struct CopyOptions {
    std::string command;             ///< for bash, with {file} and perhaps {secrets}
    std::chrono::seconds timeout{};  ///< for each backup
    std::filesystem::path public_key;
    std::filesystem::path secrets;  ///< the directory with the command's credentials
};

/// Returns the command that compares the uploaded file, if this is one plain `rclone copy`.
[[nodiscard]] std::optional<std::string> check_command_of(const std::string& copy_command);

/// Returns whether the file is known to have arrived; otherwise the command has only exited with 0.
/// Throws Error{unreachable, "copy_failed" | "copy_is_local"}.
bool send_file(
    const CopyOptions& options, const std::filesystem::path& file, const std::atomic<bool>* stop
);

}  // namespace tapline::backup
