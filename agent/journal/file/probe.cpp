#include "agent/journal/file/probe.hpp"

#include <string>
#include <string_view>

#include <SQLiteCpp/SQLiteCpp.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "common/net/url.hpp"
#include "common/system/files.hpp"

namespace tapline::journal {

namespace {

constexpr const char* sql_has_table =
    "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?1";
constexpr const char* identity_table = "tapline_journal";
constexpr std::size_t max_wal_bytes = std::size_t{1024} * 1024;

std::string uri_of(const std::filesystem::path& file) {
    const std::string path = percent_encoded(std::filesystem::absolute(file).string(), "/._-");
    // immutable: neither locks nor the -wal, so nothing is made beside the file (uri.html 3.3).
    return "file:" + path + "?mode=ro&immutable=1";
}

bool file_has_table(const std::filesystem::path& file, const char* name) {
    try {
        SQLite::Database database(uri_of(file), SQLite::OPEN_READONLY | SQLite::OPEN_URI);
        SQLite::Statement statement(database, sql_has_table);
        statement.bind(1, name);
        return statement.executeStep();
    } catch (const SQLite::Exception&) {
        return false;  // damaged, encrypted, or another program's: no journal that we could name
    }
}

/// A program that made its table and was killed before a checkpoint left an empty file.
bool in_the_wal(const std::filesystem::path& file) {
    const auto bytes = read_file_head(JournalPaths(file).wal(), max_wal_bytes).value_or("");
    for (const auto* made : {"CREATE TABLE pours", "CREATE TABLE \"pours\""}) {
        if (bytes.find(made) != std::string::npos) {
            return true;
        }
    }
    return false;
}

}  // namespace

bool holds_pours(const std::filesystem::path& file) {
    return file_has_table(file, "pours") || in_the_wal(file);
}

bool is_adopted(const std::filesystem::path& file) {
    return file_has_table(file, identity_table);
}

bool is_adopted(Database& database) {
    return has_table(database, identity_table);
}

}  // namespace tapline::journal
