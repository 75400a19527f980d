// Finds the columns from which a bar's own `facts` take today's holder, keg and price, so that
// tapline can record their history and make the rules read it. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "central/db/settling_rules/rules.hpp"
#include "central/db/sql/name.hpp"

namespace tapline::bar {

struct HistorySource {
    std::string subject;  ///< cards, kegs or prices
    /// These are empty if the value doesn't come from one column of a table that is found by its
    /// key.
    sql::Name table{};
    std::string alias{};
    std::string key{};
    std::string column{};
    /// For a price of the keg's beer: the keg's table, and its column that names the beer.
    sql::Name link_table{};
    std::string link_column{};
    std::string time{};  ///< how `facts` refers to the pour's time
};

/// Returns the table in the schema tapline.
[[nodiscard]] std::string history_table(std::string_view subject);

/// Returns the histories that these rules need and don't read. A value that no table holds needs
/// none, and neither does a card that pays itself.
[[nodiscard]] std::vector<HistorySource> unread_histories(const Rules& rules);

/// Makes the rules take the source's value as of the pour's time. `type` is that of its column.
void read_history(Rules& rules, const HistorySource& source, const std::string& type);

}  // namespace tapline::bar
