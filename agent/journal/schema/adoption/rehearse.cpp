#include "agent/journal/schema/adoption/rehearse.hpp"

#include <array>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/stable_copy.hpp"
#include "agent/journal/schema/schema.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/sql/fence.hpp"
#include "agent/journal/schema/sql/writer_statements.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_try_insert =
    "INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml, "
    "tail_volume_ml, price_cents, status, attempts, price_per_ml_at_pour) VALUES "
    "('tapline-rehearsal', 'TAPLINE', '00', 1, 1000, 100, 1, 150, 'new', 0, 1.5)";
constexpr std::string_view sql_try_update =
    "UPDATE pours SET status = 'confirmed', attempts = attempts + 1 WHERE client_tx_id = "
    "'tapline-rehearsal'";

constexpr std::string_view sql_try_mark =
    "UPDATE pours SET status = ?1 WHERE client_tx_id = 'tapline-rehearsal'";
/// What the agent sets before `confirmed`; no tap has ever written these.
constexpr std::array<std::string_view, 2> agent_statuses{"held", "quarantined"};

constexpr std::string_view sql_tried =
    "SELECT status FROM pours WHERE client_tx_id = 'tapline-rehearsal'";

/// A journal of ours; earlier shapes lack what the newest release writes.
constexpr std::string_view sql_rehearsed_has_seq =
    "SELECT count(*) FROM pragma_table_info('pours') WHERE name = 'seq'";

/// A copy that is thrown away.
constexpr std::string_view sql_no_sync = "PRAGMA synchronous=OFF";

/// Bound where the text doesn't tell a column, and for client_tx_id.
constexpr std::string_view probe_id = "tapline-rehearsal-probe";
constexpr std::string_view new_id = "tapline-rehearsal-new";
constexpr int max_rows_read = 1000;
constexpr const char* rehearsal_name = "journal.db";

/// What became of a statement: an error, or how many rows it changed or gave.
struct Rehearsed {
    std::optional<Error> error;
    std::int64_t rows = 0;
    /// Of a registered INSERT that works: what the same pour gives when it is sent once more, as by
    /// a program that keeps its pours until it has seen them written.
    std::optional<Error> error_again;

    [[nodiscard]] bool failed_with(ErrorKind kind) const { return error && error->kind() == kind; }
};

bool inserts(const WriterStatement& statement) {
    return statement.kind == WriterStatement::Kind::insert;
}

bool selects(const WriterStatement& statement) {
    return statement.kind == WriterStatement::Kind::select;
}

/// Columns as the file has them, for an INSERT that doesn't name them.
std::vector<std::string> pour_columns_of(Database& database) {
    return all_texts(database.prepare("SELECT lower(name) FROM pragma_table_info('pours')"));
}

void bind_parameters(
    Statement& prepared,
    const WriterStatement& statement,
    const std::vector<std::string>& positions,
    std::string_view id
) {
    for (std::size_t i = 0; i < statement.columns.size(); ++i) {
        const auto place = static_cast<int>(i) + 1;
        const auto& column =
            statement.positional && i < positions.size() ? positions[i] : statement.columns[i];
        const auto known = plausible_values().find(column);
        if (known != plausible_values().end()) {
            prepared.bind(place, known->second);
        } else {
            prepared.bind(place, id);
        }
    }
}

Rehearsed try_statement(
    Database& database,
    const WriterStatement& statement,
    const std::vector<std::string>& positions,
    std::string_view id
) {
    Rehearsed outcome;
    try {
        auto prepared = database.prepare(statement.sql);
        bind_parameters(prepared, statement, positions, id);
        std::int64_t given = 0;
        while (given < max_rows_read && prepared.step()) {
            ++given;
        }
        prepared.reset();
        outcome.rows = selects(statement) ? given : database.integer("SELECT changes()");
    } catch (const Error& error) {
        // A statement that the disk has stopped must not count as one that never worked.
        if (error.kind() == ErrorKind::storage_corrupt || error.code() == "io_error") {
            throw;
        }
        outcome.error = error;
    }
    return outcome;
}

[[noreturn]] void refuse_registered(
    const Database& database, const WriterStatement& statement, std::string code, std::string why
) {
    throw Error(
        ErrorKind::refused,
        std::move(code),
        fmt::format(
            "{}: {} {}\n  {}",
            database.file().string(),
            statement.name,
            why,
            printable(statement.sql)
        ),
        "Nothing was changed. Remove the statement from writer_statements in agent.toml or from "
        "--writer-sql. List only statements that the tap's program runs on pours."
    );
}

Rehearsed try_fenced(
    Database& database,
    const WriterStatement& statement,
    const std::vector<std::string>& positions,
    std::string_view id
) {
    const Fence fence(database);
    auto outcome = try_statement(database, statement, positions, id);
    if (!fence.refused().empty()) {
        refuse_registered(
            database,
            statement,
            "writer_sql_forbidden",
            fmt::format("does something that isn't allowed: {}", fence.refused())
        );
    }
    if (outcome.failed_with(ErrorKind::storage_full)) {
        refuse_registered(
            database,
            statement,
            "writer_sql_forbidden",
            fmt::format(
                "would make the file more than {} pages larger, which isn't allowed", fenced_pages
            )
        );
    }
    if (outcome.failed_with(ErrorKind::storage_busy)) {
        refuse_registered(
            database,
            statement,
            "writer_sql_slow",
            fmt::format("takes longer than {} ms", fenced_time.count())
        );
    }
    return outcome;
}

/// A pour to be found by UPDATEs and SELECTs, by whichever release's INSERT works.
void add_probe(Database& database, const std::vector<WriterStatement>& statements) {
    for (const auto& statement : statements) {
        if (inserts(statement) && !statement.registered &&
            !try_statement(database, statement, {}, probe_id).error) {
            return;
        }
    }
}

/// Rolled back at the end. Not a savepoint: INSERT OR ROLLBACK would end that with all around it.
class Trial {
  public:
    explicit Trial(Database& database) : database_(database) { database_.exec("BEGIN"); }

    ~Trial() {
        try {
            if (database_.in_transaction()) {
                database_.exec("ROLLBACK");
            }
        } catch (const Error&) {  // NOLINT(bugprone-empty-catch): a copy, thrown away then
        }
    }

    Trial(const Trial&) = delete;
    Trial& operator=(const Trial&) = delete;

  private:
    Database& database_;
};

/// The newest release's own statements, and back.
void try_writer(Database& database) {
    database.exec("SAVEPOINT tapline_rehearsal");
    std::optional<std::string> failure;
    try {
        database.exec(sql_try_insert);
        if (database.text(sql_tried) != "new") {
            failure = "a new pour isn't in the table after its INSERT";
        }
        database.exec(sql_try_update);
        if (!failure && database.text(sql_tried) != "confirmed") {
            failure = "an UPDATE of a pour's status has no effect";
        }
    } catch (const Error& error) {
        failure = error.what();
    }
    database.exec("ROLLBACK TO tapline_rehearsal; RELEASE tapline_rehearsal");
    if (failure) {
        throw FileError(
            "unknown_shape",
            fmt::format(
                "{}: the tap's program couldn't write to the upgraded file: {}",
                database.file().string(),
                *failure
            ),
            "A trigger or index that somebody added blocks the upgrade: drop it, then run this "
            "again.",
            {{"table pours", "changed", "the newest release's INSERT works", *failure}}
        );
    }
}

/// A pour that the agent can't mark stays `new`, and that closes the tap.
void try_agent(Database& database) {
    const Trial trial(database);
    database.exec(sql_try_insert);
    for (const auto status : agent_statuses) {
        std::string failure;
        try {
            database.prepare(sql_try_mark).bind(1, status).run();
            failure = database.text(sql_tried) == "new" ? "the pour stays `new`" : "";
        } catch (const Error& error) {
            failure = error.what();
        }
        if (!failure.empty()) {
            throw FileError(
                "unknown_shape",
                fmt::format(
                    "{}: the agent couldn't give a pour the status `{}`: {}",
                    database.file().string(),
                    status,
                    failure
                ),
                "Nothing was changed. A trigger that somebody added must accept the statuses "
                "`held` and `quarantined`: change or drop it, then run this again.",
                {{"table pours", "changed", "the agent's UPDATE works", failure}}
            );
        }
    }
}

/// What fails here would fail on the live file: somebody's table, view or trigger is in the way.
void rehearse_upgrade(Database& database, std::string_view target) {
    MigrateOptions options;
    options.deadline.reset();
    // What a kill left in the file goes first; on a copy nobody waits for the lock.
    options.steps->pause = std::chrono::milliseconds(0);
    try {
        upgrade(database, target, options);
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::storage && error.kind() != ErrorKind::data) {
            throw;
        }
        throw FileError(
            "unknown_shape",
            fmt::format("the upgrade fails on a copy of {}", error.what()),
            "Nothing was changed. A database object that was added by hand blocks the upgrade: "
            "drop or rename it, then run this again.",
            {{"table pours", "changed", "the upgrade works", error.what()}}
        );
    }
}

std::vector<WriterStatement> all_statements(const std::vector<WriterStatement>& registered) {
    std::vector<WriterStatement> all;
    for (const auto& [name, sql] : release_statements) {
        all.push_back(read_statement(std::string(name), std::string(sql)));
    }
    all.insert(all.end(), registered.begin(), registered.end());
    return all;
}

std::vector<Rehearsed> try_all(
    Database& database,
    const std::vector<WriterStatement>& statements,
    const std::vector<std::string>& positions
) {
    std::vector<Rehearsed> outcomes;
    for (const auto& statement : statements) {
        const Trial trial(database);
        add_probe(database, statements);
        const auto id = inserts(statement) ? new_id : probe_id;
        outcomes.push_back(
            statement.registered ? try_fenced(database, statement, positions, id)
                                 : try_statement(database, statement, positions, id)
        );
        auto& outcome = outcomes.back();
        if (statement.registered && inserts(statement) && !outcome.error) {
            outcome.error_again = try_fenced(database, statement, positions, id).error;
        }
    }
    return outcomes;
}

std::vector<Difference> findings_of(
    const std::vector<WriterStatement>& statements,
    const std::vector<Rehearsed>& before,
    const std::vector<Rehearsed>& after
) {
    auto findings = positional_inserts(statements);
    const auto selects = positional_selects(statements);
    findings.insert(findings.end(), selects.begin(), selects.end());
    const auto late_writes = writes_after_reading(statements);
    findings.insert(findings.end(), late_writes.begin(), late_writes.end());
    for (std::size_t i = 0; i < statements.size(); ++i) {
        const auto tell = [&](const char* expected, const Error& error) {
            findings.push_back(
                {statements[i].name,
                 "changed",
                 expected,
                 fmt::format("{}: {}", printable(statements[i].sql), error.what())}
            );
        };
        if (statements[i].registered && before[i].error && after[i].error) {
            tell("a statement that works", *after[i].error);
        } else if (statements[i].may_repeat && after[i].error_again) {
            tell("a pour that already exists is skipped", *after[i].error_again);
        }
    }
    return findings;
}

void refuse_broken(
    Database& database,
    const std::vector<WriterStatement>& statements,
    const std::vector<Rehearsed>& before,
    const std::vector<Rehearsed>& after
) {
    for (std::size_t i = 0; i < statements.size(); ++i) {
        // Before the upgrade, this error may also mean that the table has run out of rowids.
        if (after[i].failed_with(ErrorKind::storage_full)) {
            throw Error(*after[i].error);
        }
        // How many rows is a matter of statuses, which a journal that was down gets back; the probe
        // is there both times.
        const bool as_before = !after[i].error && (after[i].rows > 0 || before[i].rows == 0);
        const bool fails_again = as_before && !before[i].error_again && after[i].error_again;
        if (before[i].error || (as_before && !fails_again)) {
            continue;
        }
        auto why = fmt::format(
            "it matches {} before the upgrade and none after it", counted(before[i].rows, "row")
        );
        if (fails_again) {
            why = fmt::format(
                "it fails when it is sent again with a pour that is already in the journal: {}",
                after[i].error_again->what()
            );
        } else if (after[i].error) {
            why = after[i].error->what();
        }
        throw Error(
            ErrorKind::refused,
            "breaks_writer",
            fmt::format(
                "{}: {} works now but wouldn't work after the upgrade: {}\n  {}",
                database.file().string(),
                statements[i].name,
                why,
                printable(statements[i].sql)
            ),
            "Nothing was changed. If the tap's program still runs this statement, change the "
            "program first. Otherwise remove the statement from writer_statements in agent.toml."
        );
    }
}

}  // namespace

const std::map<std::string, Value>& plausible_values() {
    static const std::map<std::string, Value> values{
        {"short_id", Text{"TAPLINE0"}},
        {"card_uid", Text{"8c5efc0c"}},
        {"tap_id", std::int64_t{1}},
        {"start_ts", Text{"2026-02-12T18:03:11.123456+00:00"}},
        {"end_ts", Text{"2026-02-12T18:03:14.123456+00:00"}},
        {"duration_ms", std::int64_t{2900}},
        {"volume_ml", std::int64_t{250}},
        {"tail_volume_ml", std::int64_t{7}},
        {"price_cents", std::int64_t{375}},
        {"status", Text{"new"}},
        {"attempts", std::int64_t{0}},
        {"price_per_ml_at_pour", 1.5},
        {"data", Text{"{}"}},
        {"rowid", std::int64_t{1}},
        {"limit", std::int64_t{20}},
    };
    return values;
}

std::vector<Difference> rehearse(
    Database& copy, std::string_view target, const std::vector<WriterStatement>& registered
) {
    const auto statements = all_statements(registered);
    // The positions of a positional INSERT are those of the table that its program knows.
    const auto positions = pour_columns_of(copy);
    const auto before = try_all(copy, statements, positions);
    rehearse_upgrade(copy, target);
    if (copy.integer(sql_rehearsed_has_seq) != 0) {
        try_writer(copy);
        try_agent(copy);
    }
    const auto after = try_all(copy, statements, positions);
    refuse_broken(copy, statements, before, after);
    return findings_of(statements, before, after);
}

std::vector<Difference> rehearse_open(
    Database& live, std::string_view target, const std::vector<WriterStatement>& registered
) {
    const CopyDirectory directory(live.file());
    const auto file = directory.path() / rehearsal_name;
    live.exec(fmt::format("VACUUM INTO {}", quote_text(file.string())));
    OpenOptions options;
    options.shown_as = live.file();
    Database copy(file, options);
    copy.exec(sql_no_sync);
    return rehearse(copy, target, registered);
}

}  // namespace tapline::journal
