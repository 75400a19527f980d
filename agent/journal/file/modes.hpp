// Checks whether a journal's owner may write it. SQLite gives -wal and -shm the journal's own mode,
// and a tap whose -shm is write-protected can't pour, even after the journal is made writable
// again.
#pragma once

#include <filesystem>
#include <string>

namespace tapline::journal {

/// The chmod for what of the journal and its companions its owner may not write; "" when there is
/// nothing.
[[nodiscard]] std::string unprotect_command(const std::filesystem::path& journal);

/// Before anybody opens it: throws refused/"write_protected" for the journal itself, and takes the
/// protection off companions that are ours. Root isn't bound by modes.
void refuse_write_protected(const std::filesystem::path& journal);

}  // namespace tapline::journal
