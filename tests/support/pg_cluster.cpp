#include "tests/support/pg_cluster.hpp"

#include <charconv>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <stdexcept>
#include <thread>

#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/process.hpp"
#include "central/schema/revision/execute.hpp"
#include "tests/support/long_run.hpp"

namespace tapline::test {

namespace {

namespace fs = std::filesystem;

constexpr const char* prefix = "tapline-pg-test-";
constexpr std::string_view sql_sessions =
    "SELECT count(*) FROM pg_stat_activity "
    "WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()";
constexpr std::chrono::seconds start_limit{60};
constexpr std::chrono::milliseconds poll_pause{20};

fs::path base_directory() {
    return access("/dev/shm", W_OK) == 0 ? fs::path("/dev/shm") : fs::temp_directory_path();
}

/// Directories of test programs that were killed.
void sweep(const fs::path& base) {
    std::error_code ignored;
    for (const fs::directory_entry& entry : fs::directory_iterator(base, ignored)) {
        const std::string name = entry.path().filename().string();
        pid_t owner = 0;
        if (name.starts_with(prefix)) {
            const char* digits = name.data() + std::string_view(prefix).size();
            std::from_chars(digits, name.data() + name.size(), owner);
        }
        if (owner > 0 && kill(owner, 0) != 0 && pg::processes_in(entry.path() / "data").empty()) {
            fs::remove_all(entry.path(), ignored);
        }
    }
}

/// Unpacking one archive is cheaper than copying a thousand files.
void run_tar(const char* verb, const fs::path& archive, const fs::path& data) {
    const pg::Spawn tar{
        {"/bin/tar",
         verb,
         "--sparse",
         "--record-size=256K",
         "--file=" + archive.string(),
         "--directory=" + data.string(),
         "."},
        {},
        SIGKILL};
    if (pg::run(tar, {}) != 0) {
        throw std::runtime_error(fmt::format("tar {} failed for {}", verb, archive.string()));
    }
}

void run_initdb(const fs::path& directory, const pg::Account& account) {
    const pg::Spawn initdb{
        {(server_programs() / "initdb").string(),
         "--pgdata=" + (directory / "data").string(),
         "--username=tapline",
         "--auth=trust",
         "--encoding=UTF8",
         "--locale=C.UTF-8",
         "--no-sync",
         is_long_run() ? "--wal-segsize=16" : "--wal-segsize=1",
         "--no-instructions"},
        directory / "log",
        SIGKILL};
    if (pg::run(initdb, account) != 0) {
        throw std::runtime_error("initdb failed: " + pg::tail(directory / "log"));
    }
}

/// ./test gives all tests a directory where one keeps for the next what took it long to make. Of
/// the test with that name; empty: there is no such directory.
fs::path kept_cluster(const char* name) {
    const char* shared = std::getenv("TAPLINE_CLUSTERS");
    return shared == nullptr ? fs::path() : fs::path(shared) / name;
}

void keep_cluster(const fs::path& data, const fs::path& kept) {
    const fs::path partial = fmt::format("{}.{}", kept.string(), getpid());
    run_tar("--create", partial, data);
    fs::rename(partial, kept);  // whoever is reading another test's archive keeps that one
}

constexpr const char* as_initdb_made_it = "tapline";
constexpr const char* with_template = "tapline_at_head";
constexpr const char* template_name = "template_at_head";

/// Whether the template is in it.
bool make_cluster(const fs::path& directory, const pg::Account& account) {
    for (const char* name : {with_template, as_initdb_made_it}) {
        const fs::path kept = kept_cluster(name);
        if (!kept.empty() && fs::exists(kept)) {
            fs::create_directory(directory / "data");
            run_tar("--extract", kept, directory / "data");
            return name == with_template;
        }
    }
    run_initdb(directory, account);
    if (const fs::path kept = kept_cluster(as_initdb_made_it); !kept.empty()) {
        keep_cluster(directory / "data", kept);
    }
    return false;
}

std::string fresh_name() {
    static int count = 0;
    return fmt::format("test_{}_{}", getpid(), ++count);
}

/// tapline itself looks on PATH for a PostgreSQL that isn't Debian's, such as for a private server.
/// This runs before main, while there is no other thread.
[[maybe_unused]] const bool named_server_is_on_path = [] {
    const char* named = std::getenv("TAPLINE_POSTGRES");
    const char* path = std::getenv("PATH");
    return named != nullptr && *named != '\0' && path != nullptr &&
           setenv("PATH", fmt::format("{}:{}", named, path).c_str(), 1) == 0;
}();

}  // namespace

fs::path server_programs() {
    const char* named = std::getenv("TAPLINE_POSTGRES");
    return named == nullptr || *named == '\0' ? pg::postgres_programs() : fs::path(named);
}

std::string create_database(const std::string& name, const std::string& source) {
    static const bool has_strategies =
        PgCluster::shared().connect("postgres").server_version() >= 150000;
    const char* strategy = has_strategies ? " STRATEGY file_copy" : "";
    return fmt::format("CREATE DATABASE {} TEMPLATE {}{}", name, source, strategy);
}

PgCluster& PgCluster::shared() {
    static PgCluster cluster;
    return cluster;
}

PgCluster::PgCluster() {
    sweep(base_directory());
    const pg::Account account = pg::postgres_account();
    directory_ = base_directory() / fmt::format("{}{}", prefix, getpid());
    fs::remove_all(directory_);
    if (mkdir(directory_.c_str(), 0700) != 0 ||
        chown(directory_.c_str(), account.uid, account.gid) != 0) {
        throw std::runtime_error("can't make " + directory_.string());
    }
    template_ = make_cluster(directory_, account) ? template_name : "";
    start();
    // Else every database would be production (central/db/access/environment.hpp).
    connect("postgres").run("ALTER ROLE ALL SET tapline.environment = 'dev'");
}

PgCluster::~PgCluster() {
    kill(server_, SIGQUIT);
    wait_until_gone();
    std::error_code ignored;
    fs::remove_all(directory_, ignored);
}

void PgCluster::wait_until_gone() const {
    waitpid(server_, nullptr, 0);
}

void PgCluster::start() {
    const fs::path data = directory_ / "data";
    server_ = pg::spawn(
        {{(server_programs() / "postgres").string(),
          "-D",
          data.string(),
          "-k",
          directory_.string(),
          "-p",
          "5432",
          "--listen_addresses=",
          "--fsync=off",
          "--full_page_writes=off",
          "--synchronous_commit=off",
          "--max_connections=100",
          // Each dropped table makes the server search all buffers.
          is_long_run() ? "--shared_buffers=64MB" : "--shared_buffers=12MB",
          // A killed server would leave its segments in /dev/shm for ever.
          "--dynamic_shared_memory_type=mmap",
          "--max_wal_size=256MB",
          "--timezone=Europe/Berlin",
          "--log_line_prefix=%m [%p] "},
         directory_ / "log",
         SIGQUIT},
        pg::postgres_account()
    );
    const auto begin = std::chrono::steady_clock::now();
    while (!pg::accepts_connections({.url = url("postgres")})) {
        if (waitpid(server_, nullptr, WNOHANG) == server_ ||
            std::chrono::steady_clock::now() - begin > start_limit) {
            throw std::runtime_error("PostgreSQL doesn't start: " + pg::tail(directory_ / "log"));
        }
        std::this_thread::sleep_for(poll_pause);
    }
}

void PgCluster::crash_and_restart() {
    kill(server_, SIGQUIT);
    wait_until_gone();
    while (!pg::processes_in(directory_ / "data").empty()) {
        std::this_thread::sleep_for(poll_pause);
    }
    start();
}

std::string PgCluster::url(const std::string& database) const {
    return fmt::format("host={} port=5432 user=tapline dbname={}", directory_.string(), database);
}

pg::Session PgCluster::connect(const std::string& database) const {
    return pg::Session({.url = url(database), .application_name = "test"});
}

const std::string& PgCluster::template_at_head() {
    if (template_.empty()) {
        connect("postgres").run(create_database(template_name, "template0"));
        const revision::LineageSet lineages = revision::load_lineages({});
        revision::RunOptions options;
        options.connect.url = url(template_name);
        revision::Runner(lineages, options).upgrade("heads");
        template_ = template_name;
        keep_template();
    }
    return template_;
}

/// A copy of its files is whole while nobody writes them: not while a test has a session open.
void PgCluster::keep_template() {
    const fs::path kept = kept_cluster(with_template);
    if (kept.empty() || fs::exists(kept) ||
        connect("postgres").run(sql_sessions)[0].integer(0) != 0) {
        return;
    }
    kill(server_, SIGINT);
    wait_until_gone();
    keep_cluster(directory_ / "data", kept);
    start();
}

TestDatabase::TestDatabase(Schema schema)
    : TestDatabase(schema == Schema::empty ? "template0" : PgCluster::shared().template_at_head()) {
}

TestDatabase::TestDatabase(const std::string& source) : name_(fresh_name()) {
    PgCluster::shared().connect("postgres").run(create_database(name_, source));
}

TestDatabase::~TestDatabase() {
    try {
        PgCluster::shared()
            .connect("postgres")
            .run(fmt::format("DROP DATABASE IF EXISTS {} WITH (FORCE)", name_));
    } catch (const std::exception& error) {
        fmt::print(stderr, "{} stays behind: {}\n", name_, error.what());
    }
}

std::string TestDatabase::url() const {
    return PgCluster::shared().url(name_);
}

pg::Session TestDatabase::connect() const {
    return PgCluster::shared().connect(name_);
}

}  // namespace tapline::test
