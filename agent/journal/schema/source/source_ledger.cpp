#include "agent/journal/schema/source/source_ledger.hpp"

#include <algorithm>
#include <map>
#include <system_error>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/schema/adoption/inspect.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view source_format = "1";
constexpr std::string_view value_prefix = "value ";
/// A long first update keeps its progress if the agent is killed.
constexpr Seq pours_per_commit = 50'000;

// Pours through `recorded` are in `pour`, and `newest` tells that pour from one of another history.
// `listed` is the version of the connection whose list is there too.
constexpr std::string_view sql_create_source_ledger = R"sql(
CREATE TABLE IF NOT EXISTS pour (id TEXT, vals TEXT, is_acked INTEGER NOT NULL, PRIMARY KEY (id, vals)) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS pour_by_values ON pour (vals);
CREATE TABLE IF NOT EXISTS progress AS SELECT 0 AS recorded, '' AS newest, 0 AS acked, -1 AS listed)sql";
constexpr std::string_view sql_name_of_pour =
    "SELECT journal_id || client_tx_id FROM tapline_journal, pours WHERE seq = ?1";

class LedgerUpdate {
  public:
    LedgerUpdate(Database& journal, Database& ledger, const Source& source)
        : journal_(journal), ledger_(ledger), source_(source), sql_(source) {}

    void record_pours() {
        const Seq newest = journal_.integer("SELECT max(seq) FROM pours");
        const Seq acked = safe_through();
        Seq recorded = ledger_.integer("SELECT recorded FROM progress");
        Seq acked_before = ledger_.integer("SELECT acked FROM progress");
        if (name_of(recorded) != ledger_.text("SELECT newest FROM progress")) {
            recorded = 0;
            acked_before = 0;
        }
        while (recorded < newest || acked_before != acked) {
            const Seq last = std::min(newest, recorded + pours_per_commit);
            Transaction transaction(ledger_);
            // The cursor goes back if central was restored.
            record(
                std::min(acked_before, acked),
                std::min(std::max(acked_before, acked), recorded),
                acked
            );
            record(recorded, last, acked);
            ledger_.prepare("UPDATE progress SET recorded = ?1, newest = ?2, acked = ?3")
                .bind(1, last)
                .bind(2, name_of(last))
                .bind(3, acked)
                .run();
            transaction.commit();
            recorded = last;
            acked_before = acked;
        }
    }

    /// What the list has besides those pours was either sent and pruned, or is not to be sent.
    void record_list() {
        if (ledger_.integer("SELECT listed FROM progress") >= source_.catch_ups) {
            return;
        }
        Transaction transaction(ledger_);
        auto insert = ledger_.prepare(
            "INSERT INTO pour SELECT ?1, ?2, 1 WHERE NOT EXISTS (SELECT 1 FROM pour WHERE vals = "
            "?2 AND " +
            has_id_prefix("id") + ")"
        );
        for (auto row = journal_.prepare(sql_.select_listed_rows()); row.step();) {
            insert.bind(1, row.text(0)).bind(2, row.text(1)).run();
        }
        ledger_.prepare("UPDATE progress SET listed = ?1").bind(1, source_.catch_ups).run();
        transaction.commit();
    }

  private:
    /// A restore of central can lose a pour that its backup lacks. If the journal is gone by then,
    /// only a second copy of the row brings it back. Without any backup there is nothing to
    /// restore. A new journal hasn't heard of a backup yet, so the ledger remembers that there was
    /// one.
    Seq safe_through() {
        const Seq backed_up =
            journal_.integer("SELECT min(acked_through, prunable_through) FROM tapline_journal");
        if (backed_up > 0) {
            ledger_.exec("CREATE TABLE IF NOT EXISTS central_has_backups (unused)");
        }
        return has_table(ledger_, "central_has_backups")
                   ? backed_up
                   : journal_.integer("SELECT acked_through FROM tapline_journal");
    }

    std::string name_of(Seq seq) {
        auto row = journal_.prepare(sql_name_of_pour);
        return row.bind(1, seq).step() ? row.text(0) : "";
    }

    void record(Seq after, Seq through, Seq acked) {
        auto insert = ledger_.prepare("INSERT OR REPLACE INTO pour VALUES (?1, ?2, ?3)");
        auto row = journal_.prepare(sql_.select_copied_pours());
        for (row.bind(1, after).bind(2, through); row.step();) {
            const std::int64_t is_acked = row.integer(0) <= acked ? 1 : 0;
            insert.bind(1, row.text(1)).bind(2, row.text(2)).bind(3, is_acked).run();
        }
    }

    Database& journal_;
    Database& ledger_;
    const Source& source_;
    SourceSql sql_;
};

/// It has the guests' cards, so it is as private as the journal.
Database open_ledger(const std::filesystem::path& real_journal) {
    OpenOptions options;
    options.create = true;
    Database ledger(JournalPaths(real_journal).ledger(), options);
    if (!has_table(ledger, "progress")) {
        std::error_code ignored;
        std::filesystem::permissions(
            ledger.file(), std::filesystem::status(real_journal, ignored).permissions(), ignored
        );
        ledger.exec(sql_create_source_ledger);
    }
    return ledger;
}

void write_ledger(Database& journal) {
    const auto snapshot = hold_snapshot(journal);
    const auto own = read_stored_source(journal);
    auto source = SourceLedger(journal.file()).source();
    if (!own && !source) {
        return;
    }
    Database ledger = open_ledger(journal.file());
    if (own && (!source || own->catch_ups > source->catch_ups)) {
        Transaction transaction(ledger);
        store_source(ledger, *own);
        transaction.commit();
    }
    const bool is_current = own && (!source || own->catch_ups >= source->catch_ups);
    source = is_current ? own : source;
    LedgerUpdate update(journal, ledger, *source);
    update.record_pours();
    if (is_current && has_table(journal, source_rows_table)) {
        update.record_list();
    }
}

}  // namespace

std::optional<Source> read_stored_source(Database& database) {
    if (!has_table(database, "_tapline_source")) {
        return std::nullopt;
    }
    Source source;
    std::map<std::string, std::string> entries;
    for (auto row = database.prepare("SELECT name, value FROM _tapline_source"); row.step();) {
        const std::string name = row.text(0);
        std::string_view column = name;
        auto& into = take_prefix(column, value_prefix) ? source.values : entries;
        into.emplace(column, row.text(1));
    }
    if (entries.empty()) {
        return std::nullopt;
    }
    if (entries["format"] != source_format) {
        throw Error(
            ErrorKind::refused,
            "newer_source",
            "a newer agent has connected the program's table",
            "Upgrade tapline-agent."
        );
    }
    source.table = entries["table"];
    source.key = entries["key"];
    source.condition = entries["condition"];
    source.id = entries["id"];
    source.is_stopped = entries["stopped"] == "1";
    source.catch_ups = parse_integer(entries["catch_ups"]).value_or(0);
    return source;
}

void store_source(Database& database, const Source& source) {
    std::map<std::string, std::string> entries{
        {"format", std::string(source_format)},
        {"table", source.table},
        {"key", source.key},
        {"condition", source.condition},
        {"id", source.id},
        {"stopped", source.is_stopped ? "1" : "0"},
        {"catch_ups", std::to_string(source.catch_ups)}};
    for (const auto& [column, expression] : source.values) {
        entries[std::string(value_prefix) + column] = expression;
    }
    database.exec(
        "CREATE TABLE IF NOT EXISTS _tapline_source (name TEXT PRIMARY KEY, value TEXT NOT NULL) "
        "WITHOUT ROWID; DELETE FROM _tapline_source"
    );
    auto insert = database.prepare("INSERT INTO _tapline_source VALUES (?1, ?2)");
    for (const auto& [name, value] : entries) {
        insert.bind(1, name).bind(2, value).run();
    }
}

SourceLedger::SourceLedger(const std::filesystem::path& real_journal) {
    try {
        if (std::error_code missing;
            std::filesystem::exists(JournalPaths(real_journal).ledger(), missing)) {
            database_.emplace(JournalPaths(real_journal).ledger());
            source_ = read_stored_source(*database_);
        }
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::storage_busy || error.code() == "newer_source") {
            throw;
        }
    }
}

bool SourceLedger::is_complete() {
    return source_ && database_->integer("SELECT listed FROM progress") >= source_->catch_ups;
}

std::vector<SentRow> SourceLedger::find(const std::string& id_prefix) {
    return select("SELECT id, vals, is_acked FROM pour WHERE " + has_id_prefix("id"), id_prefix);
}

std::vector<SentRow> SourceLedger::find_equal(const std::string& values) {
    return select("SELECT id, vals, is_acked FROM pour WHERE vals = ?1 LIMIT 100", values);
}

std::vector<SentRow> SourceLedger::select(std::string_view sql, const std::string& parameter) {
    std::vector<SentRow> rows;
    if (source_) {
        auto row = database_->cached(sql);
        for (row.bind(1, parameter); row.step();) {
            rows.push_back({row.text(0), row.text(1), row.integer(2) != 0});
        }
    }
    return rows;
}

void SourceLedger::copy_beside(const std::filesystem::path& other_journal) {
    if (source_) {
        database_->prepare("VACUUM INTO ?1").bind(1, JournalPaths(other_journal).ledger()).run();
    }
}

std::string update_ledger(Database& journal) {
    try {
        write_ledger(journal);
        return {};
    } catch (const Error& error) {
        // The journal still has all that matters, so a damaged ledger is simply made anew.
        const std::filesystem::path path = JournalPaths(journal.file()).ledger();
        if (error.kind() == ErrorKind::storage_corrupt && !damage_of(path, path).empty()) {
            std::error_code ignored;
            std::filesystem::remove(path, ignored);
        }
        return error.what();
    }
}

}  // namespace tapline::journal
