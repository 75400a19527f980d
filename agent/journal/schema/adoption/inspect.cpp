#include "agent/journal/schema/adoption/inspect.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/integrity.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/file/stable_copy.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "agent/journal/schema/adoption/raise.hpp"
#include "agent/journal/schema/adoption/rehearse.hpp"
#include "agent/journal/schema/drift_log.hpp"
#include "agent/journal/schema/repair/altered_table.hpp"
#include "agent/journal/schema/repair/damage_check.hpp"
#include "agent/journal/schema/repair/own_objects.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/counted.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::journal {

namespace {

namespace fs = std::filesystem;

constexpr std::string_view magic = "SQLite format 3";
constexpr std::string_view sql_no_hashes =
    "SELECT count(*) FROM tapline_hash WHERE typeof(hash) <> 'blob' OR length(hash) <> 32";
constexpr std::string_view sql_look_adopted_through = "SELECT adopted_through FROM tapline_journal";
constexpr std::string_view sql_look_prunable = "SELECT prunable_through FROM tapline_journal";
/// Columns of a pour that never change once it is written.
constexpr std::array<std::string_view, 7> fixed_columns{
    "card_uid", "tap_id", "start_ts", "end_ts", "volume_ml", "price_cents", "data"};

constexpr std::string_view leave_alone =
    "Nothing was changed. Copy the file with its -wal and -journal before you try anything else.";

std::string first_bytes(const fs::path& file) {
    auto bytes = read_file_head(file, magic.size()).value_or("");
    bytes.resize(magic.size());
    return bytes;
}

std::vector<std::string> integrity_findings(Database& database) {
    auto findings = integrity_errors(database, CheckDepth::full);
    if (auto silent = findings.empty() ? silent_damage(database) : ""; !silent.empty()) {
        findings.push_back(std::move(silent));
    }
    // A -wal of another copy may lay pours over it, and SQLite finds every tree in order.
    if (findings.empty() && has_table(database, "tapline_hash") &&
        database.integer(sql_no_hashes) != 0) {
        findings.emplace_back("tapline_hash holds rows of another table");
    }
    return findings;
}

Database open_copy(const fs::path& copy, const fs::path& shown_as) {
    OpenOptions options;
    options.shown_as = shown_as;
    return Database(copy, options);
}

}  // namespace

std::vector<std::string> damage_of(const fs::path& file, const fs::path& shown_as) {
    try {
        Database database = open_copy(file, shown_as);
        return integrity_findings(database);
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::storage_corrupt && error.kind() != ErrorKind::storage) {
            throw;
        }
        return {error.what()};
    }
}

namespace {

[[noreturn]] void refuse_wal(const fs::path& file, Difference problem) {
    const auto what = fmt::format(
        "{} doesn't belong to {}: opening them together would lose pours",
        problem.object,
        file.string()
    );
    throw FileError(
        "foreign_wal",
        what,
        "Nothing was changed. Keep both files: some pours may be only in the -wal. Look for the "
        "-wal that matches this file, beside another copy or a backup. If the file was emptied or "
        "overwritten by accident, `tapline-agent journal salvage --dry-run` shows what both files "
        "hold.",
        {std::move(problem)}
    );
}

/// How many pours the file alone holds that are gone, or other, once its -wal is applied.
std::int64_t lost_with_wal(Database& whole, const fs::path& alone) {
    const auto together = read_table(whole, "pours");
    whole.exec(fmt::format("ATTACH {} AS alone", quote_text(alone.string())));
    const auto names =
        all_texts(whole.prepare("SELECT lower(name) FROM pragma_table_info('pours', 'alone')"));
    if (names.empty()) {
        return 0;
    }
    if (!together) {
        return whole.integer("SELECT count(*) FROM alone.pours");
    }
    std::string same;
    for (const auto column : fixed_columns) {
        const std::string name(column);
        if (std::ranges::contains(names, name) && together->columns.contains(name)) {
            same += fmt::format(" AND m.{0} IS a.{0}", name);
        }
    }
    const bool pruned = together->columns.contains("seq") && std::ranges::contains(names, "seq");
    const auto kept =
        pruned ? fmt::format(" AND a.seq > {}", whole.integer(sql_look_prunable)) : std::string{};
    const auto lost = whole.integer(fmt::format(
        "SELECT count(*) FROM alone.pours AS a WHERE a.client_tx_id IS NOT NULL{} AND NOT EXISTS "
        "(SELECT 1 FROM main.pours AS m WHERE m.client_tx_id = a.client_tx_id{})",
        kept,
        same
    ));
    // Rows without an id can't be told apart, only counted.
    const auto nameless = whole.integer(fmt::format(
        "SELECT (SELECT count(*) FROM alone.pours AS a WHERE a.client_tx_id IS NULL{}) "
        "- (SELECT count(*) FROM main.pours AS m WHERE m.client_tx_id IS NULL)",
        kept
    ));
    return lost + std::max<std::int64_t>(nameless, 0);
}

void check_wal(const fs::path& file, const StableCopy& copy) {
    const auto hot = size_or_zero(JournalPaths(copy.main()).rollback_journal());
    if (size_or_zero(copy.main()) == 0 && hot != 0) {
        refuse_wal(
            file,
            {fmt::format("file {}-journal", file.filename().string()),
             "added",
             "no -journal beside an empty file",
             fmt::format("{} bytes", hot)}
        );
    }
    if (size_or_zero(copy.wal()) == 0) {
        return;
    }
    const auto name = fmt::format("file {}-wal", file.filename().string());
    if (size_or_zero(copy.main()) == 0) {
        refuse_wal(
            file,
            {name,
             "added",
             "no -wal beside an empty file",
             fmt::format("{} bytes", size_or_zero(copy.wal()))}
        );
    }
    auto report = read_wal(copy.wal(), page_size_of(copy.main()));
    if (report.problem) {
        report.problem->object = name;
        refuse_wal(file, *std::move(report.problem));
    }
    if (report.frames == 0) {
        return;
    }
    const auto alone = copy.directory() / "alone.db";
    fs::copy_file(copy.main(), alone);
    const auto together = damage_of(copy.main(), file);
    if (!together.empty()) {
        if (damage_of(alone, file).empty()) {
            refuse_wal(
                file,
                {name,
                 "changed",
                 "a database that stays intact when this -wal is applied",
                 together.front()}
            );
        }
        return;  // damaged either way; inspect says so
    }
    std::int64_t lost = 0;
    try {
        Database whole = open_copy(copy.main(), file);
        // The ledger makes up for a program that restores the file of its connected table.
        std::error_code missing;
        lost = std::filesystem::exists(JournalPaths(file).ledger(), missing)
                   ? 0
                   : lost_with_wal(whole, alone);
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::storage_corrupt) {
            throw;
        }
        return;  // a checkpoint was cut: the file alone is half-written, and the -wal completes it
    }
    if (lost != 0) {
        refuse_wal(
            file,
            {name,
             "changed",
             "every pour that the file has without its -wal",
             fmt::format("{} missing or changed with this -wal", counted(lost, "pour"))}
        );
    }
}

[[noreturn]] void refuse_damaged(const fs::path& file, const std::vector<std::string>& findings) {
    std::vector<Difference> differences;
    differences.reserve(findings.size());
    for (const auto& finding : findings) {
        differences.push_back(
            {fmt::format("file {}", file.filename().string()), "changed", "ok", finding}
        );
    }
    throw FileError(
        "damaged",
        fmt::format("{} is damaged: {}", file.string(), findings.front()),
        fmt::format(
            "{} An adopted journal is salvaged by the running agent, or by `tapline-agent journal "
            "salvage`.",
            leave_alone
        ),
        std::move(differences)
    );
}

/// The tap would go on writing to its own table, and the agent would report that all is sent.
void refuse_other_tables(Database& database, const std::vector<Extra>& extras) {
    constexpr std::size_t fewest_columns_of_a_pour = 3;
    std::vector<std::string> names;
    std::vector<Difference> differences;
    for (const auto& extra : extras) {
        if (extra.type == "table" &&
            (read_column_info(database, extra.name).size() >= fewest_columns_of_a_pour ||
             database.integer(fmt::format("SELECT 1 FROM {} LIMIT 1", quote_name(extra.name))) != 0
            )) {
            names.push_back(extra.name);
            differences.push_back({"table " + extra.name, "added", std::nullopt, extra.sql});
        }
    }
    if (!names.empty()) {
        throw FileError(
            "pours_elsewhere",
            fmt::format(
                "{} has no table pours, but its pours may be in: {}",
                database.file().string(),
                first_few(names, 5)
            ),
            "Nothing was changed. The agent sends only the table pours. `tapline-agent journal "
            "connect` copies the program's own table into a journal instead "
            "(docs/reference/own-table.md).",
            std::move(differences)
        );
    }
}

void refuse_foreign_pours(Database& database) {
    if (const std::string encoding = database.text("PRAGMA encoding"); encoding != "UTF-8") {
        throw FileError(
            "unknown_shape",
            fmt::format(
                "{} has the encoding {}, and tapline needs UTF-8",
                database.file().string(),
                encoding
            ),
            "Nothing was changed. Stop the tap's program, and convert the file: `sqlite3 OLD .dump "
            "| sqlite3 NEW`.",
            recognise(database).differences
        );
    }
    const auto pours = read_table(database, "pours");
    if (!pours || pours->columns.contains("client_tx_id") || has_ledger(database) ||
        recognise(database).kind != Recognised::Kind::unknown) {
        return;
    }
    throw FileError(
        "unknown_shape",
        fmt::format(
            "{}: the table pours is the program's own, so the file can't be a journal",
            database.file().string()
        ),
        "Nothing was changed. Let the agent read that table with `tapline-agent journal connect` "
        "(docs/reference/own-table.md).",
        recognise(database).differences
    );
}

Inspection look(const fs::path& file, Database& database, const Rehearse& wanted) {
    Inspection result;
    refuse_foreign_pours(database);
    result.shape = recognise(database);
    if (result.shape.kind == Recognised::Kind::unknown) {
        throw FileError(
            "unknown_shape",
            fmt::format(
                "{}: table pours matches no schema that tapline knows; the nearest is {}",
                file.string(),
                result.shape.name
            ),
            is_altered(database) ? "Another program has migrated the table. The running agent "
                                   "repairs it by itself (docs/reference/tap-migrations.md)."
                                 : "Nothing was changed. Undo the differences by hand, or send "
                                   "this report (--json) to "
                                   "the developers.",
            result.shape.differences
        );
    }
    result.totals = read_totals(database);
    result.extras = read_extras(database, result.shape.name);
    if (result.shape.kind == Recognised::Kind::empty && wanted.when != Rehearsal::none &&
        !wanted.allow_other_tables) {
        refuse_other_tables(database, result.extras);
    }
    if (const auto drift = recent_drift(database)) {
        result.repaired_drift = drift->describe();
    }
    result.own_objects = own_objects(database);
    result.ledger = read_ledger(database);
    result.unfinished = has_step_leftovers(database);
    result.adopted = journal_lineage()
                         .with_descendants({std::string(first_journal_revision)})
                         .contains(result.shape.name);
    if (result.adopted) {
        result.adopted_through = database.integer(sql_look_adopted_through);
    }
    if (wanted.when == Rehearsal::always ||
        (wanted.when == Rehearsal::unless_adopted && !result.adopted)) {
        if (!result.adopted) {
            refuse_against_pours(database, result.extras);
        }
        const auto from = result.adopted ? result.shape.name : std::string(first_journal_revision);
        result.findings = rehearse(
            database,
            wanted.target.value_or(highest_for(journal_lineage(), from, wanted.central)),
            wanted.statements
        );
    }
    return result;
}

}  // namespace

Inspection inspect(const fs::path& file, const Rehearse& wanted) {
    if (!file_exists(file)) {
        Inspection nothing;
        nothing.shape = {Recognised::Kind::empty, "empty", {}};
        return nothing;
    }
    const StableCopy copy(file);
    // Before the -wal is judged by what the header says.
    if (size_or_zero(copy.main()) != 0 && !first_bytes(copy.main()).starts_with(magic)) {
        throw FileError(
            "not_a_database",
            fmt::format("{} is not an SQLite database", file.string()),
            fmt::format("Nothing was changed. {}", not_sqlite_hint),
            {{fmt::format("file {}", file.filename().string()),
              "changed",
              "header 'SQLite format 3'",
              "another header"}}
        );
    }
    check_wal(file, copy);
    const auto findings = damage_of(copy.main(), file);
    if (!findings.empty()) {
        refuse_damaged(file, findings);
    }
    Database database = open_copy(copy.main(), file);
    require_readable(database);
    return look(file, database, wanted);
}

}  // namespace tapline::journal
