#include "agent/salvage/salvage.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <exception>
#include <fstream>
#include <memory>
#include <random>
#include <system_error>
#include <thread>
#include <utility>

#include <sys/stat.h>

#include <fmt/format.h>

#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/checkpoint.hpp"
#include "agent/journal/file/damaged_files.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/file_lock.hpp"
#include "agent/journal/file/integrity.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/probe.hpp"
#include "agent/journal/file/reserve.hpp"
#include "agent/journal/file/stable_copy.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "agent/journal/file/wal_mode.hpp"
#include "agent/journal/schema/adoption/inspect.hpp"
#include "agent/salvage/new_journal.hpp"
#include "agent/salvage/scan.hpp"
#include "common/error.hpp"
#include "common/sha256.hpp"
#include "common/system/scoped_path.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::salvage {

namespace {

namespace fs = std::filesystem;

/// As often as the tap may pour between the copy and the lock.
constexpr int attempts = 5;
constexpr std::chrono::milliseconds pause_between_attempts{300};
/// Copy, new journal, its way through the -wal.
constexpr std::int64_t copies_needed = 4;
constexpr std::int64_t spare_bytes = std::int64_t{1} << 20U;
constexpr int checkpoint_attempts = 20;

void tell(const SalvageOptions& options, std::string_view stage) {
    if (options.progress) {
        options.progress(stage);
    }
}

void check_room(const fs::path& file) {
    const auto bytes =
        journal::size_or_zero(file) + journal::size_or_zero(journal::JournalPaths(file).wal());
    journal::require_free_space(file, copies_needed * bytes + spare_bytes);
}

/// So many killed ones fill a card all the same.
constexpr std::size_t most_cut = 5;

void check_kept(const fs::path& file, std::size_t most) {
    std::size_t kept = 0;
    std::size_t cut = 0;
    for (const auto& directory : journal::damaged_directories(file)) {
        if (!journal::has_frames_only(directory)) {
            ++(journal::is_done(directory) ? kept : cut);
        }
    }
    if (kept >= most || kept + cut >= most + most_cut) {
        throw Error(
            ErrorKind::refused,
            "too_many_kept",
            fmt::format("{} was salvaged {} times already", file.string(), kept),
            "The SD card is failing: replace it. You can still run `tapline-agent journal salvage` "
            "by hand."
        );
    }
}

std::string sha256_of(const fs::path& file) {
    Sha256 digest;
    std::ifstream stream(file, std::ios::binary);
    std::array<char, 65536> block{};
    while (stream.read(block.data(), block.size()) || stream.gcount() > 0) {
        digest.add({block.data(), static_cast<std::size_t>(stream.gcount())});
    }
    return to_hex(digest.finish());
}

/// As SQLite reads it.
bool is_sound(const fs::path& file) {
    try {
        journal::Database database(file);
        return journal::integrity_errors(database, journal::CheckDepth::quick).empty();
    } catch (const Error&) {
        return false;
    }
}

bool cannot_open(const Error& error) {
    return error.kind() == ErrorKind::storage_corrupt || error.code() == "unreadable_schema";
}

/// What the tap wrote in a newer syntax counts as damage only on a person's word.
std::vector<std::string> find_damage(
    const fs::path& copy, const fs::path& file, const SalvageOptions& options
) {
    try {
        auto findings = journal::damage_of(copy, file);
        if (findings.empty() && options.drop_unreadable) {
            journal::Database database(copy, {.shown_as = file});
            journal::require_readable(database);
        }
        return findings;
    } catch (const Error& error) {
        if (!options.drop_unreadable || !cannot_open(error)) {
            throw;
        }
        return {error.what()};
    }
}

/// SQLite deletes a -wal beside an empty file, and takes it where the file has one page, whatever
/// stands on it. A page of zeros loses nothing, and a kill behind it leaves less to be lost.
void give_first_page(const fs::path& file) {
    constexpr std::uintmax_t page = 4096;
    if (journal::has_orphaned_wal(file)) {
        fs::resize_file(file, page);
    }
}

/// What one copy of the file tells.
struct Examined {
    SalvageReport report;
    PourLayout layout = pour_layout();
    Found found;
    Verdict verdict;
};

void take_identity_of_options(Found& found, const SalvageOptions& options) {
    if (found.identity || options.journal_id.empty()) {
        return;
    }
    found.identity.emplace();
    found.identity->journal_id = options.journal_id;
    for (const auto& hash : found.hashes) {
        found.identity->epoch = std::max(found.identity->epoch, hash.epoch);
    }
}

void fill(SalvageReport& report, const Examined& examined) {
    const auto& found = examined.found;
    const auto& verdict = examined.verdict;
    report.journal_id = found.identity ? found.identity->journal_id : std::string();
    report.new_identity = !found.identity;
    report.pages = found.pages;
    report.lost_pages = found.lost_pages;
    report.whole = static_cast<std::int64_t>(verdict.whole.size()) - verdict.noted;
    report.noted = verdict.noted;
    report.proven = verdict.proven;
    report.settled_through = verdict.settled.seq;
    report.to_send = verdict.to_send;
    report.doubtful = static_cast<std::int64_t>(verdict.doubtful.size());
    report.doubts = verdict.doubts;
    report.missing = verdict.missing;
    report.top = verdict.top;
    for (const auto& object : found.added) {
        report.extras.push_back(object.title());
    }
}

[[noreturn]] void refuse_stranger(const fs::path& file) {
    throw Error(
        ErrorKind::refused,
        "not_adopted",
        fmt::format("{} contains no trace of a tapline journal", file.string()),
        "Nothing was changed. Keep the file. Salvage works only on adopted journals. If this "
        "journal was never adopted, ask tapline's developers to recover what is left."
    );
}

/// The rows have new numbers, so all of them are sent again.
void forget_positions(Found& found) {
    found.hashes.clear();
    found.boots.clear();
    found.notes.clear();
    if (found.identity) {
        found.identity->acked_through = 0;
        found.identity->acked_hash = {};
        found.identity->pruned_through = 0;
    }
}

Examined examine(const fs::path& file, Pages& pages, const SalvageOptions& options) {
    Examined examined;
    auto& found = examined.found;
    auto trees = map_trees(pages);
    examined.layout = with_added_columns(std::move(examined.layout), trees.pours_sql);
    found = scan(pages, examined.layout, std::move(trees));
    if (!found.identity && found.rows.empty() && found.hashes.empty()) {
        refuse_stranger(file);
    }
    take_identity_of_options(found, options);
    if (!examined.layout.has_seq) {
        forget_positions(found);
    }
    const auto read = [&](const FoundRow& row) -> std::optional<RawPour> {
        auto pour = read_row(pages, examined.layout, found, row);
        return pour ? std::optional(std::move(pour->pour)) : std::nullopt;
    };
    examined.verdict = judge(found, read);
    examined.report.revision = revision_of(found);
    fill(examined.report, examined);
    return examined;
}

constexpr std::string_view sql_last = "SELECT max(rowid) FROM pours";

/// The agent doesn't sync each of its own commits (database.hpp), so a power cut may leave any of
/// their frames and tear others. What SQLite then writes over the first torn one has the same salts
/// as the older frames behind it, so that these look like its future. Pours are only added, each
/// behind all others: where the file is sound as SQLite sees it, and nothing tells of a pour behind
/// its newest, only statuses and the cursor are lost, which central tells again.
bool loses_no_pour(const Examined& examined, const journal::StableCopy& copy, const Pages& pages) {
    const bool only_frames = pages.findings().size() == 1 && journal::has_broken_frames(copy.wal());
    return only_frames && examined.found.identity &&
           examined.verdict.top <= journal::Database(copy.main()).integer(sql_last);
}

/// One reading of the file, and the journal that was made of it.
struct Made {
    std::unique_ptr<journal::StableCopy> copy;
    SalvageReport report;
    std::unique_ptr<ScopedPath> scratch;  ///< the new journal; none when there is nothing to do
    std::unique_ptr<ScopedPath> kept;     ///< the damaged files, until they are to stay
    fs::path kept_at;
    std::chrono::milliseconds took{0};
    /// Frames of the -wal are broken: what stands behind them is in the first copy only, because
    /// whoever writes or closes the file next takes it away.
    bool torn = false;
    std::unique_ptr<journal::StableCopy> later;  ///< what the tap has poured since is in it

    [[nodiscard]] bool is_current() const { return (later ? later : copy)->still_so(); }
};

[[noreturn]] void refuse_busy(const std::string& what) {
    throw Error(
        ErrorKind::storage_busy,
        "busy_tap",
        what,
        "Nothing has changed. Stop the tap's program and run this again with --writer-stopped."
    );
}

/// A connection that takes the file for empty doesn't read in its header that it is in WAL mode,
/// only whether there is a -wal, and an empty one counts as none (SQLite, unixAccess). It would
/// then write into the file itself, and the frames that a tap committed meanwhile would be laid
/// over the new journal. While this is open, nobody can take the -wal away.
std::optional<journal::Database> hold_wal(const fs::path& file) {
    try {
        journal::Database reader(file);
        const auto wal = journal::JournalPaths(file).wal();
        if (reader.text("PRAGMA journal_mode") == "wal" && journal::size_or_zero(wal) == 0) {
            // Appended, so that a tap's first frames, should they come now, stay whole.
            std::ofstream(wal, std::ios::binary | std::ios::app).put('\0');
        }
        return reader;
    } catch (const Error& error) {
        if (!cannot_open(error)) {
            throw;
        }
        return std::nullopt;  // a tap can't open it either
    }
}

/// Where SQLite can't read the copy, its pages say all that there is.
std::int64_t add_seen(const fs::path& into, const fs::path& seen) {
    try {
        return add_pours_seen(into, seen);
    } catch (const Error& error) {
        if (!cannot_open(error)) {
            throw;
        }
        return 0;
    }
}

/// Whether somebody has written since.
bool put_frames(const fs::path& kept, const journal::StableCopy& copy) {
    const auto frames = kept / copy.wal().filename();
    const bool written = sha256_of(frames) != sha256_of(copy.wal());
    fs::copy_file(frames, copy.wal(), fs::copy_options::overwrite_existing);
    return written;
}

class Salvage {
  public:
    /// frames: as save_broken_frames tells.
    Salvage(fs::path file, const SalvageOptions& options, std::optional<fs::path> frames)
        : file_(std::move(file)), options_(options), frames_(std::move(frames)) {}

    SalvageReport run();
    /// Pours of such a directory that the journal hasn't got are added to it as it is now.
    void bring_back(const fs::path& directory, SalvageReport& report);

  private:
    [[nodiscard]] std::optional<SalvageReport> attempt(bool last);
    [[nodiscard]] Made make(std::string_view name);
    void catch_up(Made& made);
    [[nodiscard]] bool replace(Made& made, bool last);
    void finish();

    fs::path file_;
    const SalvageOptions& options_;
    std::optional<fs::path> frames_;
    std::optional<Made> torn_;  ///< of the attempt before
};

SalvageReport Salvage::run() {
    for (int number = 1; number <= attempts; ++number) {
        if (auto report = attempt(number == attempts)) {
            return *std::move(report);
        }
        std::this_thread::sleep_for(pause_between_attempts);
    }
    refuse_busy(fmt::format("{} changed while its write lock was held", file_.string()));
}

/// nullopt: the tap poured meanwhile.
std::optional<SalvageReport> Salvage::attempt(bool last) {
    if (torn_) {
        catch_up(*torn_);
    }
    Made made = torn_ ? *std::exchange(torn_, std::nullopt) : make("new");
    if (!made.scratch) {
        return std::move(made.report);
    }
    test_stop_at("salvage.kept");
    tell(options_, "put it in place");
    if (!replace(made, last)) {
        if (made.torn) {
            torn_ = std::move(made);
        }
        return std::nullopt;
    }
    made.kept->keep_as(made.kept->path());
    journal::mark_done(made.kept_at);
    test_stop_at("salvage.replaced");
    finish();
    made.report.changed = true;
    return std::move(made.report);
}

Made Salvage::make(std::string_view name) {
    const auto begun = std::chrono::steady_clock::now();
    tell(options_, "copy");
    Made made;
    made.copy = std::make_unique<journal::StableCopy>(file_);
    const auto& copy = *made.copy;
    const bool written = frames_ && put_frames(*frames_, copy);
    give_first_page(copy.main());
    tell(options_, "check");
    const auto findings = find_damage(copy.main(), file_, options_);
    fs::remove(journal::JournalPaths(copy.main()).shm());
    tell(options_, "look at every page");
    Pages pages(copy.main());
    if (findings.empty() && pages.findings().empty()) {
        return made;
    }
    auto examined = examine(file_, pages, options_);
    if (findings.empty() && loses_no_pour(examined, copy, pages)) {
        return made;
    }
    auto& report = made.report;
    report = examined.report;
    report.damaged = true;
    report.findings = examined.found.findings;
    report.findings.insert(report.findings.end(), findings.begin(), findings.end());
    if (options_.dry_run) {
        return made;
    }
    report.kept = journal::damaged_name(file_);
    report.kept_sha256 = sha256_of(copy.main());
    tell(options_, "write the new journal");
    // What a killed run leaves is removed by a later StableCopy.
    const fs::path into = journal::JournalPaths(file_).copy_prefix() + std::string(name);
    fs::remove(into);
    made.scratch = std::make_unique<ScopedPath>(into);
    write_journal(
        into,
        {pages, examined.layout, examined.found, examined.verdict, report.revision, encode(report)}
    );
    made.torn = journal::has_broken_frames(copy.wal());
    if (made.torn) {
        report.to_send += add_seen(into, copy.main());
    }
    report.left_behind =
        copy_added(into, copy.main(), pages, examined.found.added, options_.drop_unreadable);
    fs::remove(journal::JournalPaths(copy.main()).shm());
    test_stop_at("salvage.made");
    if (made.torn) {
        journal::mark_waiting(copy.directory());
    }
    made.copy->keep_as(*report.kept);
    made.kept = std::make_unique<ScopedPath>(*report.kept, ScopedPath::Kind::tree);
    made.kept_at = *report.kept;
    if (made.torn) {
        made.kept->keep_as(made.kept->path()
        );  // from now on nobody else has what stands behind the broken frame
    }
    if (frames_) {
        journal::remove_damaged(file_, *std::exchange(frames_, std::nullopt));
    }
    if (written) {
        catch_up(made);
    }
    made.took =
        std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - begun);
    return made;
}

/// What the tap has poured since the last copy goes into the new journal as well.
void Salvage::catch_up(Made& made) {
    const auto begun = std::chrono::steady_clock::now();
    tell(options_, "what was poured meanwhile");
    made.later = std::make_unique<journal::StableCopy>(file_);
    made.report.to_send += add_seen(made.scratch->path(), made.later->main());
    made.took =
        std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - begun);
}

/// The last time what the tap has poured meanwhile is read again under the lock.
bool Salvage::replace(Made& made, bool last) {
    const auto with_wal = hold_wal(file_);
    journal::OpenOptions whatever;
    whatever.as_empty = true;
    journal::Database target(file_, whatever);
    journal::Database source(made.scratch->path());
    const auto ready = [&] {
        test_stop_at("salvage.locked");
        if (made.is_current()) {
            return true;
        }
        if (!last) {
            return false;
        }
        if (options_.deadline && made.took > *options_.deadline / 2) {
            refuse_busy(fmt::format(
                "{}: the tap poured during every attempt to read the journal; one read takes {} ms",
                file_.string(),
                made.took.count()
            ));
        }
        if (made.torn) {
            catch_up(made);
            return true;
        }
        auto again = make("again");
        if (!again.scratch) {
            return false;
        }
        journal::Database fresh(again.scratch->path());
        const auto always = [] { return true; };
        const bool taken = source.overwrite(fresh, always, std::nullopt);
        std::swap(made.kept, again.kept);
        std::swap(made.kept_at, again.kept_at);
        made.report = again.report;
        return taken;
    };
    try {
        return target.overwrite(source, ready, options_.deadline);
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::storage_busy) {
            throw;
        }
        refuse_busy(error.what());
    }
}

void Salvage::bring_back(const fs::path& directory, SalvageReport& report) {
    tell(options_, "bring back what was kept");
    if (journal::Database live(file_); !journal::is_adopted(live)) {
        throw Error(
            ErrorKind::refused,
            "not_adopted",
            fmt::format("{} isn't adopted; pours wait in {}", file_.string(), directory.string()),
            "Run `tapline-agent journal adopt`, then `tapline-agent journal salvage`."
        );
    }
    const bool whole = !journal::has_frames_only(directory);
    const journal::StableCopy copy(whole ? directory / "journal.db" : file_);
    if (!whole) {
        static_cast<void>(put_frames(directory, copy));
    }
    give_first_page(copy.main());
    Pages pages(copy.main());
    const auto examined = examine(file_, pages, options_);
    const ScopedPath scratch(copy.directory() / "found.db");
    write_journal(
        scratch.path(),
        {pages,
         examined.layout,
         examined.found,
         examined.verdict,
         examined.report.revision,
         encode(examined.report)}
    );
    const auto added = add_pours_left(file_, scratch.path());
    finish();
    journal::mark_done(directory);
    if (added > 0) {
        report.brought_back += added;
        report.kept = report.kept ? report.kept : directory;
        report.damaged = true;
        report.changed = true;
    }
}

/// A connection reads the schema again only when this number has changed. SQLite's backup leaves 1
/// in a file that it took for empty, so a tap that outlives two salvages would look for its tables
/// and indexes on their old pages. A random number needs nothing from the damaged header.
void renew_schema_version(journal::Database& database) {
    std::random_device source;
    const int version = std::uniform_int_distribution<int>(1 << 20, 1 << 30)(source);
    database.exec(fmt::format("PRAGMA schema_version = {}", version));
}

/// Behind frames that don't add up a -wal is lost with the next power cut: out of it at once. A
/// file without a -wal, taken for empty, came out of WAL mode, which it had before.
void Salvage::finish() {
    journal::sync_file(journal::JournalPaths(file_).wal());
    journal::Database database(file_);
    journal::switch_to_wal(database);
    renew_schema_version(database);
    journal::Checkpointer checkpointer(database);
    for (int number = 0; number < checkpoint_attempts && checkpointer.run() > 0; ++number) {
        std::this_thread::sleep_for(pause_between_attempts);
    }
}

/// What this run or an earlier one kept and didn't bring into the journal. It takes one short
/// transaction, where a new journal may need more time or room than there is.
SalvageReport bring_back_all(
    const fs::path& file,
    const SalvageOptions& options,
    SalvageReport report,
    std::exception_ptr refused
) {
    const auto which = options.max_kept ? journal::Waiting::due : journal::Waiting::all;
    const auto waiting = journal::waiting_directories(file, which);
    bool all = !waiting.empty();
    for (const auto& directory : waiting) {
        try {
            Salvage(file, options, std::nullopt).bring_back(directory, report);
        } catch (const std::exception&) {
            refused = refused ? refused : std::current_exception();
            journal::postpone(directory);
            all = false;
        }
    }
    if (refused && !(all && is_sound(file))) {
        std::rethrow_exception(refused);
    }
    return report;
}

SalvageReport salvage_file(const fs::path& file, const SalvageOptions& options) {
    const auto real = journal::real_journal_path(file);
    journal::require_file(real);
    journal::become_owner(real);
    if (options.dry_run) {
        return Salvage(real, options, std::nullopt).run();
    }
    journal::FileLock lock(real);
    journal::remove_old_frames(real);
    std::optional<fs::path> frames;
    try {
        // Before anything that takes time or room: the tap's next pour goes over them.
        frames = journal::Reserve(real).help([&] { return journal::save_broken_frames(real); });
    } catch (const Error&) {
        lock.keep_mark();  // nor does the next start open the journal over them
        throw;
    }
    SalvageReport report;
    std::exception_ptr refused;
    try {
        check_room(real);
        if (options.max_kept) {
            check_kept(real, *options.max_kept);
        }
        give_first_page(real);
        report = Salvage(real, options, frames).run();
        if (frames && !report.damaged) {
            journal::remove_damaged(real, *frames);  // only marks of ours stood behind them
        }
    } catch (const std::exception&) {
        refused = std::current_exception();
    }
    return bring_back_all(real, options, std::move(report), refused);
}

}  // namespace

SalvageReport salvage(const fs::path& file, const SalvageOptions& options) {
    try {
        return salvage_file(file, options);
    } catch (const fs::filesystem_error& failure) {
        throw journal::disk_error(failure);
    }
}

}  // namespace tapline::salvage
