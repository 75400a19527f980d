// Creates the empty file of a new journal, as root, for the user of the tap's program.
#pragma once

#include <filesystem>
#include <string>

namespace tapline::journal {

/// Throws Error{usage, "no_such_user"}, or Error{refused, "wrong_owner"} if the file or its
/// directory exists and belongs to somebody else. It changes nothing.
void check_new_file(const std::filesystem::path& file, const std::string& user);

/// Also creates the directory. An existing file stays as it is. Throws as check_new_file(), and
/// Error{storage, "cannot_create"}.
void create_new_file(const std::filesystem::path& file, const std::string& user);

}  // namespace tapline::journal
