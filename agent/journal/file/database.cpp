#include "agent/journal/file/database.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <thread>
#include <utility>
#include <variant>

#include <sys/statvfs.h>
#include <unistd.h>

#include <SQLiteCpp/SQLiteCpp.h>
#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/file/connection.hpp"
#include "agent/journal/file/disk_use.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/file/modes.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/journal/file/opened_files.hpp"
#include "agent/journal/file/unlocked_vfs.hpp"
#include "agent/journal/file/unparsed_schema.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "common/error.hpp"
#include "common/net/url.hpp"
#include "common/problem_catalog.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_rules_aside = "PRAGMA ignore_check_constraints=ON";
constexpr std::string_view sql_rules_back = "PRAGMA ignore_check_constraints=OFF";

// Of the wal-index, in words of 32 bits and the machine's own order.
constexpr int wal_index_block_bytes = 32768;
constexpr std::size_t wal_index_frames = 4;   // mxFrame
constexpr std::size_t wal_index_copied = 24;  // nBackfill

constexpr std::chrono::milliseconds look_for_readers{2};

/// Virtual machine steps between two looks at the clock; about 0.1 ms on a Pi Zero.
constexpr int progress_steps = 1000;

constexpr std::string_view sql_journal_mode = "PRAGMA journal_mode";
// legacy_alter_table: a table that is rebuilt is renamed out of the way first, and other people's
// foreign keys to it must not follow it (SQLite, ALTER TABLE RENAME).
constexpr std::string_view connection_pragmas =
    "PRAGMA wal_autocheckpoint=0; PRAGMA mmap_size=0; PRAGMA synchronous=NORMAL; "
    "PRAGMA legacy_alter_table=ON;";

constexpr std::string_view unlocked_pragmas =
    "PRAGMA locking_mode=EXCLUSIVE; PRAGMA temp_store=MEMORY; PRAGMA cache_size=-256";
/// A longer value of another program fails its statement, instead of filling the agent's memory.
constexpr int max_unlocked_value_bytes = 1 << 20;

/// SQLite's own descriptor: opening and closing another one would drop its locks.
sqlite3_file* main_file(sqlite3* handle) {
    sqlite3_file* file = nullptr;
    const bool told =
        sqlite3_file_control(handle, "main", SQLITE_FCNTL_FILE_POINTER, &file) == SQLITE_OK;
    return told && file != nullptr && file->pMethods != nullptr ? file : nullptr;
}

void add_stand_in_collation(void*, sqlite3* handle, int encoding, const char* name) {
    const auto compare = [](void*, int bytes, const void* text, int other_bytes, const void* other
                         ) {
        return std::string_view(static_cast<const char*>(text), static_cast<std::size_t>(bytes))
            .compare(std::string_view(
                static_cast<const char*>(other), static_cast<std::size_t>(other_bytes)
            ));
    };
    sqlite3_create_collation(handle, name, encoding, nullptr, compare);
}

/// Runs a call of the library and throws its failure as an Error of ours.
template <typename Call>
void translating(const Connection& connection, const Call& call) {
    try {
        call();
    } catch (const SQLite::Exception& error) {
        connection.raise(error);
    }
}

}  // namespace

Connection::Connection(const std::filesystem::path& name, int flags, const OpenOptions& options)
    : file(options.shown_as.value_or(name)), is_copy(file != name), is_unlocked(options.unlocked) {
    if (is_unlocked) {
        translating(*this, [&] {
            database = std::make_unique<SQLite::Database>(
                name.string(), SQLite::OPEN_READONLY, 0, unlocked_vfs()
            );
        });
        sqlite3* const handle = database->getHandle();
        sqlite3_db_config(handle, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
        // SQLite then leaves out the objects whose syntax is too new for it.
        sqlite3_db_config(handle, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1, nullptr);
        // Otherwise it takes an unknown name in double quotes for a text.
        sqlite3_db_config(handle, SQLITE_DBCONFIG_DQS_DML, 0, nullptr);
        sqlite3_limit(handle, SQLITE_LIMIT_LENGTH, max_unlocked_value_bytes);
        return;
    }
    const bool memory = name == ":memory:";
    if (!memory) {
        refuse_write_protected(name);
    }
    if (!memory && !options.as_empty) {
        refuse_orphaned_wal(name, file);
    }
    const auto opening = memory ? std::unique_lock<std::mutex>() : clear_to_open(name);
    try {
        database = std::make_unique<SQLite::Database>(
            options.immutable ? "file:" + percent_escaped(name.string(), "?#") + "?immutable=1"
                              : name.string(),
            options.immutable ? SQLite::OPEN_READONLY | SQLite::OPEN_URI : flags,
            static_cast<int>(options.busy_timeout.count()),
            memory ? std::string() : counting_vfs()
        );
    } catch (const SQLite::Exception& error) {
        raise(error);
    }
    sqlite3_db_config(database->getHandle(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
    sqlite3_db_config(
        database->getHandle(), SQLITE_DBCONFIG_RESET_DATABASE, options.as_empty ? 1 : 0, nullptr
    );
    sqlite3_extended_result_codes(database->getHandle(), 1);
}

/// SQLite says the same of a card that died, a mount that is missing and a wrong owner.
Error no_access(const std::filesystem::path& file, const std::string& what) {
    struct statvfs system {};

    if (::statvfs(file.parent_path().c_str(), &system) != 0) {
        return Error(
            ErrorKind::refused,
            "no_directory",
            what + fmt::format(" ({}: {})", file.parent_path().string(), std::strerror(errno)),
            "Check that the card or USB stick with this file is mounted: see findmnt and ls -l."
        );
    }
    if (is_read_only(file.parent_path())) {
        return read_only_error(file.parent_path(), what);
    }
    if (system.f_files > 0 && system.f_favail == 0) {
        return Error(
            ErrorKind::storage_full,
            "disk_full",
            what + " (the disk can hold no more files)",
            "Find the directory that has very many small files (du --inodes -xd 3 /), and empty it."
        );
    }
    return Error(
        ErrorKind::refused,
        "cannot_open",
        what,
        "The file, its -wal and -shm and the directory must belong to the user of the tap's "
        "program: see ls -l."
    );
}

Error damaged_error(const std::string& what) {
    return {
        ErrorKind::storage_corrupt,
        "damaged",
        what,
        "The running agent salvages the journal by itself. If no agent is running, run "
        "`tapline-agent journal salvage`."};
}

Error unreadable_error(const std::filesystem::path& file, const std::vector<std::string>& objects) {
    return {
        ErrorKind::refused,
        "unreadable_schema",
        fmt::format(
            "{}: the agent's SQLite {} can't read {}",
            file.string(),
            sqlite3_libversion(),
            first_few(objects, 5)
        ),
        problem_remedy("unreadable_schema")};
}

void Connection::skip_unparsed() const {
    UnparsedSchema found = skip_unparsed_objects(*database);
    unparsed.clear();
    if (found.blocks_pours) {
        throw unreadable_error(file, found.objects);
    }
    unparsed = std::move(found.objects);
}

/// Names who is in the way, while he still is.
Error busy_error(const std::filesystem::path& file, const std::string& what) {
    if (const auto alone = sole_user_of(file)) {
        return {
            ErrorKind::storage_busy,
            "busy",
            fmt::format(
                "{}: {} holds an exclusive lock on the file", what, describe_process(*alone)
            ),
            std::string(sole_user_advice)};
    }
    const auto writer = writer_of(file);
    return {
        ErrorKind::storage_busy,
        "busy",
        writer ? fmt::format("{}: {} is writing", what, describe_process(*writer)) : what,
        fmt::format(
            "Another process is writing to the journal; try again in a moment.{}{}",
            writer ? " If this persists: " : "",
            writer ? open_write_advice : ""
        )};
}

void Connection::raise(const SQLite::Exception& error) const {
    if (is_unlocked) {
        const bool is_statement = std::ranges::contains(
            std::array{SQLITE_ERROR, SQLITE_TOOBIG, SQLITE_AUTH}, error.getErrorCode()
        );
        throw Error(
            ErrorKind::storage,
            is_statement ? "sqlite" : "unreadable_file",
            fmt::format("{}: {}", file.string(), error.what()),
            "tapline never repairs a program's own file. Check it with `PRAGMA integrity_check` in "
            "that program's SQLite, and restore it from a backup if it is damaged."
        );
    }
    // What looks like damage or a failing card is then only the wrong -wal.
    if (detect_split(file, opened) == FileSplit::blocks_reads) {
        throw split_error(file, FileSplit::blocks_reads);
    }
    // https://sqlite.org/rescode.html#ioerr_shmsize
    const bool no_shm = error.getExtendedErrorCode() == SQLITE_IOERR_SHMSIZE;
    const char* const why = no_shm ? "the disk is full, so SQLite can't create the -shm file that "
                                     "it needs to read the journal"
                                   : error.what();
    const auto what = fmt::format("{}: {}", file.string(), why);
    switch (no_shm ? SQLITE_FULL : error.getErrorCode() & 0xFF) {
        case SQLITE_BUSY:
        case SQLITE_LOCKED:
            throw busy_error(file, what);
        case SQLITE_INTERRUPT:
            throw Error(
                ErrorKind::storage_busy,
                "deadline",
                what,
                "It was rolled back; nothing has changed."
            );
        case SQLITE_FULL:
            throw Error(
                ErrorKind::storage_full,
                "disk_full",
                what,
                "Make room on the disk: see df and `tapline-agent status`."
            );
        case SQLITE_CORRUPT:
            if (database && !loads_schema(*database)) {
                skip_unparsed();
                if (!unparsed.empty()) {
                    throw Error(
                        ErrorKind::storage_busy,
                        "busy",
                        file.string() + ": another program has just changed its schema",
                        "Try again."
                    );
                }
            }
            throw damaged_error(what);
        case SQLITE_NOTADB:
            throw Error(
                ErrorKind::storage_corrupt, "not_a_database", what, std::string(not_sqlite_hint)
            );
        case SQLITE_CANTOPEN:
        case SQLITE_READONLY:
        case SQLITE_PERM:
        case SQLITE_AUTH:
            throw no_access(file, what);
        case SQLITE_CONSTRAINT:
            throw Error(
                ErrorKind::data,
                "constraint",
                what,
                "A constraint of the table forbids this change; nothing has changed."
            );
        case SQLITE_IOERR:
            // One that the kernel has stopped isn't always marked so that access() tells it.
            if (is_read_only(file.parent_path())) {
                throw no_access(file, what);
            }
            throw Error(
                ErrorKind::storage,
                "io_error",
                what,
                "The disk failed to answer. See dmesg; an SD card may be dying."
            );
        default:
            throw Error(
                ErrorKind::storage, "sqlite", what, "Run `tapline-agent journal check` on the file."
            );
    }
}

Statement::Statement(std::shared_ptr<Connection> connection, std::string_view sql)
    : Statement(std::move(connection), sql, nullptr) {}

Statement::Statement(
    std::shared_ptr<Connection> connection, std::string_view sql, Prepared* cache_slot
)
    : connection_(std::move(connection)), cache_slot_(cache_slot) {
    if (cache_slot_ != nullptr && *cache_slot_) {
        statement_ = std::move(*cache_slot_);
        return;
    }
    translating(*connection_, [&] {
        statement_ = std::make_unique<SQLite::Statement>(*connection_->database, std::string(sql));
    });
}

Statement::~Statement() {
    if (cache_slot_ != nullptr && statement_) {
        reset();
        *cache_slot_ = std::move(statement_);
    }
}

Statement::Statement(Statement&&) noexcept = default;
Statement& Statement::operator=(Statement&&) noexcept = default;

Statement& Statement::bind(int place, std::int64_t value) {
    translating(*connection_, [&] { statement_->bind(place, value); });
    return *this;
}

Statement& Statement::bind(int place, std::string_view text) {
    translating(*connection_, [&] { statement_->bind(place, std::string(text)); });
    return *this;
}

Statement& Statement::bind(int place, const Blob& blob) {
    translating(*connection_, [&] {
        statement_->bind(
            place, static_cast<const void*>(blob.bytes.data()), static_cast<int>(blob.bytes.size())
        );
    });
    return *this;
}

Statement& Statement::bind(int place, const Value& value) {
    if (const auto* whole = std::get_if<std::int64_t>(&value)) {
        return bind(place, *whole);
    }
    if (const auto* text = std::get_if<Text>(&value)) {
        return bind(place, std::string_view(text->bytes));
    }
    if (const auto* blob = std::get_if<Blob>(&value)) {
        return bind(place, *blob);
    }
    translating(*connection_, [&] {
        if (const auto* real = std::get_if<double>(&value)) {
            statement_->bind(place, *real);
        } else {
            statement_->bind(place);
        }
    });
    return *this;
}

int Statement::parameter_count() const noexcept {
    return statement_->getBindParameterCount();
}

bool Statement::step() {
    try {
        return statement_->executeStep();
    } catch (const SQLite::Exception& error) {
        statement_->tryReset();
        connection_->raise(error);
    }
}

std::int64_t Statement::run() {
    const ResetAtExit at_exit(*this);
    while (step()) {
    }
    return sqlite3_changes(connection_->database->getHandle());
}

void Statement::reset() noexcept {
    statement_->tryReset();
}

std::int64_t Statement::integer(int column) const {
    return statement_->getColumn(column).getInt64();
}

std::string Statement::text(int column) const {
    return statement_->getColumn(column).getString();
}

bool Statement::is_null(int column) const {
    return statement_->isColumnNull(column);
}

Value Statement::value(int column) const {
    const auto cell = statement_->getColumn(column);
    switch (cell.getType()) {
        case SQLITE_INTEGER:
            return cell.getInt64();
        case SQLITE_FLOAT:
            return cell.getDouble();
        case SQLITE_TEXT:
            return Text{cell.getString()};
        case SQLITE_BLOB:
            return Blob{cell.getString()};
        default:
            return std::monostate{};
    }
}

Database::Database(const std::filesystem::path& file, const OpenOptions& options) {
    const int flags = SQLite::OPEN_READWRITE | (options.create ? SQLite::OPEN_CREATE : 0);
    connection_ = std::make_shared<Connection>(file, flags, options);
    if (options.unlocked) {
        exec(unlocked_pragmas);
        return;
    }
    if (options.alone) {
        exec("PRAGMA locking_mode=EXCLUSIVE");
    }
    try {
        exec(connection_pragmas);
    } catch (const Error&) {
        if (unparsed_objects().empty()) {
            throw;
        }
        exec(connection_pragmas);
    }
}

Database Database::scratch() {
    Database database;
    database.connection_ = std::make_shared<Connection>(
        ":memory:", SQLite::OPEN_READWRITE | SQLite::OPEN_CREATE, OpenOptions{}
    );
    // A table's text may name a collation that only the tap's program has.
    sqlite3_collation_needed(database.handle(), nullptr, add_stand_in_collation);
    return database;
}

Database::~Database() = default;
Database::Database(Database&&) noexcept = default;
Database& Database::operator=(Database&&) noexcept = default;

void Database::exec(std::string_view sql) {
    translating(*connection_, [&] { connection_->database->exec(std::string(sql)); });
}

Statement Database::prepare(std::string_view sql) {
    return Statement(connection_, sql);
}

Statement Database::cached(std::string_view sql) {
    auto& statements = connection_->cached_statements;
    auto slot = statements.find(sql);
    if (slot == statements.end()) {
        slot = statements.emplace(sql, nullptr).first;
    }
    return Statement(connection_, sql, &slot->second);
}

std::int64_t Database::integer(std::string_view sql) {
    auto statement = prepare(sql);
    return statement.step() ? statement.integer(0) : 0;
}

std::string Database::text(std::string_view sql) {
    auto statement = prepare(sql);
    return statement.step() ? statement.text(0) : std::string{};
}

bool Database::in_transaction() const noexcept {
    return sqlite3_get_autocommit(handle()) == 0;
}

sqlite3* Database::handle() const noexcept {
    return connection_->database->getHandle();
}

const std::filesystem::path& Database::file() const noexcept {
    return connection_->file;
}

const std::vector<std::string>& Database::unparsed_objects() const noexcept {
    return connection_->unparsed;
}

void Database::set_deadline(std::optional<std::chrono::steady_clock::time_point> deadline) {
    connection_->deadline = deadline;
    if (!deadline && !connection_->should_stop) {
        sqlite3_progress_handler(handle(), 0, nullptr, nullptr);
        return;
    }
    const auto overdue = [](void* context) {
        const auto& connection = *static_cast<const Connection*>(context);
        const bool late =
            connection.deadline && std::chrono::steady_clock::now() > *connection.deadline;
        return late || (connection.should_stop && connection.should_stop()) ? 1 : 0;
    };
    sqlite3_progress_handler(handle(), progress_steps, overdue, connection_.get());
}

std::optional<std::chrono::steady_clock::time_point> Database::deadline() const noexcept {
    return connection_->deadline;
}

void Database::set_stop_condition(std::function<bool()> should_stop) {
    connection_->should_stop = std::move(should_stop);
    set_deadline(deadline());
}

void Database::interrupt() noexcept {
    sqlite3_interrupt(handle());
}

void Database::set_busy_timeout(std::chrono::milliseconds timeout) {
    sqlite3_busy_timeout(handle(), static_cast<int>(timeout.count()));
}

bool Database::has_header() {
    constexpr std::string_view magic("SQLite format 3\0", 16);
    std::array<char, magic.size()> found{};
    auto* const file = main_file(handle());
    return file == nullptr ||
           (file->pMethods->xRead(file, found.data(), found.size(), 0) == SQLITE_OK &&
            std::string_view(found.data(), found.size()) == magic);
}

std::optional<Database::WalState> Database::checkpoint_passive() {
    int pages = 0;
    int copied = 0;
    auto* const handle = connection_->database->getHandle();
    const int code =
        sqlite3_wal_checkpoint_v2(handle, nullptr, SQLITE_CHECKPOINT_PASSIVE, &pages, &copied);
    if ((code & 0xFF) == SQLITE_BUSY) {
        return std::nullopt;
    }
    if (code != SQLITE_OK) {
        connection_->raise(SQLite::Exception(handle, code));
    }
    return WalState{std::max(pages, 0), std::max(copied, 0)};
}

std::optional<Database::WalState> Database::wal_index() {
    // Of a file in another mode xShmMap would make a -shm that nobody closes again.
    if (text(sql_journal_mode) != "wal") {
        return std::nullopt;
    }
    auto* const file = main_file(handle());
    if (file == nullptr || file->pMethods->iVersion < 2) {
        return std::nullopt;
    }
    // SQLite has mapped it already; this only tells where.
    volatile void* memory = nullptr;
    if (file->pMethods->xShmMap(file, 0, wal_index_block_bytes, 0, &memory) != SQLITE_OK ||
        memory == nullptr) {
        return std::nullopt;
    }
    const auto* const words = static_cast<const volatile std::uint32_t*>(memory);
    return WalState{words[wal_index_frames], words[wal_index_copied]};
}

std::chrono::milliseconds Database::longest_lock() const noexcept {
    return connection_->longest_lock;
}

std::chrono::milliseconds Database::last_lock() const noexcept {
    return connection_->last_lock;
}

void Database::note_lock(std::chrono::steady_clock::time_point since) noexcept {
    const auto held =
        std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - since);
    connection_->last_lock = held;
    connection_->longest_lock = std::max(connection_->longest_lock, held);
}

FileSplit Database::split() {
    // A copy has nothing to do with the -shm that a tap makes and removes beside the journal.
    if (!connection_->opened.shm && !connection_->is_copy) {
        connection_->opened = keys_of(file());
    }
    const FileSplit found =
        std::max(detect_split(file(), connection_->opened), connection_->lasting_split);
    if (found != FileSplit::none && key_of(JournalPaths(file()).shm()) != connection_->opened.shm) {
        connection_->lasting_split = found;
    }
    return found;
}

void Database::check_wal_index() {
    const FileSplit found = split();
    const auto& shm = connection_->opened.shm;
    if (shm && key_of(JournalPaths(file()).shm()) != shm && !other_user_of(*shm) &&
        !is_deleted(connection_->opened)) {
        throw replaced_error(
            file(), "its -shm was removed, so this connection can't see commits of other processes"
        );
    }
    if (found >= FileSplit::blocks_writes) {
        throw split_error(file(), found);
    }
}

void Database::let_readers_end() {
    // Who writes already isn't refused any more; BEGIN IMMEDIATE waits for him.
    const auto found = reader_of(file());
    const unsigned marks = found ? read_marks_of(file()) : 0;
    const Pid reader = found.value_or(0);
    switch (connection_->deferral.decide(marks, std::chrono::steady_clock::now())) {
        case WriteDeferral::Decision::proceed:
            return;
        case WriteDeferral::Decision::give_up:
            spdlog::warn(
                "{}: {} has had a read transaction open for {} s; if that transaction then writes, "
                "it fails at once with \"database is locked\" ({})",
                file().string(),
                describe_process(reader),
                WriteDeferral::max_wait.count(),
                read_then_write_advice
            );
            return;
        case WriteDeferral::Decision::wait:
            throw Error(
                ErrorKind::storage_busy,
                "reader",
                fmt::format("{}: {} is reading it", file().string(), describe_process(reader)),
                "The operation is retried automatically."
            );
    }
}

void Database::wait_for_readers() {
    for (;;) {
        try {
            let_readers_end();
            return;
        } catch (const Error& failure) {
            if (failure.code() != "reader") {
                throw;
            }
        }
        std::this_thread::sleep_for(look_for_readers);
    }
}

Transaction::Transaction(Database& database, Manners manners)
    : database_(database), manners_(manners) {
    // Before the lock is taken, which alone would refuse the reader its write.
    if (manners_ == Manners::readers_first) {
        database_.let_readers_end();
    }
    database_.exec("BEGIN IMMEDIATE");
    locked_at_ = std::chrono::steady_clock::now();
    try {
        database_.check_wal_index();
        // Such a connection would also skip a new index on pours, and so leave it behind.
        if (!database_.unparsed_objects().empty()) {
            database_.connection_->skip_unparsed();
        }
    } catch (const Error&) {
        database_.exec("ROLLBACK");
        throw;
    }
}

Transaction::~Transaction() {
    if (done_) {
        return;
    }
    if (!database_.in_transaction()) {  // SQLite rolled it back by itself
        database_.note_lock(locked_at_);
        return;
    }
    try {
        database_.set_deadline(std::nullopt);
        database_.exec("ROLLBACK");
        database_.note_lock(locked_at_);
    } catch (const Error&) {  // NOLINT(bugprone-empty-catch): closing the connection rolls back too
    }
}

void Transaction::commit() {
    // Readers begin beside a writer, and only this COMMIT makes their snapshot an old one.
    if (manners_ == Manners::readers_first) {
        database_.let_readers_end();
    }
    database_.exec("COMMIT");
    database_.note_lock(locked_at_);
    done_ = true;
}

std::string quote_name(std::string_view name) {
    return quote_sql(name, '"');
}

std::string quote_text(std::string_view text) {
    return quote_sql(text, '\'');
}

RulesAside::RulesAside(Database& database) : database_(database) {
    database_.exec(sql_rules_aside);
}

RulesAside::~RulesAside() {
    try {
        database_.exec(sql_rules_back);
    } catch (const Error&) {  // NOLINT(bugprone-empty-catch): the caller is already unwinding
    }
}

}  // namespace tapline::journal
