#include "central/cli/support/journal_check.hpp"

#include <chrono>
#include <iostream>
#include <system_error>
#include <vector>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "common/config.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/child.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;

constexpr std::chrono::minutes agent_time_limit{10};
constexpr std::size_t max_agent_output_bytes = 4U << 20U;

/// Returns an empty path if no agent is installed.
fs::path find_agent_program() {
    std::error_code error;
    std::vector<std::string> directories =
        split_at(process_environment()("PATH").value_or(""), ':');
    // Central's package has its own copy, because the agent's package would also start a service.
    const fs::path own = fs::read_symlink("/proc/self/exe", error).parent_path();
    directories.insert(
        directories.begin(),
        {(own.parent_path() / "libexec/tapline-central").string(), own.string()}
    );
    for (const std::string& directory : directories) {
        fs::path agent = fs::path(directory) / "tapline-agent";
        if (agent.is_absolute() && fs::is_regular_file(agent, error) &&
            ::access(agent.c_str(), X_OK) == 0) {
            return agent;
        }
    }
    return {};
}

void note_untested(JournalCheck& check, const std::string& reason, const fs::path& directory) {
    check.untested = Error(
        ErrorKind::refused,
        "journal_untested",
        "the journal revisions are valid files, but their SQL was not checked, because " + reason,
        "make this command work here: tapline-agent journal verify --dir " +
            in_shell_quotes(directory.string())
    );
    check.summary += fmt::format(
        "WARNING, NOT TESTED: {}\n  What to do: {}\n",
        check.untested->what(),
        check.untested->hint()
    );
}

Error error_from_agent(ErrorKind kind, const nlohmann::json& error) {
    return {
        kind,
        error.at("kind").get<std::string>(),
        error.at("message").get<std::string>(),
        error.at("hint").get<std::string>()};
}

void add_agent_report(JournalCheck& check, const nlohmann::json& report) {
    for (const nlohmann::json& result : report.at("revisions")) {
        const auto id = result.at("id").get<std::string>();
        check.summary +=
            fmt::format("{} (journal): {}\n", id, result.at("summary").get<std::string>());
        for (const nlohmann::json& note : result.at("notes")) {
            check.summary += fmt::format("  note: {}\n", note.get<std::string>());
        }
        if (!result.at("error").is_null()) {
            check.failure = error_from_agent(ErrorKind::refused, result.at("error"));
            check.summary += fmt::format("  What to do: {}\n", check.failure->hint());
        }
    }
    check.sql_verified = report.at("passed").get<bool>();
}

void verify_with_agent(
    JournalCheck& check,
    const fs::path& agent,
    const fs::path& directory,
    const std::string& writer_sql
) {
    std::vector<std::string> arguments{
        agent.string(), "journal", "verify", "--json", "--dir=" + directory.string()};
    if (!writer_sql.empty()) {
        arguments.push_back("--writer-sql=" + writer_sql);
    }
    const ChildEnd end = run_tool(arguments, agent_time_limit, max_agent_output_bytes);
    try {
        const nlohmann::json report = parse_json(end.out);
        if (!report.contains("error")) {
            add_agent_report(check, report);
        } else if (report.at("error").at("kind") == "config") {
            note_untested(check, "the agent can't read its settings here", directory);
        } else {
            const bool is_usage = end.exit_code == exit_code(ErrorKind::usage);
            throw error_from_agent(
                is_usage ? ErrorKind::usage : ErrorKind::refused, report.at("error")
            );
        }
    } catch (const nlohmann::json::exception&) {
        throw Error(
            ErrorKind::data,
            "agent_failed",
            fmt::format(
                "{} gave no report ({}) {}",
                agent.string(),
                end.late ? "timed out" : fmt::format("exit code {}", end.exit_code),
                printable(end.err, 300)
            ),
            "run it yourself: tapline-agent journal verify --dir " +
                in_shell_quotes(directory.string())
        );
    }
}

}  // namespace

JournalCheck verify_journal_revisions(const fs::path& directory, const std::string& writer_sql) {
    JournalCheck check;
    check.revisions = revision::read_journal_lineage(directory);
    if (check.revisions.lineage.empty()) {
        check.summary = "journal: no revisions\n";
        return check;
    }
    for (const std::string& id :
         revision::check_required_central(check.revisions.lineage, directory)) {
        check.summary += fmt::format(
            "journal: 'Requires Central: {}' was not checked, because the directory has no "
            "PostgreSQL revisions\n",
            id
        );
    }
    if (const fs::path agent = find_agent_program(); agent.empty()) {
        note_untested(check, "tapline-agent isn't installed here", directory);
    } else {
        verify_with_agent(check, agent, directory, writer_sql);
    }
    if (check.untested) {
        // Scripts often discard stdout, or read only a part of the JSON.
        std::cerr << "warning: the journal revisions were NOT TESTED, so production would refuse "
                     "them here\n";
    }
    return check;
}

JournalCheck check_journal_revisions(const fs::path& directory, const std::string& writer_sql) {
    JournalCheck check = verify_journal_revisions(directory, writer_sql);
    if (check.failure) {
        throw Error(*check.failure);
    }
    return check;
}

nlohmann::ordered_json journal_check_json(const JournalCheck& check) {
    nlohmann::ordered_json body{
        {"revisions", revision::ids_of(check.revisions)},
        {"sql_verified", check.sql_verified},
        {"summary", check.summary},
        {"error", nullptr}};
    if (const auto& failure = check.failure) {
        body["error"] = {
            {"kind", failure->code()}, {"message", failure->what()}, {"hint", failure->hint()}};
    }
    return body;
}

void add_writer_sql_option(Command& command, std::string& writer_sql) {
    command
        .add_option(
            "--writer-sql",
            writer_sql,
            "the tap program's SQL, which journal revisions must not break"
        )
        ->type_name("FILE");
}

}  // namespace tapline::cli
