// What a conversion has to know about the settling rules and about tapline's receipts.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/sql/comparisons.hpp"
#include "central/schema/rekey/conversion.hpp"

namespace tapline::rekey {

/// The columns that hold the number of a tap. Journals and row hashes carry it, so it must stay.
[[nodiscard]] std::vector<sql::ColumnPattern> columns_on_the_wire(pg::Session& session);

/// Returns the converted tables that the present rules insert into without a column list.
[[nodiscard]] Names positional_inserts_in_rules(pg::Session& session, const Conversion& conversion);

/// A sentence that names the old columns that the present rules use; empty: they use none.
/// Call it outside a transaction.
[[nodiscard]] std::string old_columns_in_rules(pg::Session& session, const Conversion& conversion);

/// Receipts keep the bar's keys as the rules gave them. After the rules have moved to the other
/// key, `reconcile` finds a receipt's pour only if the receipt is translated.
/// The same goes for corrections, write-offs and accepted differences.
struct Translation {
    std::string table;
    std::string column;
    std::string value;  ///< SQL over the table's row `t`; NULL if it needs none
};

[[nodiscard]] std::vector<Translation> receipt_translations(
    pg::Session& session, const Conversion& conversion
);

}  // namespace tapline::rekey
