// What a Database and its Statements share. For the .cpp files of this folder that call SQLite.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <SQLiteCpp/SQLiteCpp.h>

#include "agent/journal/file/database.hpp"
#include "agent/journal/file/split_file_detector.hpp"
#include "agent/journal/file/write_deferral.hpp"

namespace tapline::journal {

class Connection {
  public:
    Connection(const std::filesystem::path& name, int flags, const OpenOptions& options);

    /// SQLite's words as ours.
    [[noreturn]] void raise(const SQLite::Exception& error) const;
    /// Throws unreadable_error() if the pours can't be used without the objects that it finds.
    void skip_unparsed() const;

    std::filesystem::path file;
    bool is_copy;  ///< `file` is the name of the journal that it was copied from
    bool is_unlocked;
    std::optional<std::chrono::steady_clock::time_point> deadline;
    std::function<bool()> should_stop;
    std::chrono::milliseconds longest_lock{0};
    std::chrono::milliseconds last_lock{0};
    WriteDeferral deferral;
    mutable std::vector<std::string> unparsed;  ///< the tap's objects that this connection skips
    JournalKeys opened;  ///< the files that this connection uses, once it has a -shm
    FileSplit lasting_split =
        FileSplit::none;  ///< stays set if the other program's files are removed too
    std::unique_ptr<SQLite::Database> database;
    /// By SQL text; nullptr while in use. They must be destroyed before `database`.
    std::map<std::string, std::unique_ptr<SQLite::Statement>, std::less<>> cached_statements;
};

}  // namespace tapline::journal
