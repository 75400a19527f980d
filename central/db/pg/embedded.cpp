#include "central/db/pg/embedded.hpp"

#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstring>
#include <fstream>
#include <thread>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/embedded_directory.hpp"
#include "central/db/pg/session.hpp"
#include "central/db/pg/url.hpp"
#include "common/error.hpp"
#include "common/net/url.hpp"
#include "common/spdlog.hpp"
#include "common/system/files.hpp"

namespace tapline::pg {

namespace {

namespace fs = std::filesystem;
using std::chrono::milliseconds;
using std::chrono::seconds;
using std::chrono::steady_clock;

constexpr const char* database = "tapline";
constexpr seconds start_limit{120};
constexpr seconds stop_limit{60};
constexpr seconds orphan_patience{5};
constexpr seconds orphan_limit{20};
constexpr seconds max_start_pause{30};
constexpr milliseconds poll_pause{50};
constexpr std::uintmax_t max_log_bytes = 10U << 20U;

constexpr std::string_view has_database_sql = "SELECT 1 FROM pg_database WHERE datname = 'tapline'";
constexpr std::string_view create_database_sql = "CREATE DATABASE tapline";

std::string first_line(const fs::path& file) {
    const std::string text = try_read_file(file).value_or("");
    return text.substr(0, text.find('\n'));
}

}  // namespace

EmbeddedServer::EmbeddedServer(const fs::path& directory, EmbeddedOptions options)
    : options_(std::move(options)),
      directory_(fs::absolute(directory).lexically_normal()),
      account_(postgres_account()) {
    if (!directory_.has_filename()) {
        directory_ = directory_.parent_path();
    }
    prepare_directory();
    take_lock();
    socket_ = socket_directory_for(directory_, port_, account_);
    make_private_directory(socket_, account_);
    url_ = url_for(database);
    if (!fs::exists(data_ / "PG_VERSION")) {
        make_cluster();
    }
    is_new_ = fs::exists(directory_ / "setup_pending");
    programs_ = postgres_programs(first_line(data_ / "PG_VERSION"));
    start();
    make_database();
    write_private_file(directory_ / "database_url", url_ + "\n");
}

EmbeddedServer::~EmbeddedServer() = default;

void EmbeddedServer::prepare_directory() {
    std::error_code failure;
    fs::create_directories(directory_, failure);
    if (failure) {
        refuse_directory(
            fmt::format("can't create {}: {}", directory_.string(), failure.message()),
            "give --embedded a directory that this user may write to"
        );
    }
    directory_ = fs::canonical(directory_);
    const bool ours = fs::exists(directory_ / "lock") || fs::exists(directory_ / "data") ||
                      fs::exists(directory_ / "data.new");
    if (!ours && !fs::is_empty(directory_)) {
        refuse_directory(
            fmt::format(
                "{} isn't empty, and tapline didn't create its contents", directory_.string()
            ),
            "give --embedded a new directory"
        );
    }
    check_parents(directory_, account_);
    data_ = directory_ / "data";
    log_ = directory_ / "postgres.log";
    port_ = port_for(directory_);
    if (fs::exists(log_, failure) && fs::file_size(log_, failure) > max_log_bytes) {
        fs::rename(log_, directory_ / "postgres.log.1", failure);
    }
}

void EmbeddedServer::take_lock() {
    const fs::path file = directory_ / "lock";
    lock_ = FileDescriptor(open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (!lock_) {
        refuse_directory(
            fmt::format("can't write {}: {}", file.string(), std::strerror(errno)),
            "run as the user that owns the directory"
        );
    }
    if (flock(lock_.get(), LOCK_EX | LOCK_NB) != 0) {
        throw Error(
            ErrorKind::refused,
            "embedded_in_use",
            fmt::format("another tapline-central is already serving with {}", directory_.string()),
            "stop that process first, or set DATABASE_URL to the line in DIR/database_url"
        );
    }
}

void EmbeddedServer::make_cluster() {
    const fs::path fresh = directory_ / "data.new";
    std::error_code ignored;
    fs::remove_all(fresh, ignored);
    make_private_directory(fresh, account_);
    std::ofstream(directory_ / "setup_pending").close();
    programs_ = postgres_programs(options_.major);
    spdlog::info("creating a new PostgreSQL cluster in {}", data_.string());
    const Spawn initdb{
        {(programs_ / "initdb").string(),
         "--pgdata=" + fresh.string(),
         "--username=" + options_.superuser,
         "--auth=trust",  // the socket's directory is the gate: mode 0700
         "--encoding=UTF8",
         "--locale=C.UTF-8",
         "--data-checksums",
         "--no-instructions"},
        log_,
        SIGKILL};
    if (run(initdb, account_) != 0) {
        throw Error(
            ErrorKind::storage,
            "embedded_initdb",
            fmt::format("initdb failed in {}: {}", fresh.string(), tail(log_)),
            fmt::format("see {}; is the disk full?", log_.string())
        );
    }
    fs::rename(fresh, data_);
}

std::string EmbeddedServer::url_for(const std::string& name) const {
    const std::string host = percent_encoded(socket_.string());
    return fmt::format("postgresql://{}@{}:{}/{}", options_.superuser, host, port_, name);
}

pid_t EmbeddedServer::postmaster_pid() const {
    const std::string line = first_line(data_ / "postmaster.pid");
    pid_t pid = 0;
    std::from_chars(line.data(), line.data() + line.size(), pid);
    if (pid <= 1) {
        return 0;
    }
    // The number may belong to anything by now; a postmaster works in its data directory.
    return works_in(pid, data_) ? pid : 0;
}

bool EmbeddedServer::running() const {
    return postmaster_pid() != 0;
}

pid_t EmbeddedServer::launch() const {
    const Spawn server{
        {(programs_ / "postgres").string(),
         "-D",
         data_.string(),
         "-k",
         socket_.string(),
         "-p",
         std::to_string(port_),
         "--listen_addresses=",
         "--unix_socket_permissions=0700",
         "--fsync=on",
         "--full_page_writes=on",
         "--synchronous_commit=on",
         "--timezone=UTC",
         "--log_timezone=UTC",
         "--log_line_prefix=%m [%p] ",
         "--logging_collector=off",
         // A service may not make memory executable (MemoryDenyWriteExecute).
         "--jit=off",
         "--max_connections=50",
         "--shared_buffers=128MB",
         "--cluster_name=tapline"},
        log_,
        options_.ends_with_us ? SIGQUIT : 0};
    return spawn(server, account_);
}

/// A killed postmaster's children live until they notice; they hold the shared memory, and with it
/// the right to write to the files.
void EmbeddedServer::wait_for_orphans() const {
    const auto begin = steady_clock::now();
    bool told = false;
    for (std::vector<pid_t> left = processes_in(data_); !left.empty(); left = processes_in(data_)) {
        const auto waited = steady_clock::now() - begin;
        if (waited > orphan_limit) {
            throw Error(
                ErrorKind::unreachable,
                "embedded_start",
                fmt::format(
                    "process {} of the previous server is still running in {}",
                    left.front(),
                    data_.string()
                ),
                fmt::format(
                    "check what that process is doing; kill -QUIT {} ends it without losing data",
                    left.front()
                )
            );
        }
        if (waited > orphan_patience && !told) {
            told = true;
            for (const pid_t pid : left) {
                kill(pid, SIGQUIT);
            }
        }
        std::this_thread::sleep_for(poll_pause);
    }
}

bool EmbeddedServer::start_once(std::string& why) {
    wait_for_orphans();
    // Nobody works in the directory. Locks that are left would still keep the server from starting
    // while their number belongs to another program, or to a dead process that nobody has reaped.
    std::error_code ignored;
    fs::remove(data_ / "postmaster.pid", ignored);
    fs::remove(socket_ / fmt::format(".s.PGSQL.{}.lock", port_), ignored);
    child_ = launch();
    const auto begin = steady_clock::now();
    while (steady_clock::now() - begin < start_limit) {
        int status = 0;
        if (waitpid(child_, &status, WNOHANG) == child_) {
            child_ = 0;
            why = tail(log_);
            return false;
        }
        if (accepts_connections({.url = url_for("postgres")})) {
            return true;
        }
        std::this_thread::sleep_for(poll_pause);
    }
    why = fmt::format("no answer within {} s; {}", start_limit.count(), tail(log_));
    return false;
}

void EmbeddedServer::start() {
    if (running()) {
        spdlog::info(
            "attaching to the PostgreSQL server that is already running, process {}",
            postmaster_pid()
        );
        const auto begin = steady_clock::now();
        while (running() && steady_clock::now() - begin < start_limit) {
            if (accepts_connections({.url = url_for("postgres")})) {
                return;
            }
            std::this_thread::sleep_for(poll_pause);
        }
    }
    std::string why;
    for (int attempt = 0; attempt < 3; ++attempt) {
        if (start_once(why)) {
            spdlog::info("PostgreSQL is running, process {}", postmaster_pid());
            return;
        }
        std::this_thread::sleep_for(seconds(1));
    }
    throw Error(
        ErrorKind::unreachable,
        "embedded_start",
        fmt::format("the embedded PostgreSQL doesn't start: {}", why),
        fmt::format("see {}", log_.string())
    );
}

void EmbeddedServer::make_database() {
    Session session(ConnectOptions{url_for("postgres")});
    if (session.run(has_database_sql).empty()) {
        session.run(create_database_sql);
    }
}

void EmbeddedServer::setup_done() {
    std::error_code ignored;
    fs::remove(directory_ / "setup_pending", ignored);
    is_new_ = false;
}

EmbeddedServer::State EmbeddedServer::ensure_running() {
    reap();
    if (running()) {
        failed_starts_ = 0;
        return State::running;
    }
    const auto now = steady_clock::now();
    if (now < next_start_) {
        return State::down;
    }
    spdlog::warn("the embedded PostgreSQL is gone; starting it again");
    std::string why;
    try {
        if (start_once(why)) {
            failed_starts_ = 0;
            spdlog::info("PostgreSQL is running again, process {}", postmaster_pid());
            return State::restarted;
        }
    } catch (const Error& error) {
        why = error.what();
    }
    const auto pause = std::min(max_start_pause, seconds(1 << std::min(failed_starts_, 5)));
    ++failed_starts_;
    next_start_ = steady_clock::now() + pause;
    spdlog::error("PostgreSQL doesn't start, next try in {} s: {}", pause.count(), why);
    return State::down;
}

void EmbeddedServer::stop() {
    const pid_t pid = postmaster_pid();
    if (pid == 0) {
        return;
    }
    kill(pid, SIGINT);
    const auto begin = steady_clock::now();
    // Its lock file goes a moment before the last process does.
    while (!processes_in(data_).empty() && steady_clock::now() - begin < stop_limit) {
        std::this_thread::sleep_for(poll_pause);
    }
    reap();
    if (!processes_in(data_).empty()) {
        spdlog::warn("PostgreSQL, process {}, is still shutting down and is left to finish", pid);
    }
}

void EmbeddedServer::reap() noexcept {
    if (child_ > 0 && waitpid(child_, nullptr, WNOHANG) == child_) {
        child_ = 0;
    }
}

}  // namespace tapline::pg
