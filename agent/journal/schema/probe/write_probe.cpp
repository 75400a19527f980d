#include "agent/journal/schema/probe/write_probe.hpp"

#include <algorithm>
#include <functional>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/sql/fence.hpp"
#include "common/log.hpp"
#include "common/pour.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr int max_rows_read = 1000;

/// The excluded values repeat in real life, so a unique index on them alone must fail the probe.
constexpr std::string_view sql_unique_columns =
    "SELECT DISTINCT lower(c.name) FROM pragma_index_list('pours') AS i, "
    "pragma_index_info(i.name) AS c WHERE i.\"unique\" AND lower(c.name) NOT IN ('card_uid', "
    "'tap_id', 'duration_ms', 'volume_ml', 'tail_volume_ml', 'price_cents', "
    "'price_per_ml_at_pour', 'status', 'attempts')";

/// Why a probe failed; empty if it passed.
using ProbeFailure = std::string;

struct Probe {
    ProbeResult result;
    std::function<ProbeFailure(ProbeResult&)> run;
};

/// Keeps the type, the length and the classes of characters, which a constraint may test.
void vary(Value& value, int variant) {
    if (auto* number = std::get_if<std::int64_t>(&value)) {
        *number ^= std::int64_t{variant} << 24U;
    } else if (auto* real = std::get_if<double>(&value)) {
        *real += variant / 1024.0;
    } else if (auto* blob = std::get_if<Blob>(&value)) {
        blob->bytes += static_cast<char>(variant);
    } else if (auto* text = std::get_if<Text>(&value)) {
        for (char& c : text->bytes) {
            if (c >= '0' && c <= '9') {
                c = static_cast<char>('0' + (c - '0' + variant) % 10);
            } else if (c >= 'a' && c <= 'f') {
                c = static_cast<char>('a' + (c - 'a' + variant) % 6);
            }
        }
    }
}

const std::vector<WriterStatement>& statements_of_releases() {
    static const auto all = [] {
        std::vector<WriterStatement> statements;
        statements.reserve(release_statements.size());
        for (const auto& release : release_statements) {
            statements.push_back(read_statement(std::string(release.name), std::string(release.sql))
            );
        }
        return statements;
    }();
    return all;
}

class Prober {
  public:
    Prober(Database& database, const ProbeInput& input)
        : database_(database),
          input_(input),
          unique_(all_texts(database.prepare(sql_unique_columns))) {}

    /// The probes refer to this object.
    [[nodiscard]] std::vector<Probe> probes();
    /// A trigger's RAISE(ROLLBACK) also ends the caller's transaction. Throws what has kept the
    /// probe from finishing.
    void attempt(Probe& probe);

  private:
    [[nodiscard]] ProbeFailure failure_of(const std::function<ProbeFailure()>& work);
    [[nodiscard]] PourValues new_pour(PourValues values);
    Seq insert(const PourValues& values);
    bool execute(const WriterStatement& statement, const PourValues& values);
    void add_pour_to_find(const PourValues& values);
    ProbeFailure insert_samples();
    ProbeFailure run_statement(const WriterStatement& statement, ProbeResult& result);
    ProbeFailure set_statuses();
    ProbeFailure prune();

    Database& database_;
    const ProbeInput& input_;
    std::vector<std::string> unique_;
    int variant_ = 0;
};

/// A statement that the disk or a deadline has stopped must not count as one that doesn't work.
ProbeFailure Prober::failure_of(const std::function<ProbeFailure()>& work) {
    try {
        return work();
    } catch (const Error& error) {
        if (!is_sql_error(error)) {
            throw;
        }
        const std::string reason = reason_of(database_, error);
        return reason.empty() ? "a trigger refuses it" : reason;
    }
}

PourValues Prober::new_pour(PourValues values) {
    ++variant_;
    for (auto& [column, value] : values) {
        if (!std::ranges::contains(unique_, column)) {
            continue;
        }
        vary(value, variant_);
        // A short id such as "p-12" may now be another pour's.
        auto taken =
            database_.prepare(fmt::format("SELECT 1 FROM pours WHERE {} = ?1", quote_name(column)));
        auto* text = std::get_if<Text>(&value);
        if (text != nullptr && first_integer(taken.bind(1, value)) != 0) {
            text->bytes += fmt::format("-probe{}", variant_);
        }
    }
    return values;
}

/// Returns 0 if a trigger or a conflict clause has discarded the pour or changed its status.
Seq Prober::insert(const PourValues& values) {
    std::vector<std::string> columns;
    columns.reserve(values.size());
    for (const auto& entry : values) {
        columns.push_back(quote_name(entry.first));
    }
    auto statement = database_.prepare(fmt::format(
        "INSERT INTO pours ({}) VALUES ({})",
        joined(columns),
        joined(std::vector<std::string>(columns.size(), "?"))
    ));
    int place = 0;
    for (const auto& entry : values) {
        statement.bind(++place, entry.second);
    }
    return statement.run() == 1
               ? database_.integer(
                     "SELECT max(seq) FROM pours WHERE seq = last_insert_rowid() AND status = 'new'"
                 )
               : 0;
}

ProbeFailure Prober::insert_samples() {
    for (const PourValues& sample : input_.samples) {
        if (insert(new_pour(sample)) == 0) {
            return "the pour isn't stored as `new`";
        }
    }
    return {};
}

/// Returns whether the statement has changed or returned a row.
bool Prober::execute(const WriterStatement& statement, const PourValues& values) {
    auto prepared = database_.prepare(statement.sql);
    const auto& columns = statement.positional ? input_.positions : statement.columns;
    // An old table may demand a value, but an invented one could trip a user revision's checks.
    const Value unknown = input_.is_exhaustive ? values.at("client_tx_id") : Value();
    const auto parameters = static_cast<std::size_t>(prepared.parameter_count());
    for (std::size_t i = 0; i < parameters && i < columns.size(); ++i) {
        const auto known = values.find(columns[i]);
        prepared.bind(static_cast<int>(i) + 1, known == values.end() ? unknown : known->second);
    }
    int returned = 0;
    while (returned < max_rows_read && prepared.step()) {
        ++returned;
    }
    prepared.reset();
    return statement.kind == WriterStatement::Kind::select
               ? returned > 0
               : database_.integer("SELECT changes()") > 0;
}

void Prober::add_pour_to_find(const PourValues& values) {
    if (!input_.is_exhaustive) {
        auto pour = new_pour(input_.samples.front());
        pour["client_tx_id"] = values.at("client_tx_id");
        insert(pour);
        return;
    }
    // The table may have an old shape, which only the INSERT of its own release fits.
    for (const WriterStatement& release : statements_of_releases()) {
        try {
            if (release.kind == WriterStatement::Kind::insert && execute(release, values)) {
                return;
            }
        } catch (const Error& error) {
            // An old table may have run out of rowids. The INSERTs' own probes report that.
            if (!is_sql_error(error) && error.kind() != ErrorKind::storage_full) {
                throw;
            }
        }
        if (!database_.in_transaction()) {
            database_.exec("BEGIN; SAVEPOINT tapline_probe");
        }
    }
}

ProbeFailure Prober::run_statement(const WriterStatement& statement, ProbeResult& result) {
    const auto values = new_pour(input_.bound);
    const bool inserts = statement.kind == WriterStatement::Kind::insert;
    const bool updates_one = statement.kind == WriterStatement::Kind::update &&
                             std::ranges::contains(statement.columns, "client_tx_id");
    const bool runs = inserts || updates_one || input_.is_exhaustive;
    if (runs && !inserts) {
        add_pour_to_find(values);
    }
    // A release's SELECT may need longer for a large journal than the Fence allows.
    std::optional<Fence> fence;
    if (statement.registered || !input_.is_exhaustive) {
        fence.emplace(database_);
    }
    try {
        if (!runs) {
            static_cast<void>(database_.prepare(statement.sql));
            return {};
        }
        result.has_rows = execute(statement, values);
    } catch (const Error&) {
        if (!fence || fence->refused().empty()) {
            throw;
        }
        result.is_forbidden = true;
        return fence->refused() + " isn't allowed";
    }
    if (!input_.is_exhaustive) {
        // Only the outcome is saved for the probation, so it must tell of the effect too.
        return result.has_rows || (updates_one && statement.registered) ? "" : "it has no effect";
    }
    if (inserts && statement.registered) {
        result.repeat_failure = failure_of([&] {
            execute(statement, values);
            return ProbeFailure();
        });
    }
    return {};
}

/// A pour that the agent can't mark stays `new`, and that closes the tap.
ProbeFailure Prober::set_statuses() {
    auto update = database_.prepare("UPDATE pours SET status = ?2 WHERE seq = ?1");
    auto is_marked = database_.prepare(
        "SELECT status = ?2 OR (?2 <> 'confirmed' AND status <> 'new') FROM pours WHERE seq = ?1"
    );
    for (const auto& statuses : input_.status_histories) {
        const Seq seq = insert(new_pour(input_.samples.front()));
        for (const auto status : statuses) {
            const ProbeFailure failure = failure_of([&] {
                const bool changed = update.bind(1, seq).bind(2, status).run() == 1;
                return changed && first_integer(is_marked.bind(1, seq).bind(2, status)) != 0
                           ? ""
                           : "the UPDATE has no effect";
            });
            if (!failure.empty()) {
                return fmt::format("a pour doesn't get the status `{}`: {}", status, failure);
            }
        }
        // A trigger of the tap's may refuse a second pour that equals the first.
        if (input_.samples.size() == 1) {
            database_.exec("ROLLBACK TO tapline_probe");
        }
    }
    return {};
}

ProbeFailure Prober::prune() {
    const Seq seq = insert(new_pour(input_.samples.front()));
    database_.prepare("UPDATE pours SET status = 'confirmed' WHERE seq = ?1").bind(1, seq).run();
    insert(new_pour(input_.samples.front()));  // the newest pour is never pruned
    database_.prepare("UPDATE tapline_journal SET prunable_through = ?1").bind(1, seq).run();
    const auto deleted = database_.prepare("DELETE FROM pours WHERE seq = ?1").bind(1, seq).run();
    return deleted == 1 ? "" : "the pour isn't deleted";
}

std::vector<Probe> Prober::probes() {
    std::vector<Probe> all{
        {{.name = std::string(inferred_insert)}, [this](ProbeResult&) { return insert_samples(); }},
        {{.name = std::string(status_change), .of_agent = true},
         [this](ProbeResult&) { return set_statuses(); }},
        {{.name = "the agent's pruning", .of_agent = true},
         [this](ProbeResult&) { return prune(); }}};
    const auto add = [&](const std::string& name, const WriterStatement& statement) {
        const auto run = [this, &statement](ProbeResult& result) {
            return run_statement(statement, result);
        };
        all.push_back({{name, statement}, run});
    };
    for (const auto& statement : input_.registered) {
        add(statement.sql, statement);
    }
    for (const auto& statement : statements_of_releases()) {
        // The releases' SELECTs read only built-in columns, which no user revision can change.
        if (input_.is_exhaustive || statement.kind != WriterStatement::Kind::select) {
            add(statement.name, statement);
        }
    }
    return all;
}

void Prober::attempt(Probe& probe) {
    ProbeResult& result = probe.result;
    variant_ = 0;
    database_.exec("SAVEPOINT tapline_probe");
    result.failure = failure_of([&] { return probe.run(result); });
    if (database_.in_transaction()) {
        database_.exec("ROLLBACK TO tapline_probe; RELEASE tapline_probe");
    }
    result.outcome = result.failure.empty() ? ProbeOutcome::passed : ProbeOutcome::failed;
}

/// Returns "" if the probe is no worse than it was.
std::string find_regression(const ProbeResult& before, const ProbeResult& after) {
    if (before.outcome == ProbeOutcome::failed) {
        return {};
    }
    if (after.outcome == ProbeOutcome::failed) {
        return after.failure;
    }
    if (before.has_rows && !after.has_rows) {
        return "it no longer matches any row";
    }
    if (before.repeat_failure.empty() && !after.repeat_failure.empty()) {
        return "when it is sent again with a pour that is already in the journal: " +
               after.repeat_failure;
    }
    return {};
}

}  // namespace

ProbeInput invented_input(Database& database, std::vector<WriterStatement> registered) {
    // The newest release writes these.
    const PourValues pour{
        {"client_tx_id", Text{"7a911e00-0000-4000-8000-000000000000"}},
        {"short_id", Text{"TAPLINE0"}},
        {"card_uid", Text{"8c5efc0c"}},
        {"tap_id", std::int64_t{1}},
        {"duration_ms", std::int64_t{2900}},
        {"volume_ml", std::int64_t{250}},
        {"tail_volume_ml", std::int64_t{7}},
        {"price_cents", std::int64_t{375}},
        {"status", Text{"new"}},
        {"attempts", std::int64_t{0}},
        {"price_per_ml_at_pour", 1.5}};
    PourValues bound{
        {"start_ts", Text{"2026-02-12T18:03:11.123456+00:00"}},
        {"end_ts", Text{"2026-02-12T18:03:14.123456+00:00"}},
        {"data", Text{"{}"}},
        {"seq", Value{}},
        {"recorded_at", Value{}},
        {"legacy_status", Value{}},
        {"rowid", std::int64_t{1}},
        {"limit", std::int64_t{20}}};
    bound.insert(pour.begin(), pour.end());
    return {
        std::move(registered),
        {pour},
        std::move(bound),
        all_texts(database.prepare("SELECT lower(name) FROM pragma_table_info('pours')"))};
}

ProbeResults run_probes(Database& database, const ProbeInput& input, bool is_timed) {
    Prober prober(database, input);
    auto probes = prober.probes();
    for (Probe& probe : probes) {
        const Transaction rolled_back(database);
        if (is_timed) {
            database.set_deadline(std::chrono::steady_clock::now() + probe_time);
        }
        try {
            prober.attempt(probe);
            database.set_deadline(std::nullopt);
        } catch (const Error& error) {
            database.set_deadline(std::nullopt);
            if (error.code() == "deadline") {
                break;  // A slow trigger would hold the lock as long again for each remaining
                        // probe.
            }
            // An old table may have run out of rowids, which its upgrade cures.
            if (!input.is_exhaustive || error.kind() != ErrorKind::storage_full) {
                throw;
            }
            probe.result.is_out_of_space = true;
        }
    }
    ProbeResults results;
    for (Probe& probe : probes) {
        results.push_back(std::move(probe.result));
    }
    return results;
}

void require_finished(const ProbeResults& results) {
    for (const ProbeResult& result : results) {
        if (result.is_out_of_space) {
            throw Error(
                ErrorKind::storage_full,
                "disk_full",
                "the disk is too full for the test of the tap's writes",
                "Free some space beside the journal, then try again."
            );
        }
        if (result.outcome == ProbeOutcome::not_finished) {
            throw Error(
                ErrorKind::storage_busy,
                "probe_timeout",
                "the test of the tap's writes didn't finish in time, so the revision can't be "
                "checked",
                "Try again. If the SD card or a trigger on pours stays that slow, stop the tap's "
                "program and use --writer-stopped."
            );
        }
    }
}

void require_no_regression(
    const ProbeResult& before, const ProbeResult& after, std::string_view hint
) {
    require_finished({after});
    const std::string regression = find_regression(before, after);
    if (regression.empty()) {
        return;
    }
    const bool is_registered = after.statement && after.statement->registered;
    const std::string message = fmt::format(
        "{} worked before this migration, but fails after it: {}",
        is_registered ? fmt::format("{} ({})", after.statement->name, printable(after.name))
                      : after.name,
        printable(regression)
    );
    if (after.of_agent) {
        throw Error(
            ErrorKind::refused,
            "breaks_agent",
            message,
            "Triggers and constraints must let the agent set the statuses held, quarantined and "
            "confirmed, and delete old pours."
        );
    }
    throw Error(ErrorKind::refused, "breaks_writer", message, std::string(hint));
}

ProbeNames required_probes(const ProbeResults& before) {
    ProbeNames names;
    for (const ProbeResult& result : before) {
        if (result.outcome != ProbeOutcome::failed) {
            names.insert(result.name);
        }
    }
    return names;
}

void require_probes(Database& database, const ProbeInput& input, const ProbeNames& names) {
    Prober prober(database, input);
    for (Probe& probe : prober.probes()) {
        if (names.contains(probe.result.name)) {
            prober.attempt(probe);
            require_no_regression(
                {.name = probe.result.name, .outcome = ProbeOutcome::passed},
                probe.result,
                "Correct the revision, or change the tap's program and its statements first "
                "(tap/statements.sql or writer_statements)."
            );
        }
    }
}

}  // namespace tapline::journal
