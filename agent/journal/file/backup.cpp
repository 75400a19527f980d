#include "agent/journal/file/backup.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>
#include <system_error>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "agent/journal/file/disk_use.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/integrity.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/probe.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"
#include "common/system/files.hpp"

namespace tapline::journal {

namespace {

namespace fs = std::filesystem;

constexpr std::string_view sql_rows = "SELECT count(*) FROM pours";
constexpr int max_backups_a_second = 100;
constexpr const char* partial_suffix = ".partial";

std::int64_t rows_of(Database& database) {
    return has_table(database, "pours") ? database.integer(sql_rows) : 0;
}

fs::path free_name(const fs::path& journal, std::string_view suffix) {
    const auto base = JournalPaths(journal).backup_prefix() + utc_stamp();
    fs::path name = base + std::string(suffix);
    for (int number = 2; file_exists(name) && number < max_backups_a_second; ++number) {
        name = fmt::format("{}-{}{}", base, number, suffix);
    }
    return name;
}

/// Halves that a failed run left, with SQLite's own files beside them; each is as large as the
/// journal. The caller has its lock.
void remove_partials(const fs::path& journal) {
    const auto prefix = JournalPaths(journal.filename()).backup_prefix();
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(journal.parent_path(), error)) {
        const auto name = entry.path().filename().string();
        if (name.starts_with(prefix) && name.find(partial_suffix) != std::string::npos) {
            fs::remove(entry.path(), error);
        }
    }
}

[[noreturn]] void fail(const fs::path& file, const std::string& why) {
    throw Error(
        ErrorKind::storage,
        "backup_failed",
        fmt::format("{}: {}", file.string(), why),
        "Nothing has changed. Check the disk (df, dmesg), then run this again."
    );
}

/// The backup must hold what the journal held when it began; the tap may have poured since.
void verify(const fs::path& partial, std::int64_t rows_before) {
    Database copy(partial);
    if (const auto errors = integrity_errors(copy, CheckDepth::quick); !errors.empty()) {
        fail(partial, "the backup is damaged: " + errors.front());
    }
    if (const auto rows = rows_of(copy); rows < rows_before) {
        fail(
            partial,
            fmt::format(
                "the backup holds only {}, but the journal has {}",
                counted(rows, "pour"),
                rows_before
            )
        );
    }
}

struct Content {
    std::string journal_id;  ///< empty before adoption
    std::int64_t last_pour = 0;
};

/// nullopt where it can't be read.
std::optional<Content> content_of(const fs::path& copy) {
    try {
        OpenOptions options;
        options.immutable = true;
        Database database(copy, options);
        return Content{
            is_adopted(database) ? database.text("SELECT journal_id FROM tapline_journal")
                                 : std::string(),
            database.integer("SELECT max(rowid) FROM pours")};
    } catch (const Error&) {
        return std::nullopt;
    }
}

}  // namespace

std::vector<fs::path> whole_backups(const fs::path& journal) {
    const auto prefix = JournalPaths(journal.filename()).backup_prefix();
    std::vector<fs::path> found;
    std::error_code unreadable;
    for (const auto& entry : fs::directory_iterator(journal.parent_path(), unreadable)) {
        const auto name = entry.path().filename().string();
        const bool whole = name.starts_with(prefix) && name.find('.', prefix.size()) == name.npos &&
                           !name.ends_with("-wal") && !name.ends_with("-shm");
        if (whole) {
            found.push_back(entry.path());
        }
    }
    std::sort(found.rbegin(), found.rend());
    return found;
}

std::optional<fs::path> newest_backup(const fs::path& journal) {
    std::optional<fs::path> newest;
    Content most;
    for (const auto& copy : whole_backups(journal)) {
        const auto content = content_of(copy);
        // A clock that was years ahead gave its copy a name behind all others. Numbers of another
        // journal, which was here before, tell nothing.
        const bool newer = content && content->journal_id == most.journal_id &&
                           content->last_pour > most.last_pour;
        if (content && (!newest || newer)) {
            newest = copy;
            most = *content;
        }
    }
    return newest;
}

std::string utc_stamp() {
    auto text = format_utc(SystemClock().now_utc()).substr(0, 19);
    std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
    return text + "Z";
}

void sync_file(const fs::path& file) {
    if (sync_path(file)) {
        count_sync();
    } else if (errno != ENOENT) {
        fail(file, std::strerror(errno));
    }
}

fs::path make_backup(Database& database) {
    return make_backup(database, database.file());
}

fs::path make_backup(Database& database, const fs::path& journal, std::string_view suffix) {
    require_readable(database);
    const auto final_name = free_name(journal, suffix);
    const fs::path partial = final_name.string() + partial_suffix;
    std::error_code error;
    remove_partials(journal);

    struct stat status {};

    const bool known = ::stat(journal.c_str(), &status) == 0;
    try {
        const auto rows = rows_of(database);
        database.exec(fmt::format("VACUUM INTO {}", quote_text(partial.string())));
        verify(partial, rows);
    } catch (const Error&) {
        remove_partials(journal);
        throw;
    }
    if (known && ::chmod(partial.c_str(), status.st_mode & 07777U) != 0) {
        fail(partial, std::strerror(errno));
    }
    sync_file(partial);
    fs::rename(partial, final_name, error);
    if (error) {
        fail(final_name, error.message());
    }
    sync_file(final_name.parent_path());
    return final_name;
}

}  // namespace tapline::journal
