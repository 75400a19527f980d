#include "agent/cli/support/writer_sql.hpp"

#include <filesystem>
#include <system_error>

#include <fmt/format.h>

#include "agent/journal/schema/sql/writer_statements.hpp"
#include "agent/service/settings.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/system/files.hpp"

namespace tapline::cli {

namespace {

constexpr std::size_t max_file_bytes =
    2 * journal::max_writer_statements * journal::max_writer_statement_bytes;

std::string read_statements_file(const std::string& path) {
    std::error_code failure;
    auto text = std::filesystem::is_regular_file(path, failure)
                    ? try_read_file(path, max_file_bytes)
                    : std::nullopt;
    if (!text) {
        throw Error(
            ErrorKind::usage,
            "writer_sql",
            fmt::format("{} can't be read, or has more than {} bytes", path, max_file_bytes),
            "Give a text file with the statements of the tap's program, each ended by ';'."
        );
    }
    return std::move(*text);
}

}  // namespace

void add_writer_sql(Command& verb, WriterSql& options) {
    verb.add_option(
            "--writer-sql",
            options.file,
            "File with the tap program's SQL on pours, each statement ended by ';'. Adoption and "
            "upgrades must not break any of them"
    )
        ->type_name("FILE");
    verb.add_option(
            "--config",
            options.config,
            "Settings file whose writer_statements are tested too (default /etc/tapline/agent.toml)"
    )
        ->type_name("FILE");
}

std::vector<std::string> writer_statements(const WriterSql& options) {
    service::Flags flags;
    if (!options.config.empty()) {
        flags.config = options.config;
    }
    auto statements = service::load_settings(flags, process_environment(), false).writer_statements;
    if (!options.file.empty()) {
        for (auto& text : journal::split_statements(read_statements_file(options.file))) {
            statements.push_back(std::move(text));
        }
    }
    return statements;
}

}  // namespace tapline::cli
