// Compares rows of the program's table with their records, and inserts the new ones into `pours`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/own_table/records.hpp"
#include "agent/own_table/source.hpp"
#include "agent/own_table/table_query.hpp"
#include "agent/own_table/verdict.hpp"

namespace tapline::own_table {

/// More doubtful rows than this at once come from a migration, and would flood the quarantine.
inline constexpr std::int64_t max_doubtful_rows = 500;
/// One snapshot and one transaction take at most so many rows.
inline constexpr std::int64_t rows_per_slice = 1'000;
/// If no pour is larger, the volumes are probably litres or ounces.
inline constexpr std::int64_t smallest_glass_ml = 40;

/// How the rows of one reading came to be seen.
struct Sighting {
    bool is_prompt = false;         ///< they weren't there a moment ago, so the present dates them
    bool came_with_others = false;  ///< as in RowFacts
    bool is_rewritten = false;
};

/// Whether a migration may have given the rows other keys or times: the last row that was dealt
/// with isn't there as it was, and the table ends with several unknown rows.
[[nodiscard]] bool looks_rewritten(journal::Database& journal, TableQuery& query);

/// It lives within one transaction of the journal. The caller stores `source` afterwards.
class Copier {
  public:
    Copier(journal::Database& journal, Source& source, TableQuery& query, Sighting sighting = {});

    /// Returns nullopt for a row that needs nothing, as nearly all do. Otherwise evaluates it.
    [[nodiscard]] std::optional<Verdict> examine(Row& row, bool is_restless = false);

    /// Records the row, and sends it unless it is known. A doubtful one will wait at central.
    void apply(const Row& row, const Verdict& verdict);
    /// Records a row that is never to be sent.
    void skip(const Row& row);
    /// Sends a record's pour again, unless the journal still has it. Returns whether it did.
    bool resend(const Row& row, const Record& record);

  private:
    void find_twin(const Row& row, RowFacts& facts);
    [[nodiscard]] std::string new_pour_id(const Row& row, const Verdict& verdict) const;
    /// A pour with a `status` is a late copy, which only its own times date.
    bool insert(const Row& row, const std::string& id, const std::optional<std::string>& status);
    void run_insert(const PourValues& values);

    journal::Database& journal_;
    Source& source_;
    TableQuery& query_;
    Sighting sighting_;
    Records records_;
    std::vector<std::string> pours_columns_;
};

}  // namespace tapline::own_table
