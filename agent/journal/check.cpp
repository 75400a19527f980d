#include "agent/journal/check.hpp"

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/probe.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/schema/adoption/inspect.hpp"
#include "agent/journal/schema/adoption/raise.hpp"
#include "agent/journal/schema/drift_log.hpp"
#include "agent/journal/schema/repair/own_objects.hpp"
#include "agent/journal/schema/sql/compare_texts.hpp"
#include "common/system/shell.hpp"

namespace tapline::journal {

namespace {

/// What the tap or the agent then writes fails with the trigger's error.
void take_broken_triggers(CheckReport& report) {
    for (const auto& extra : report.extras) {
        const bool breaks = !extra.against_pours.empty();
        if (extra.type == "trigger" && (!extra.works || breaks)) {
            const auto* expected = breaks ? "a trigger that doesn't change or delete pours"
                                          : "a trigger that compiles";
            report.problem = "broken_trigger";
            report.differences.push_back({"trigger " + extra.name, "broken", expected, extra.sql});
        }
    }
}

std::string advice_for(const CheckReport& report, const std::filesystem::path& file) {
    if (report.problem == "drift") {
        return "Somebody changed tapline's own tables or triggers by hand. The agent restores its "
               "triggers by itself; stop the agent and undo the other changes.";
    }
    if (report.problem == "broken_trigger") {
        return "Somebody added a trigger that fails, or will fail as soon as it has pours to "
               "delete or change. The statement that fires the trigger then fails too, so pours "
               "can't be written or can't be marked as sent. DROP the trigger, or fix what it "
               "refers to.";
    }
    if (report.problem == "positional_insert") {
        return "Name the columns in the tap's own INSERT. Otherwise the INSERT fails when a "
               "revision adds a column.";
    }
    if (report.problem == "positional_select") {
        return "Name the columns in the tap's own SELECT: otherwise the order of its values "
               "changes when the journal is adopted or a later revision changes the table.";
    }
    if (report.problem == "reads_before_write") {
        return "Make the tap's program start that transaction with BEGIN IMMEDIATE: if another "
               "program commits between the SELECT and the write, SQLite refuses the write at "
               "once, whatever the time-out.";
    }
    if (report.problem == "statement_fails") {
        return "That SQL statement fails on this journal: fix it in the tap's program or in "
               "writer_statements of agent.toml.";
    }
    if (report.unfinished) {
        return fmt::format(
            "A migration in steps was interrupted or is under way. No pour is missing, and the tap "
            "works. To resume the migration, stop the agent and run `tapline-agent journal {} {}`.",
            report.adopted ? "upgrade" : "adopt",
            in_shell_quotes(file.string())
        );
    }
    if (!report.repaired_drift.empty()) {
        return fmt::format(
            "The journal works, but had drift: {}. {}", report.repaired_drift, drift_advice
        );
    }
    if (report.adopted) {
        return "Nothing: the journal has no problems.";
    }
    return fmt::format("Run `tapline-agent journal adopt {}`.", in_shell_quotes(file.string()));
}

std::filesystem::path existing_as_owner(const std::filesystem::path& file) {
    auto real = real_journal_path(file);
    require_file(real);
    become_owner(real);
    return real;
}

/// A journal of ours is only read. Any other file is copied first, so that it stays as it is.
Inspection shape_and_ledger(const std::filesystem::path& file) {
    const auto real = existing_as_owner(file);
    if (is_adopted(real)) {
        Database database = open_to_look(real);
        Inspection found;
        found.shape = recognise(database);
        if (found.shape.kind != Recognised::Kind::unknown) {
            found.ledger = read_ledger(database);
            return found;
        }
    }
    return inspect(real, {});
}

}  // namespace

CheckReport check(
    const std::filesystem::path& file, const std::vector<std::string>& writer_statements
) {
    const auto real = existing_as_owner(file);
    CheckReport report;
    const auto registered = read_statements(writer_statements);
    try {
        Rehearse wanted{registered.empty() ? Rehearsal::unless_adopted : Rehearsal::always};
        wanted.central = read_central_word(real).revision;
        wanted.statements = registered;
        auto inspection = inspect(real, wanted);
        report.recognised = inspection.shape.name;
        report.adopted = inspection.adopted;
        report.unfinished = inspection.unfinished;
        report.repaired_drift = std::move(inspection.repaired_drift);
        report.totals = std::move(inspection.totals);
        report.extras = std::move(inspection.extras);
        if (inspection.adopted) {
            report.differences =
                compare_texts(expected_objects(report.recognised), inspection.own_objects);
            report.problem = report.differences.empty() ? "" : "drift";
        }
        if (report.problem.empty() && inspection.adopted) {
            take_broken_triggers(report);
        }
        const auto& findings = inspection.findings;
        if (report.problem.empty() && !findings.empty()) {
            report.problem = !positional_inserts(registered).empty()     ? "positional_insert"
                             : !positional_selects(registered).empty()   ? "positional_select"
                             : !writes_after_reading(registered).empty() ? "reads_before_write"
                                                                         : "statement_fails";
        }
        report.differences.insert(report.differences.end(), findings.begin(), findings.end());
        report.advice = advice_for(report, real);
    } catch (const FileError& error) {
        report.problem = error.code();
        report.differences = error.differences();
        report.advice = error.hint();
    } catch (const Error& error) {
        if (error.code() != "breaks_writer") {
            throw;
        }
        report.problem = error.code();
        report.differences = {
            {"table pours",
             "changed",
             "every statement of the tap works after the upgrade",
             error.what()}};
        report.advice = error.hint();
    }
    return report;
}

Current current(const std::filesystem::path& file) {
    return {shape_and_ledger(file).shape.name, journal_lineage().heads().front()};
}

std::vector<LogEntry> history(const std::filesystem::path& file) {
    return shape_and_ledger(file).ledger;
}

}  // namespace tapline::journal
