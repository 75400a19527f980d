#include "agent/journal/revisions/rehearsal_copy.hpp"

#include <cerrno>
#include <cstring>

#include <sys/stat.h>

#include <fmt/format.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/schema/adoption/rehearse.hpp"
#include "agent/journal/schema/step_tables.hpp"

namespace tapline::journal {

Database make_rehearsal_copy(Database& journal, const std::filesystem::path& directory) {
    Database copy = open_scratch_copy(journal, directory);
    copy.exec(sql_small_cache);
    drop_capture(copy);
    copy.exec(fmt::format(
        "DROP TABLE IF EXISTS {}; DROP TABLE IF EXISTS {}; DROP TABLE IF EXISTS tapline_step",
        pours_table.shadow,
        pours_table.gone
    ));
    return copy;
}

RehearsalDirectory::RehearsalDirectory(const std::filesystem::path& journal)
    : ScopedPath(JournalPaths(journal).rehearsal(), Kind::tree) {
    remove();
    if (::mkdir(path().c_str(), S_IRWXU) != 0) {
        const int reason = errno;
        throw Error(
            reason == ENOSPC ? ErrorKind::storage_full : ErrorKind::storage,
            reason == ENOSPC ? "disk_full" : "io_error",
            fmt::format("{}: {}", path().string(), std::strerror(reason)),
            "The journal's directory must be writable and have free space: see df and ls -l."
        );
    }
}

}  // namespace tapline::journal
