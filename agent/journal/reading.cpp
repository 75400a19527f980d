#include "agent/journal/reading.hpp"

#include <fmt/format.h>

#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/file_key.hpp"
#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/opened_files.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/schema/adoption/raise.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/system/shell.hpp"

namespace tapline::journal {

namespace {

constexpr std::size_t max_copies = 20;
constexpr std::string_view attach_sql = "ATTACH ?1 AS live";
// Of a copy of the same journal what was pruned since is no loss. A number by itself, so that only
// the pours behind it are read.
constexpr std::string_view central_has_sql =
    "SELECT max(j.acked_through, coalesce((SELECT l.pruned_through FROM live.tapline_journal AS l "
    "WHERE l.journal_id = j.journal_id), 0)) FROM main.tapline_journal AS j";
// A tap of release gen3 writes nothing but `data`, with the pour's id inside.
constexpr std::string_view unsent_sql =
    "SELECT count(*) FROM main.pours AS c WHERE c.seq > ?1 AND CASE WHEN c.client_tx_id IS NULL "
    "THEN c.data IS NOT NULL AND c.data NOT IN (SELECT p.data FROM live.pours AS p WHERE p.data IS "
    "NOT NULL) ELSE NOT EXISTS (SELECT 1 FROM live.pours AS p WHERE p.client_tx_id = "
    "c.client_tx_id) END";
constexpr std::string_view live_is_ours_sql =
    "SELECT count(*) FROM live.sqlite_schema WHERE name = 'tapline_journal'";
constexpr std::string_view unacked_sql =
    "SELECT count(*) FROM main.pours WHERE coalesce(client_tx_id, data) IS NOT NULL AND seq > "
    "(SELECT acked_through FROM main.tapline_journal)";

/// Whether an ATTACH leaves the journal's files as they are. SQLite deletes the -wal beside an
/// empty journal, and replaces a removed -wal or -shm even while the tap still uses the old one.
bool can_attach(const std::filesystem::path& journal) {
    try {
        const auto opening = clear_to_open(journal);
        return key_of(journal) && !has_orphaned_wal(journal);
    } catch (const Error&) {
        return false;
    }
}

std::int64_t unsent_in(
    const std::filesystem::path& copy, const std::filesystem::path& journal, bool attach
) {
    try {
        Database database = open_to_look(copy);
        if (!recognise(database).name.starts_with('j')) {
            return 0;  // from before tapline; what it has was taken over
        }
        if (!attach) {
            return database.integer(unacked_sql);
        }
        database.prepare(attach_sql).bind(1, std::string_view(journal.string())).run();
        if (database.integer(live_is_ours_sql) == 0) {
            return database.integer(unacked_sql);
        }
        const std::int64_t central_has = database.integer(central_has_sql);
        return first_integer(database.prepare(unsent_sql).bind(1, central_has));
    } catch (const Error&) {  // a copy that can't be read helps nobody
        return 0;
    }
}

/// The command may be typed long after it was printed, when the tap has made a new journal.
std::string put_back_advice(const std::filesystem::path& copy, const std::filesystem::path& file) {
    return fmt::format(
        "stop the tap's program, put the newest copy back with `sudo test ! -e {1} -a ! -s {2} && "
        "sudo cp -pn {0} {1}`, and start the program again. Check the result with `status`, "
        "because nothing is copied if a new journal is already there.",
        in_shell_quotes(copy.string()),
        in_shell_quotes(file.string()),
        in_shell_quotes(JournalPaths(file).wal())
    );
}

/// What to do about pours that central didn't have when the newest copy was made; else empty.
std::string advice_without_journal(const std::filesystem::path& real_journal) {
    const auto copy = newest_backup(real_journal);
    if (!copy) {
        return {};
    }
    try {
        Database database = open_to_look(*copy);
        const auto shape = recognise(database);
        const bool ours = shape.kind == Recognised::Kind::revision && shape.name.starts_with('j');
        if (!ours || Rows(database).max_seq() <= Cursor(database).read().acked_through) {
            return {};
        }
    } catch (const Error&) {  // a copy that can't be read helps nobody
        return {};
    }
    return " The journal that was here before had pours that central may not have: " +
           unsent_copy_advice(*copy);
}

}  // namespace

std::optional<UnsentCopy> find_unsent_copy(const std::filesystem::path& real_journal) {
    std::optional<UnsentCopy> most;
    std::size_t looked_at = 0;
    auto copies = whole_backups(real_journal);
    // Made by the commands that `status` and `doctor` print for removed files.
    if (const auto saved = real_journal.string() + ".saved"; key_of(saved)) {
        copies.emplace(copies.begin(), saved);
    }
    const bool attach = !copies.empty() && can_attach(real_journal);
    for (const auto& copy : copies) {
        if (++looked_at > max_copies) {
            break;
        }
        const std::int64_t pours = unsent_in(copy, real_journal, attach);
        if (pours > (most ? most->pours : 0)) {
            most = UnsentCopy{copy, pours};
        }
    }
    return most;
}

std::string unsent_copy_advice(const std::filesystem::path& copy) {
    return fmt::format(
        "`tapline-agent journal export {} -o pours.jsonl.gz`, then on central's machine "
        "`tapline-central import pours.jsonl.gz`, which skips duplicates. Then move the copy to "
        "another directory to clear this message. If the import reports a fork, follow "
        "docs/reference/forks.md, \"Sending the pours of a copy\".",
        in_shell_quotes(copy.string())
    );
}

std::string waiting_advice(const std::filesystem::path& real_journal) {
    return fmt::format(
        "`sudo systemctl stop tapline-agent`, `sudo tapline-agent journal salvage {}`, `sudo "
        "systemctl start tapline-agent`",
        in_shell_quotes(real_journal.string())
    );
}

Error not_ours(const std::filesystem::path& real_journal, const std::string& shape) {
    const auto name = in_shell_quotes(real_journal.string());
    if (shape == "empty" && read_central_word(real_journal) != CentralWord{}) {
        const auto unsent = advice_without_journal(real_journal);
        return {
            ErrorKind::refused,
            "emptied",
            fmt::format(
                "{} is empty, but it used to hold a journal that central knows",
                real_journal.string()
            ),
            fmt::format(
                "Don't copy anything over it, because the tap may pour into it at any time. To "
                "start a new journal in it: `tapline-agent journal adopt --new {}`.{}",
                name,
                unsent.empty() ? fmt::format(" Older copies may be beside it (ls -d {}.*).", name)
                               : unsent
            )};
    }
    return {
        ErrorKind::refused,
        "not_adopted",
        fmt::format("{} isn't adopted; its table layout is {}", real_journal.string(), shape),
        fmt::format(
            "Run `tapline-agent journal adopt {}`.{}", name, advice_without_journal(real_journal)
        )};
}

Error missing_journal(const std::filesystem::path& file) {
    if (const auto copy = newest_backup(file)) {
        return {
            ErrorKind::refused,
            "not_adopted",
            fmt::format("{}: there is no such journal any more", file.string()),
            "Check that its card or USB stick is mounted (findmnt). If the file was removed, " +
                put_back_advice(*copy, file)};
    }
    return {
        ErrorKind::refused,
        "not_adopted",
        fmt::format("{}: there is no such journal", file.string()),
        fmt::format(
            "Check the path, and that its card or USB stick is mounted (findmnt). If this tap has "
            "never had a journal, create one with `tapline-agent journal adopt --new {}`.",
            in_shell_quotes(file.string())
        )};
}

FileError unknown_shape(const std::filesystem::path& real_journal, const Recognised& found) {
    return {
        "unknown_shape",
        fmt::format("{}: table pours doesn't match revision {}", real_journal.string(), found.name),
        "Run `tapline-agent journal check` on the file; it names the differences. In an adopted "
        "journal the running agent repairs the table, and `journal export` still works.",
        found.differences};
}

Database open_to_look(const std::filesystem::path& real_journal) {
    OpenOptions options;
    try {
        return Database(real_journal, options);
    } catch (const Error& failure) {
        options.alone = failure.kind() == ErrorKind::storage_full;
        options.immutable = failure.code() == "read_only" && !has_frames(real_journal);
        if (!options.alone && !options.immutable) {
            throw;
        }
    }
    return Database(real_journal, options);
}

Reading open_for_reading(const std::filesystem::path& file, bool to_stay) {
    const auto real = real_journal_path(file);
    if (!file_exists(real)) {
        refuse_orphaned_wal(real, real);
        throw missing_journal(real);
    }
    become_owner(real);
    Database database = to_stay ? Database(real) : open_to_look(real);
    const auto shape = recognise(database);
    if (shape.kind == Recognised::Kind::unknown) {
        throw unknown_shape(real, shape);
    }
    const bool ours = shape.kind == Recognised::Kind::revision && shape.name.starts_with('j');
    if (!ours) {
        throw not_ours(real, shape.name);
    }
    return {std::move(database), shape.name};
}

std::int64_t data_version(Reading& reading) {
    return reading.database.integer("PRAGMA data_version");
}

}  // namespace tapline::journal
