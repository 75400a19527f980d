#include "agent/journal/schema/adoption/rehearse.hpp"

#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/file/stable_copy.hpp"
#include "agent/journal/schema/probe/write_probe.hpp"
#include "agent/journal/schema/schema.hpp"
#include "agent/journal/schema/sql/fence.hpp"
#include "common/log.hpp"

namespace tapline::journal {

namespace {

[[noreturn]] void refuse_registered(
    const Database& database,
    const WriterStatement& statement,
    std::string code,
    std::string_view why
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

/// Refuses a registered statement that goes beyond the Fence's limits.
ProbeResults probe_copy(Database& copy, const ProbeInput& input) {
    ProbeResults results = run_probes(copy, input, false);
    for (const ProbeResult& result : results) {
        if (!result.statement || !result.statement->registered) {
            continue;
        }
        if (result.is_forbidden) {
            refuse_registered(
                copy, *result.statement, "writer_sql_forbidden", "is refused: " + result.failure
            );
        }
        if (result.is_out_of_space) {
            const auto why = fmt::format(
                "would make the file more than {} pages larger, which isn't allowed", fenced_pages
            );
            refuse_registered(copy, *result.statement, "writer_sql_forbidden", why);
        }
        if (result.outcome == ProbeOutcome::not_finished) {
            const auto why = fmt::format("takes longer than {} ms", fenced_time.count());
            refuse_registered(copy, *result.statement, "writer_sql_slow", why);
        }
    }
    return results;
}

/// The newest release and the agent must work with the upgraded file, whatever worked before.
void require_usable(const Database& copy, const ProbeResults& results) {
    for (const ProbeResult& result : results) {
        if (result.outcome == ProbeOutcome::passed) {
            continue;
        }
        if (result.name == inferred_insert) {
            throw FileError(
                "unknown_shape",
                fmt::format(
                    "{}: the tap's program couldn't write to the upgraded file: {}",
                    copy.file().string(),
                    result.failure
                ),
                "A trigger or index that somebody added blocks the upgrade: drop it, then run this "
                "again.",
                {{"table pours", "changed", "the newest release's INSERT works", result.failure}}
            );
        }
        if (result.name == status_change) {
            throw FileError(
                "unknown_shape",
                fmt::format(
                    "{}: the agent couldn't mark pours: {}", copy.file().string(), result.failure
                ),
                "Nothing was changed. A trigger that somebody added must accept the statuses "
                "`held`, `quarantined` and `confirmed`: change or drop it, then run this again.",
                {{"table pours", "changed", "the agent's UPDATE works", result.failure}}
            );
        }
    }
}

/// What fails here would fail on the live file: somebody's table, view or trigger is in the way.
void rehearse_upgrade(Database& database, std::string_view target) {
    MigrateOptions options;
    options.deadline.reset();
    // Nobody waits for the lock of a copy.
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

std::vector<Difference> findings_of(
    const std::vector<WriterStatement>& registered, const ProbeResults& after
) {
    auto findings = positional_inserts(registered);
    for (const auto& more : {positional_selects(registered), writes_after_reading(registered)}) {
        findings.insert(findings.end(), more.begin(), more.end());
    }
    for (const ProbeResult& result : after) {
        if (!result.statement || !result.statement->registered) {
            continue;
        }
        const WriterStatement& statement = *result.statement;
        const auto add = [&](const char* expected, const std::string& failure) {
            findings.push_back(
                {statement.name, "changed", expected, printable(statement.sql) + ": " + failure}
            );
        };
        if (result.outcome == ProbeOutcome::failed) {
            add("a statement that works", result.failure);
        } else if (statement.may_repeat && !result.repeat_failure.empty()) {
            add("a pour that already exists is skipped", result.repeat_failure);
        }
    }
    return findings;
}

}  // namespace

std::vector<Difference> rehearse(
    Database& copy, std::string_view target, const std::vector<WriterStatement>& registered
) {
    // Both runs share it, because a positional INSERT keeps the order of the table that it knows.
    ProbeInput input = invented_input(copy, registered);
    input.is_exhaustive = true;
    // The file's own triggers must accept these, so they are only a small pour and its usual paths.
    input.samples.front()["volume_ml"] = std::int64_t{100};
    input.samples.front()["price_cents"] = std::int64_t{150};
    input.status_histories = {{"confirmed"}, {"held", "confirmed"}, {"held", "quarantined"}};
    const ProbeResults before = probe_copy(copy, input);
    rehearse_upgrade(copy, target);
    const ProbeResults after = probe_copy(copy, input);
    require_finished(after);
    if (has_column(copy, "pours", "seq")) {
        require_usable(copy, after);
    }
    const std::string hint = fmt::format(
        "Nothing was changed in {}. If the tap's program still runs this statement, change the "
        "program first. Otherwise remove the statement from writer_statements in agent.toml.",
        copy.file().string()
    );
    for (std::size_t i = 0; i < after.size(); ++i) {
        require_no_regression(before[i], after[i], hint);
    }
    return findings_of(registered, after);
}

Database open_scratch_copy(Database& journal, const std::filesystem::path& directory) {
    const auto file = directory / "journal.db";
    journal.prepare("VACUUM INTO ?1").bind(1, file.string()).run();
    OpenOptions options;
    options.shown_as = journal.file();
    Database copy(file, options);
    copy.exec("PRAGMA synchronous=OFF");
    return copy;
}

std::vector<Difference> rehearse_open(
    Database& live, std::string_view target, const std::vector<WriterStatement>& registered
) {
    const CopyDirectory directory(live.file());
    Database copy = open_scratch_copy(live, directory.path());
    return rehearse(copy, target, registered);
}

}  // namespace tapline::journal
