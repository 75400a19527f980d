#include "agent/journal/revisions/write_probe.hpp"

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/revisions/column_values.hpp"
#include "agent/journal/revisions/sandbox.hpp"
#include "agent/journal/schema/adoption/rehearse.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/test_pour.hpp"

namespace tapline::journal {

namespace {

constexpr int sampled_pours = 3;

constexpr std::string_view sql_written_columns =
    "SELECT lower(name) FROM pragma_table_info('pours') WHERE lower(name) NOT IN "
    "('seq', 'status', 'attempts', 'recorded_at', 'legacy_status')";
constexpr std::string_view sql_newest_pours =
    "SELECT {} FROM pours WHERE card_uid IS NOT ?1 ORDER BY seq DESC LIMIT {}";
/// The excluded values repeat in real life, so a unique index on them alone must fail the probe.
constexpr std::string_view sql_unique_columns =
    "SELECT DISTINCT lower(c.name) FROM pragma_index_list('pours') AS i, "
    "pragma_index_info(i.name) AS c WHERE i.\"unique\" AND lower(c.name) NOT IN ('card_uid', "
    "'tap_id', 'duration_ms', 'volume_ml', 'tail_volume_ml', 'price_cents', "
    "'price_per_ml_at_pour', 'status', 'attempts')";

using PourValues = std::map<std::string, Value>;
/// Why a probe failed; empty if it passed.
using ProbeFailure = std::string;

struct Probe {
    std::string name;
    bool of_agent = false;
    std::function<ProbeFailure()> run;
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

/// The releases' SELECTs are left out: they read only built-in columns, which can't change.
std::vector<WriterStatement> read_release_writes() {
    std::vector<WriterStatement> writes;
    for (const auto& release : release_statements) {
        auto statement = read_statement(std::string(release.name), std::string(release.sql));
        if (statement.kind != WriterStatement::Kind::select) {
            writes.push_back(std::move(statement));
        }
    }
    return writes;
}

class Prober {
  public:
    Prober(Database& database, const std::vector<WriterStatement>& registered);

    /// The probes refer to this object.
    [[nodiscard]] std::vector<Probe> probes();
    /// A trigger's RAISE(ROLLBACK) also ends the caller's transaction.
    [[nodiscard]] ProbeFailure attempt(const Probe& probe);

  private:
    void read_samples();
    [[nodiscard]] PourValues new_pour(PourValues values);
    Seq insert(const PourValues& values);
    ProbeFailure insert_samples();
    ProbeFailure run_statement(const WriterStatement& statement);
    ProbeFailure set_statuses();
    ProbeFailure prune();

    Database& database_;
    const std::vector<WriterStatement>& registered_;
    std::vector<std::string> unique_;
    std::vector<PourValues> samples_;  ///< newest first, never empty
    PourValues bound_;                 ///< a value for each column
    int variant_ = 0;
};

Prober::Prober(Database& database, const std::vector<WriterStatement>& registered)
    : database_(database),
      registered_(registered),
      unique_(all_texts(database.prepare(sql_unique_columns))),
      bound_(plausible_values()) {
    bound_["client_tx_id"] = Text{"7a911e00-0000-4000-8000-000000000000"};
    bound_["seq"] = Value{};
    read_samples();
    if (samples_.empty()) {
        auto& invented = samples_.emplace_back();
        for (const char* column :
             {"client_tx_id",
              "short_id",
              "card_uid",
              "tap_id",
              "duration_ms",
              "volume_ml",
              "price_cents",
              "price_per_ml_at_pour"}) {
            invented[column] = bound_.at(column);
        }
    }
    for (const auto& column : user_columns(database)) {
        auto row = database.prepare("SELECT " + default_of(database, column));
        bound_[column] = row.step() ? row.value(0) : Value{};
    }
    for (const auto& [column, value] : samples_.front()) {
        bound_[column] = value;
    }
}

void Prober::read_samples() {
    const auto used = columns_in_use(database_);
    std::vector<std::string> columns;
    std::vector<std::string> quoted;
    for (const auto& column : all_texts(database_.prepare(sql_written_columns))) {
        if (is_builtin_column(column) || used.contains(column)) {
            columns.push_back(column);
            quoted.push_back(quote_name(column));
        }
    }
    auto row = database_.prepare(fmt::format(sql_newest_pours, joined(quoted), sampled_pours));
    row.bind(1, test_card_uid);
    while (row.step()) {
        auto& sample = samples_.emplace_back();
        sample["status"] = Text{"new"};
        for (std::size_t i = 0; i < columns.size(); ++i) {
            if (!row.is_null(static_cast<int>(i))) {
                sample[columns[i]] = row.value(static_cast<int>(i));
            }
        }
    }
}

PourValues Prober::new_pour(PourValues values) {
    ++variant_;
    for (auto& [column, value] : values) {
        if (!has_item(unique_, column)) {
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

/// Returns 0 if a trigger or a conflict clause has discarded the pour.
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
    return statement.run() == 1 ? database_.integer("SELECT max(seq) FROM pours") : 0;
}

ProbeFailure Prober::insert_samples() {
    // The newest goes in twice, so that even an empty journal shows a conflict between two pours.
    for (std::size_t i = 0; i <= samples_.size(); ++i) {
        if (insert(new_pour(samples_[i == 0 ? 0 : i - 1])) == 0) {
            return "the pour isn't stored";
        }
    }
    return {};
}

ProbeFailure Prober::run_statement(const WriterStatement& statement) {
    auto values = new_pour(bound_);
    // Any other SELECT or UPDATE may scan the whole journal under the lock, so it is only compiled.
    const bool updates_one = statement.kind == WriterStatement::Kind::update &&
                             has_item(statement.columns, "client_tx_id");
    if (updates_one) {
        auto pour = new_pour(samples_.front());
        pour["client_tx_id"] = values["client_tx_id"];
        insert(pour);
    }
    const auto columns =
        statement.positional
            ? all_texts(database_.prepare("SELECT lower(name) FROM pragma_table_info('pours')"))
            : statement.columns;
    const Fence fence(database_);
    try {
        auto prepared = database_.prepare(statement.sql);
        if (!updates_one && statement.kind != WriterStatement::Kind::insert) {
            return {};
        }
        const auto parameters = static_cast<std::size_t>(prepared.parameter_count());
        for (std::size_t i = 0; i < parameters && i < columns.size(); ++i) {
            prepared.bind(static_cast<int>(i) + 1, values[columns[i]]);
        }
        return prepared.run() > 0 || (updates_one && statement.registered) ? ""
                                                                           : "it has no effect";
    } catch (const Error&) {
        if (fence.refused().empty()) {
            throw;
        }
    }
    return fence.refused() + " isn't allowed";
}

ProbeFailure Prober::set_statuses() {
    auto update = database_.prepare("UPDATE pours SET status = ?2 WHERE seq = ?1");
    const std::vector<std::vector<std::string_view>> histories{
        {"confirmed"}, {"held", "confirmed"}, {"quarantined", "held", "quarantined", "confirmed"}};
    for (const auto& statuses : histories) {
        const Seq seq = insert(new_pour(samples_.front()));
        for (const auto status : statuses) {
            if (update.bind(1, seq).bind(2, status).run() != 1) {
                return fmt::format("a pour doesn't become `{}`", status);
            }
        }
    }
    return {};
}

ProbeFailure Prober::prune() {
    const Seq seq = insert(new_pour(samples_.front()));
    database_.prepare("UPDATE pours SET status = 'confirmed' WHERE seq = ?1").bind(1, seq).run();
    insert(new_pour(samples_.front()));  // the newest pour is never pruned
    database_.prepare("UPDATE tapline_journal SET prunable_through = ?1").bind(1, seq).run();
    const auto deleted = database_.prepare("DELETE FROM pours WHERE seq = ?1").bind(1, seq).run();
    return deleted == 1 ? "" : "the pour isn't deleted";
}

std::vector<Probe> Prober::probes() {
    std::vector<Probe> all{
        {std::string(inferred_insert), false, [this] { return insert_samples(); }},
        {std::string(status_change), true, [this] { return set_statuses(); }},
        {"the agent's pruning", true, [this] { return prune(); }}};
    static const auto release_writes = read_release_writes();
    for (const auto* statements : {&registered_, &release_writes}) {
        for (const auto& statement : *statements) {
            const auto& name = statement.registered ? statement.sql : statement.name;
            all.push_back({name, false, [this, &statement] { return run_statement(statement); }});
        }
    }
    return all;
}

ProbeFailure Prober::attempt(const Probe& probe) {
    ProbeFailure failure;
    variant_ = 0;
    database_.exec("SAVEPOINT tapline_probe");
    try {
        failure = probe.run();
    } catch (const Error& error) {
        if (!is_sql_error(error)) {
            throw;
        }
        failure = reason_of(database_, error);
        if (failure.empty()) {
            failure = "a trigger refuses it";
        }
    }
    if (database_.in_transaction()) {
        database_.exec("ROLLBACK TO tapline_probe; RELEASE tapline_probe");
    }
    return failure;
}

}  // namespace

ProbeResults run_probes(
    Database& database, const std::vector<WriterStatement>& registered, bool is_timed
) {
    Prober prober(database, registered);
    const auto probes = prober.probes();
    ProbeResults results;
    for (const auto& probe : probes) {
        results[probe.name] = ProbeOutcome::not_finished;
    }
    for (const auto& probe : probes) {
        const Transaction transaction(database);
        if (is_timed) {
            database.set_deadline(std::chrono::steady_clock::now() + probe_time);
        }
        try {
            results[probe.name] =
                prober.attempt(probe).empty() ? ProbeOutcome::passed : ProbeOutcome::failed;
            database.set_deadline(std::nullopt);
        } catch (const Error& error) {
            database.set_deadline(std::nullopt);
            if (error.code() != "deadline") {
                throw;
            }
            // A slow trigger would hold the lock as long again for each remaining probe.
            break;
        }
    }
    return results;
}

void require_finished(const ProbeResults& results) {
    for (const auto& entry : results) {
        if (entry.second == ProbeOutcome::not_finished) {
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

ProbeNames required_probes(const ProbeResults& before) {
    ProbeNames names;
    for (const auto& [name, outcome] : before) {
        if (outcome != ProbeOutcome::failed) {
            names.insert(name);
        }
    }
    return names;
}

void require_probes(
    Database& database, const std::vector<WriterStatement>& registered, const ProbeNames& names
) {
    Prober prober(database, registered);
    for (const auto& probe : prober.probes()) {
        const auto failure = names.contains(probe.name) ? prober.attempt(probe) : ProbeFailure();
        if (failure.empty()) {
            continue;
        }
        throw Error(
            ErrorKind::refused,
            probe.of_agent ? "breaks_agent" : "breaks_writer",
            fmt::format(
                "{} worked before this migration, but fails after it: {}",
                printable(probe.name),
                printable(failure)
            ),
            probe.of_agent ? "Triggers and constraints must let the agent set the statuses held, "
                             "quarantined and confirmed, and delete old pours."
                           : "Correct the revision, or change the tap's program and its "
                             "writer_statements first."
        );
    }
}

void save_probes(Database& database, const ProbeNames& names) {
    database.exec("CREATE TABLE IF NOT EXISTS _tapline_user_probe (name TEXT NOT NULL)");
    database.exec("DELETE FROM _tapline_user_probe");
    auto insert = database.prepare("INSERT INTO _tapline_user_probe (name) VALUES (?1)");
    for (const auto& name : names) {
        insert.bind(1, name).run();
    }
}

ProbeNames saved_probes(Database& database) {
    if (!has_table(database, "_tapline_user_probe")) {
        return {};
    }
    const auto names = all_texts(database.prepare("SELECT name FROM _tapline_user_probe"));
    return {names.begin(), names.end()};
}

}  // namespace tapline::journal
