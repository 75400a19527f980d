#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/journal/journal_user_revisions.hpp"
#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/cli/support/writer_sql.hpp"
#include "agent/journal/check.hpp"
#include "agent/journal/revisions/verify.hpp"
#include "common/revision/retirement.hpp"
#include "common/revision/tap_statements.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

struct VerifyArguments {
    std::string file;
    std::string directory;
    bool json = false;
    WriterSql writer_sql;
};

std::string verified_summary(const journal::VerifiedRevision& result) {
    if (!result.failure) {
        return "passed " + joined(result.passed);
    }
    const std::string before = result.passed.empty() ? "" : " after " + joined(result.passed);
    return fmt::format("failed{} ({}): {}", before, result.failure->code(), result.failure->what());
}

nlohmann::json verified_json(const journal::VerifiedRevision& result) {
    nlohmann::json body{
        {"id", result.id},
        {"passed", result.passed},
        {"summary", verified_summary(result)},
        {"notes", result.notes},
        {"error", nullptr}};
    if (const auto& failure = result.failure) {
        body["error"] = {
            {"kind", failure->code()},
            {"message", fmt::format("journal revision {}: {}", result.id, failure->what())},
            {"hint", failure->hint()}};
    }
    return body;
}

void print_verified(const journal::VerifiedRevision& result) {
    print_safely("{}: {}\n", result.id, verified_summary(result));
    for (const std::string& note : result.notes) {
        print_safely("  note: {}\n", note);
    }
    if (result.failure) {
        print_safely("  What to do: {}\n", result.failure->hint());
    }
}

int run_verify(const VerifyArguments& arguments) {
    const revision::Lineage chain = read_revision_directory(arguments.directory);
    const auto statements = writer_statements(arguments.writer_sql);
    const std::string shipped_sql = revision::read_tap_statements(arguments.directory);
    std::optional<std::filesystem::path> file;
    if (!arguments.file.empty()) {
        file = arguments.file;
        // This refuses damage or a foreign -wal before SQLite opens the file itself.
        static_cast<void>(journal::current(*file));
    }
    auto results = journal::verify_user_revisions(chain.revisions(), file, statements, shipped_sql);
    const bool passed = results.empty() || !results.back().failure;
    auto list = nlohmann::json::array();
    for (journal::VerifiedRevision& result : results) {
        if (const auto& each = chain.at(result.id);
            each.upgrade.statements.empty() && revision::retired_column(each).empty()) {
            result.notes.emplace_back("its upgrade has no SQL yet");
        }
        list.push_back(verified_json(result));
        if (!arguments.json) {
            print_verified(result);
        }
    }
    if (arguments.json) {
        print_json({{"passed", passed}, {"revisions", list}});
    } else if (results.empty()) {
        print_safely("{} has all these revisions already; nothing was tested.\n", arguments.file);
    } else if (results.back().id != chain.heads().front()) {
        print_safely("The later revisions weren't tested.\n");
    }
    return passed ? 0 : 1;
}

}  // namespace

void add_journal_verify(Command& journal_commands, int& exit_code) {
    const auto arguments = std::make_shared<VerifyArguments>();
    Command* command = journal_commands.add_subcommand(
        "verify", "Test your own revisions up, down and up again on a scratch journal"
    );
    add_journal_file(*command, arguments->file, "Test on a copy of this journal")->required(false);
    add_revision_directory(*command, arguments->directory)->required();
    command->add_flag("--json", arguments->json, "Print one JSON object");
    add_writer_sql(*command, arguments->writer_sql);
    command->footer(
        {.examples =
             {"tapline-agent journal verify --dir migrations --writer-sql tap.sql",
              "tapline-agent journal verify --dir migrations local_journal.db"},
         .notes = "Changes nothing. Exits 1 if a revision fails."}
    );
    command->callback(verb_callback(arguments, exit_code, run_verify));
}

}  // namespace tapline::cli
