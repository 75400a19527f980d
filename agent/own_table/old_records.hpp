// Reads which rows 0.4.0 and 0.5.0 have dealt with. They noted that in the program's file, in
// `pours` and in the list _tapline_source_row. 0.5.0 also kept the ledger FILE.tapline.source.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/own_table/records.hpp"
#include "agent/own_table/source.hpp"

namespace tapline::own_table {

class OldRecords {
  public:
    /// `file` must outlive this. A ledger that can't be read counts as missing.
    explicit OldRecords(journal::Database& file);

    /// The newer of the file's and the ledger's, because the file may have been restored.
    [[nodiscard]] const std::optional<Source>& source() const { return source_; }

    /// Whether the file still has the tables of a journal.
    [[nodiscard]] bool has_journal() const { return has_journal_; }

    [[nodiscard]] std::vector<Record> newest_pours(std::int64_t count);

    /// `journal` has the file's pours already. Returns false if the rows that were paid before the
    /// connection are unknown.
    [[nodiscard]] bool copy_to(journal::Database& journal);

  private:
    [[nodiscard]] Record record_of(const std::string& pour_id, const std::string& values) const;
    [[nodiscard]] journal::Statement select_pours(journal::Database& from, const char* rest) const;

    journal::Database& file_;
    std::optional<journal::Database> ledger_;
    std::optional<Source> source_;
    bool has_journal_;
    bool has_list_ = false;  ///< one that belongs to source_ and to the file's pours
};

}  // namespace tapline::own_table
