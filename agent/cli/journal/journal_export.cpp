#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/cli/support/whole_file.hpp"
#include "agent/journal/export.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/own_table/follower.hpp"
#include "agent/own_table/location.hpp"
#include "agent/salvage/repaired_copy.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

using nlohmann::json;

constexpr std::int64_t highest_seq = std::int64_t{1} << 53U;

struct ExportArguments {
    std::string file;
    std::string output;
    std::int64_t from = 0;
    bool all = false;
    bool json = false;
};

std::string fill_export(
    const ExportArguments& arguments, const std::filesystem::path& file, const Put& put
) {
    const auto journal = journal::JournalReader::look(file);
    const auto identity = journal->identity();
    auto first = arguments.all ? journal::first_kept(identity) : journal::first_to_export(identity);
    if (arguments.from > 0) {
        first = arguments.from;
    }
    const auto end = journal::write_export(*journal, first, put);
    const json said{
        {"journal_id", identity.journal_id},
        {"epoch", identity.epoch},
        {"first_seq", first},
        {"last_seq", end.last_seq},
        {"rows", end.rows},
        {"batches", end.batches},
        {"sha256", to_hex(end.sha256)}};
    return exact_json_text(said);
}

std::string export_from_copy(const ExportArguments& arguments, const Error& cause, const Put& put) {
    std::optional<salvage::RepairedCopy> copy;
    try {
        copy.emplace(arguments.file);
    } catch (const Error& error) {
        // Other errors would name a temporary file.
        throw Error(error.kind() == ErrorKind::storage_full ? error : cause);
    }
    print_safely(stderr, "{}; exporting from a repaired copy\n", printable(cause.what()));
    return fill_export(arguments, copy->path(), put);
}

std::string export_to_output(const ExportArguments& arguments) {
    const bool packed = arguments.output.ends_with(".gz") || arguments.output.ends_with(".tgz");
    try {
        return write_whole_file(arguments.output, packed, [&](const Put& put) {
            if (arguments.output == "-") {
                // Standard output can't start again, so damage must be found before the first line.
                fill_export(arguments, arguments.file, [](std::string_view) {});
            }
            return fill_export(arguments, arguments.file, put);
        });
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::storage_corrupt && error.code() != "sqlite" &&
            error.code() != "newer_revision" && error.code() != "unreadable_schema") {
            throw;
        }
        return write_whole_file(arguments.output, packed, [&](const Put& put) {
            return export_from_copy(arguments, error, put);
        });
    }
}

/// Copies the rows that a stopped agent hasn't read. On another Pi's card, the link to the
/// program's file would lead to this machine's.
void read_connected_table(const std::string& journal) {
    const std::string file = own_table::program_file_of(journal);
    std::error_code missing;
    if (file == journal ||
        !std::filesystem::equivalent(journal_named(file, {}), journal, missing)) {
        return;
    }
    try {
        const journal::AsOwner as_owner(journal);
        own_table::Follower(journal, system_clock()).catch_up();
    } catch (const Error& error) {
        print_safely(stderr, "Warning: the table's newest rows may be missing: {}\n", error.what());
    }
}

int run_export(const ExportArguments& arguments) {
    read_connected_table(arguments.file);
    auto said = parse_json(export_to_output(arguments));
    const auto rows = said.at("rows").get<std::int64_t>();
    said["file"] = rows > 0 ? json(arguments.output) : json(nullptr);
    if (arguments.output == "-") {
        return 0;
    }
    if (arguments.json) {
        print_json(said);
    } else if (rows == 0) {
        print_safely(
            "No pour {}; no file was written.\n",
            arguments.from > 0 ? fmt::format("has a seq of {} or higher", arguments.from)
                               : "is waiting to be sent to central"
        );
    } else {
        print_safely(
            "{}: {}, seq {} to {} of journal {}, epoch {}\n  sha256 {}\n"
            "  Take it to central and run `tapline-central import {}`; the journal stays as it "
            "is.\n",
            arguments.output,
            counted(rows, "pour"),
            said.at("first_seq").get<std::int64_t>(),
            said.at("last_seq").get<std::int64_t>(),
            said.at("journal_id").get<std::string>(),
            said.at("epoch").get<std::int64_t>(),
            said.at("sha256").get<std::string>(),
            in_shell_quotes(arguments.output)
        );
    }
    return 0;
}

}  // namespace

void add_journal_export(Command& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<ExportArguments>();
    auto* verb = journal_verbs.add_subcommand(
        "export", "Write pours that central doesn't have to a file for `tapline-central import`"
    );
    add_optional_journal(*verb, arguments->file);
    verb->add_option(
            "-o,--output", arguments->output, "The output file; .gz is compressed; - for stdout"
    )
        ->required();
    auto* from = verb->add_option("--from-seq", arguments->from, "Begin at this seq")
                     ->in_range(std::int64_t{1}, highest_seq);
    verb->add_flag("--all", arguments->all, "Include pours that central already has, unless pruned")
        ->excludes(from);
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    verb->footer(
        {.examples = {"tapline-agent journal export local_journal.db -o /media/usb/tap-3.jsonl.gz"},
         .notes = "Only reads the journal. Works while the agent runs, and without a network. A "
                  "pour that is imported and later sent counts only once."}
    );
    verb->callback([arguments, &exit_code] {
        exit_code = run_verb(arguments->json, [&] {
            arguments->file = journal_to_read(arguments->file);
            return run_export(*arguments);
        });
    });
}

}  // namespace tapline::cli
