#include "agent/journal/revisions/verify.hpp"

#include <limits>

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/stable_copy.hpp"
#include "agent/journal/revisions/chain_checks.hpp"
#include "agent/journal/revisions/probe_input.hpp"
#include "agent/journal/revisions/rehearsal_copy.hpp"
#include "agent/journal/revisions/runner.hpp"
#include "agent/journal/revisions/statements.hpp"
#include "agent/journal/schema/sql/schema_diff.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_invent_pours = R"sql(
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20)
INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml,
                   tail_volume_ml, price_cents, status, price_per_ml_at_pour)
SELECT printf('00000000-0000-4000-8000-%012d', i), printf('S%07d', i), printf('8c5efc0%d', i % 3),
       1, 2000 + 100 * i, 100 + 20 * i, i % 8, 150 + 30 * i, 'confirmed', 1.5
FROM n)sql";

Schema user_schema(Database& database) {
    auto schema = read_schema(database);
    std::erase_if(schema, [](const auto& entry) {
        return entry.first.starts_with("table _tapline");
    });
    return schema;
}

void require_schema(Database& database, const Schema& expected, std::string_view problem) {
    std::vector<std::string> differences;
    for (const auto& difference : compare_schemas(expected, user_schema(database))) {
        differences.push_back(fmt::format("{} is {}", printable(difference.object), difference.kind)
        );
    }
    if (!differences.empty()) {
        throw Error(
            ErrorKind::data,
            "downgrade_differs",
            fmt::format("{}: {}", problem, first_few(differences, 3)),
            "Make the downgrade undo exactly what the upgrade does, or declare the revision "
            "`Irreversible`. " +
                std::string(baseline_advice)
        );
    }
}

RunResult run_pass(
    Database& database, const Migration& migration, const std::vector<WriterStatement>& registered
) {
    const UserMigrateOptions options;
    return run_on_copy(
        database,
        {migration, options, registered, [] { return std::numeric_limits<Seq>::max(); }, false}
    );
}

void verify_revision(
    Database& database,
    const revision::Revision& revision,
    const std::vector<WriterStatement>& registered,
    VerifiedRevision& result
) {
    const auto up = upgrade_of(revision);
    const auto before = user_schema(database);
    const auto changes = trace_columns(database, {up, 0, up.section.statements.size()});
    for (const auto& column : user_columns(database)) {
        if (changes.sources.contains(column)) {
            continue;
        }
        if (!changes.dropped.contains(column)) {
            result.notes.push_back(
                fmt::format("pours.{} is renamed. {}", printable(column), rename_advice)
            );
        } else {
            result.notes.push_back(fmt::format(
                "pours.{} goes away, so each device waits until its tap has stopped writing it",
                printable(column)
            ));
        }
    }
    if (run_pass(database, up, registered).fills_without_batch) {
        result.notes.emplace_back(
            "it updates pours in one transaction, which fails on a large journal; use a batch step"
        );
    }
    result.passed.emplace_back("upgrade");
    if (revision.irreversible) {
        result.notes.emplace_back("it is irreversible, so a device can't roll it back");
        return;
    }
    const auto after = user_schema(database);
    // A registered statement may need this revision, so only the upgrades must keep it working.
    run_pass(
        database, {Migration::Kind::downgrade, up.entry, revision.downgrade, 0, revision.file}, {}
    );
    require_schema(database, before, "the downgrade doesn't restore the schema");
    result.passed.emplace_back("downgrade");
    run_pass(database, up, registered);
    require_schema(database, after, "the second upgrade gives another schema");
    result.passed.emplace_back("upgrade again");
}

std::vector<VerifiedRevision> verify_chain(
    Database& database,
    const std::vector<revision::Revision>& chain,
    const std::vector<WriterStatement>& registered
) {
    MigrateOptions unlimited;
    unlimited.deadline.reset();
    if (!ledger_revision(database).value_or("").starts_with('j')) {
        upgrade(database, first_journal_revision, unlimited);
    }
    require_adopted(database);
    if (database.integer("SELECT max(seq) FROM pours") == 0) {
        database.exec(sql_invent_pours);
    }
    const auto state = read_user_state(database);
    require_same_chain(state, chain);
    if (!state.unfinished.empty()) {
        throw Error(
            ErrorKind::refused,
            "half_done",
            fmt::format("journal revision {} is unfinished in this journal", state.unfinished),
            "Finish it with `tapline-agent journal upgrade` or `downgrade` first."
        );
    }
    std::vector<VerifiedRevision> results;
    for (auto i = state.applied.size(); i < chain.size(); ++i) {
        auto& result = results.emplace_back();
        result.id = chain[i].id;
        try {
            verify_revision(database, chain[i], registered, result);
        } catch (const Error& error) {
            result.failure = error;
            return results;
        }
    }
    for (const auto& probe : run_probes(database, sampled_input(database, registered), true)) {
        if (!results.empty() && probe.statement && probe.statement->registered &&
            probe.outcome != ProbeOutcome::passed) {
            results.back().notes.push_back(fmt::format(
                "{} {}: {}",
                probe.statement->name,
                probe.outcome == ProbeOutcome::failed ? "doesn't work at any of these revisions"
                                                      : "couldn't be tested in time",
                printable(probe.name)
            ));
            // A mistyped statement would protect nothing, and nobody would know.
            if (probe.statement->shipped) {
                results.back().failure = Error(
                    ErrorKind::refused,
                    "statement_fails",
                    results.back().notes.back(),
                    "Correct the statement, or write the revision that adds its columns."
                );
                results.back().notes.pop_back();
            }
        }
    }
    return results;
}

}  // namespace

std::vector<VerifiedRevision> verify_user_revisions(
    const std::vector<revision::Revision>& chain,
    const std::optional<std::filesystem::path>& file,
    const std::vector<std::string>& writer_statements,
    std::string_view shipped_sql
) {
    auto registered = read_statements(writer_statements);
    add_shipped_statements(registered, shipped_sql);
    if (!file) {
        auto invented = Database::scratch();
        invented.exec("PRAGMA legacy_alter_table=ON");
        return verify_chain(invented, chain, registered);
    }
    const auto real = real_journal_path(*file);
    require_file(real);
    become_owner(real);
    const CopyDirectory directory(real);
    Database journal(real);
    auto copy = make_rehearsal_copy(journal, directory.path());
    return verify_chain(copy, chain, registered);
}

}  // namespace tapline::journal
