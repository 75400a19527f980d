// FILE.tapline.source, the ledger: an SQLite file with the connection of a program's own table, and
// the rows that went to central. The program may restore or recreate its file, but not this one.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/source/source_row.hpp"
#include "agent/journal/schema/source/source_sql.hpp"

namespace tapline::journal {

/// The connection as this file has it, be it the journal or the ledger. Throws Error{refused,
/// "newer_source"}.
[[nodiscard]] std::optional<Source> read_stored_source(Database& database);
void store_source(Database& database, const Source& source);

/// A ledger that is missing or damaged reads as an empty one.
class SourceLedger {
  public:
    explicit SourceLedger(const std::filesystem::path& real_journal);

    [[nodiscard]] const std::optional<Source>& source() const { return source_; }

    /// Whether it also has the rows that were never to be sent.
    [[nodiscard]] bool is_complete();
    [[nodiscard]] std::vector<SentRow> find(const std::string& id_prefix);
    [[nodiscard]] std::vector<SentRow> find_equal(const std::string& values);
    void copy_beside(const std::filesystem::path& other_journal);

  private:
    std::vector<SentRow> select(std::string_view sql, const std::string& parameter);

    std::optional<Database> database_;
    std::optional<Source> source_;
};

/// Records what is new in the journal; if nothing is, it writes nothing. Call it before a pour is
/// sent, and after its ack. Returns why it has failed, or "". The next call makes up for a failure.
[[nodiscard]] std::string update_ledger(Database& journal);

}  // namespace tapline::journal
