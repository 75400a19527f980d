// An SQLite VFS for another program's file. It takes no lock, and can neither write nor create a
// file. The caller has to find out itself whether a write overlapped its reading.
#pragma once

namespace tapline::journal {

/// Registers the VFS, and returns its name. It has no shared memory, so a connection needs
/// locking_mode=EXCLUSIVE, with which SQLite builds a private index of the -wal.
[[nodiscard]] const char* unlocked_vfs();

}  // namespace tapline::journal
