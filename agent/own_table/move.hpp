// Moves a journal out of a program's file, where 0.4.0 and 0.5.0 kept it. The new directory's
// publication is the moment of the move: until then only the old journal counts, and then only the
// new one. What the old triggers copy meanwhile is read from the program's table again.
#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "agent/journal/file/database.hpp"
#include "agent/journal/file/file_lock.hpp"
#include "agent/own_table/source.hpp"

namespace tapline::own_table {

/// Whether tapline has lived in this file. It takes no lock.
[[nodiscard]] bool holds_journal(const std::filesystem::path& real_file);

/// Keeps agents from sending the file's journal. Hold it from before the next two functions until
/// the new directory is published. Throws Error{refused, "locked"} and for a damaged journal.
[[nodiscard]] std::unique_ptr<journal::FileLock> lock_journal(const std::filesystem::path& real_file
);

/// Creates `new_journal` from the file's journal, and changes nothing in the file. Throws
/// Error{refused, "journal_in_use"}.
void copy_journal(const std::filesystem::path& new_journal);

/// Throws Error{refused, "rows_not_kept"} unless the table, read by `definition`, still has the
/// rows of the newest pours in the file's journal.
void require_kept_rows(const std::filesystem::path& real_file, const Definition& definition);

/// Removes our triggers, our files, and our tables that no object of the user's names. This is the
/// one write to a program's file. It does nothing if that is done, and continues after a kill.
void remove_leftovers(const std::filesystem::path& journal);

/// Whether an older release has connected a table of this file. False if the file can't be read.
[[nodiscard]] bool has_old_connection(const std::filesystem::path& file);

/// Does the whole move of such a file. Root stays root. Throws why the file stays as it is.
void move_journal(const std::filesystem::path& file, const std::filesystem::path& state_dir);

/// `pattern` is for GLOB.
void drop_triggers(journal::Database& database, const std::string& pattern);

}  // namespace tapline::own_table
