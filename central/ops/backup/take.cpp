#include "central/ops/backup/take.hpp"

#include <algorithm>
#include <array>
#include <cstdio>
#include <fstream>
#include <optional>

#include <sys/statvfs.h>

#include <fmt/format.h>

#include "central/db/pg/programs.hpp"
#include "central/db/pg/texts.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/collect.hpp"
#include "central/ops/backup/dump_contents.hpp"
#include "central/ops/backup/properties.hpp"
#include "central/ops/backup/sums.hpp"
#include "central/schema/catalog/compare.hpp"
#include "central/schema/catalog/exclusion_checks.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "central/schema/catalog/snapshot_file.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/error.hpp"
#include "common/sha256.hpp"
#include "common/strings.hpp"
#include "common/system/scoped_path.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::backup {

namespace fs = std::filesystem;

namespace {

using std::chrono::steady_clock;

constexpr std::string_view own_id_sql =
    "SELECT to_char(now() AT TIME ZONE 'UTC', 'YYYYMMDD\"T\"HH24MISS') || '-' || "
    "left(gen_random_uuid()::text, 8)";
// The last statement's result is the snapshot's name. The transaction idles while pg_dump works.
constexpr std::string_view snapshot_sql =
    "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ READ ONLY;"
    "SET LOCAL idle_in_transaction_session_timeout = 0; SET LOCAL statement_timeout = 0;"
    "SELECT pg_export_snapshot(), to_char(now() AT TIME ZONE 'UTC', "
    "'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"'), "
    "(SELECT sum(greatest(reltuples, 0))::bigint FROM pg_class WHERE relkind = 'r')";
constexpr std::string_view identity_sql =
    "SELECT current_database(), system_identifier FROM pg_control_system()";

constexpr std::string_view unreadable_tables_sql = R"sql(
SELECT c.oid::regclass::text FROM pg_class c
WHERE c.relkind IN ('r', 'S') AND c.oid >= 16384 AND c.relpersistence <> 't' AND c.oid <> ALL ($1::oid[])
    AND NOT (has_schema_privilege(c.relnamespace, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid))
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE (d.classid, d.objid) = (c.tableoid, c.oid) AND d.deptype = 'e')
ORDER BY 1
)sql";

std::string make_id(pg::Session& session, const TakeOptions& options, const Sources& sources) {
    if (!options.is_trial && fleet::records_backups(session)) {
        // Before the dump, so that a restored database requires copies too.
        if (!sources.copy.command.empty()) {
            fleet::set_copy_required(session, true);
        }
        return fleet::begin_backup(session, options.note, options.who).id;
    }
    return std::string(session.run(own_id_sql)[0].text(0));
}

/// Half an hour into a night's window is late for that.
void check_room(const Store& store, const Manifest& last) {
    struct statvfs system {};

    if (::statvfs(store.directory().c_str(), &system) != 0) {
        return;  // the dump itself will say what is wrong
    }
    const auto free = static_cast<std::int64_t>(system.f_bavail * system.f_frsize);
    if (free < last.bytes) {
        throw Error(
            ErrorKind::storage_full,
            "disk_full",
            fmt::format(
                "{}: only {} bytes are free, but the last backup took {}",
                store.directory().string(),
                free,
                last.bytes
            ),
            "no backup was started; make room with `backup remove`, or keep fewer backups "
            "(--keep-days)"
        );
    }
}

/// Rows and schema of one moment. The schema is read by another session and not always from a
/// snapshot (pg_get_constraintdef), so it is the moment's only when nobody changed it around it.
class Snapshot {
  public:
    Snapshot(pg::Session& session, const Work& work)
        : schema_(catalog::read_cached_catalog(work.connect, work.catalogs.get())) {
        constexpr int most = 5;
        for (int tries = 1;; ++tries) {
            transaction_.emplace(session, snapshot_sql);
            catalog::Catalog now = catalog::read_cached_catalog(work.connect, work.catalogs.get());
            if (tries == most || catalog::compare(schema_, now).empty()) {
                return;
            }
            transaction_->rollback();
            transaction_.reset();
            schema_ = std::move(now);
        }
    }

    [[nodiscard]] const catalog::Catalog& schema() const noexcept { return schema_; }

    [[nodiscard]] pg::Row row() const { return transaction_->begun()[0]; }

  private:
    catalog::Catalog schema_;
    std::optional<pg::Transaction> transaction_;
};

/// Beside pg_dump, in the transaction whose snapshot it uses.
class Summing {
  public:
    Summing(pg::Session& session, const std::vector<std::string>& skipped)
        : session_(session), sums_(std::async(std::launch::async, [&session, &skipped] {
              return read_sums(session, [&](const std::string& table) {
                  return !std::ranges::contains(skipped, table);
              });
          })) {}

    ~Summing() {
        // A dump that failed needs none.
        if (sums_.valid()) {
            session_.cancel();
        }
    }

    Summing(const Summing&) = delete;
    Summing& operator=(const Summing&) = delete;

    [[nodiscard]] TableSums get() { return sums_.get(); }

    void throw_if_failed() {
        if (sums_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
            static_cast<void>(sums_.get());
        }
    }

  private:
    pg::Session& session_;
    std::future<TableSums> sums_;
};

/// pg_dump would name only the first table, and no way around it.
void require_readable(pg::Session& session) {
    catalog::checked_exclusions(session);
    const auto tables = unreadable_tables(session);
    const std::string advice = tables.empty() ? "" : catalog::exclusion_advice(session);
    if (!advice.empty()) {
        throw Error(
            ErrorKind::pg,
            "insufficient_privilege",
            "this role may not read " + first_few(tables, 5),
            "no backup was started; have their owner grant SELECT on all their rows" + advice
        );
    }
}

struct DumpScope {
    pg::Row shot;  ///< of snapshot_sql, whose transaction the session has open
    const std::vector<std::string>& without_rows;
};

void write_dump(
    const Store& store,
    const Work& work,
    pg::Session& session,
    const DumpScope& scope,
    Manifest& manifest
) {
    const pg::Row& shot = scope.shot;
    const fs::path programs = pg::client_programs(manifest.server_major);
    const pg::Exclusions excluded = pg::read_exclusions(session);
    manifest.excluded = excluded.names;
    manifest.taken_at = shot.text(1);
    const ScopedPath part(store.directory() / (manifest.id + ".part"));
    // The name that pg_dump has everywhere: a change doesn't begin beside one.
    Work dumper = work;
    dumper.connect.application_name = "pg_dump";
    dumper.connect.idle.reset();  // An idle connection of that name would look like a running dump.
    Child child = pg::client_child(programs / "pg_dump", dumper.connect);
    child.arguments.insert(
        child.arguments.end(),
        {"--format=custom",
         // A change waits for its own backup: see docs/reference/backups.md.
         "--compress=1",
         fmt::format("--snapshot={}", shot.text(0)),
         "--lock-wait-timeout=60s",
         "--file=" + part.path().string()}
    );
    std::ranges::copy(exclude_options(session, excluded), std::back_inserter(child.arguments));
    for (const std::string& table : scope.without_rows) {
        child.arguments.push_back("--exclude-table-data=" + table);
    }
    const std::int64_t rows = shot.optional_integer(2).value_or(0);
    Summing summing(session, scope.without_rows);
    try {
        run_watched(dumper, child, rows, "pg_dump");
    } catch (const Error&) {
        // Its snapshot ends with them, and pg_dump would only say that it is gone.
        summing.throw_if_failed();
        throw;
    }
    manifest.tables = summing.get();
    for (const std::string& table : scope.without_rows) {
        manifest.tables[table] = {0, "0"};
    }
    manifest.skipped_entries = find_skipped_entries(session, excluded, programs, part.path());
    manifest.sha256 = file_digest(part.path());
    manifest.bytes = static_cast<std::int64_t>(fs::file_size(part.path()));
    fs::rename(part.path(), store.dump(manifest.id));
}

}  // namespace

std::vector<std::string> unreadable_tables(pg::Session& session) {
    return pg::first_column(
        session.query(unreadable_tables_sql, pg::read_exclusions(session).relations)
    );
}

std::string heads_of(pg::Session& session) {
    revision::Ledger ledger(session);
    std::string all;
    for (const auto lineage : {revision::LineageName::app, revision::LineageName::tapline}) {
        for (const std::string& head : ledger.heads(lineage)) {
            all += (all.empty() ? "" : " ") + head;
        }
    }
    return all;
}

std::string file_digest(const fs::path& file) {
    std::ifstream in(file, std::ios::binary);
    Sha256 digest;
    std::array<char, 1U << 16U> piece{};
    while (in.read(piece.data(), piece.size()) || in.gcount() > 0) {
        digest.add({piece.data(), static_cast<std::size_t>(in.gcount())});
    }
    if (!in.eof() || in.bad()) {
        throw Error(
            ErrorKind::storage,
            "read_file",
            fmt::format("{} can't be read completely", file.string()),
            "check the disk: dmesg | tail"
        );
    }
    return to_hex(digest.finish());
}

Manifest take(const Store& store, const Work& work, const TakeOptions& options) {
    const auto begun = steady_clock::now();
    store.sweep();
    Manifest manifest;
    pg::Session session(work.connect);
    const pg::Result identity = session.run(identity_sql);
    manifest.database = identity[0].text(0);
    manifest.cluster = identity[0].text(1);
    for (const Manifest& last : store.list()) {
        if (last.cluster == manifest.cluster && last.database == manifest.database) {
            check_room(store, last);
            break;
        }
    }
    manifest.server_major = session.server_version() / 10'000;
    static_cast<void>(pg::client_programs(manifest.server_major));
    require_readable(session);
    manifest.heads = heads_of(session);
    manifest.locale = catalog::read_locale(session);
    manifest.properties = read_properties(session);
    manifest.settings = read_restore_settings(session);
    manifest.change = options.change;
    manifest.taken_by = options.who;
    Sources sources;
    if (work.find_sources) {
        work.find_sources(sources);
    }
    manifest.id = make_id(session, options, sources);
    if (!options.is_trial) {
        store_bundle(store, manifest.id, session, sources);
    }
    const Snapshot snapshot(session, work);
    catalog::write_snapshot(store.catalog(manifest.id), {"", {}, snapshot.schema()});
    fs::permissions(store.catalog(manifest.id), fs::perms::owner_read | fs::perms::owner_write);
    test_stop_at("backup.dump");
    write_dump(store, work, session, {snapshot.row(), options.without_rows}, manifest);
    manifest.took_ms =
        std::chrono::duration_cast<std::chrono::milliseconds>(steady_clock::now() - begun).count();
    test_stop_at("backup.manifest");
    if (!options.is_trial) {
        store.write(manifest);
    }
    return manifest;
}

}  // namespace tapline::backup
