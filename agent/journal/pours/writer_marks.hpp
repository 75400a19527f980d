// Detects whether another program, such as the old sync loop, changes the status of rows.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "common/pour.hpp"

namespace tapline::journal {

/// How one row's marks changed.
struct Mark {
    Seq seq = 0;
    std::string status;
    std::int64_t attempts = 0;  ///< more than before
};

/// Looks at the rows that an old sync loop would take next, by the statement that it takes them by,
/// and at those that are added. Meanwhile no agent may work on the journal: whoever changes one of
/// them is the loop.
class MarkWatch {
  public:
    /// At most 20 rows, as many as the loop takes.
    explicit MarkWatch(Database& database);

    /// A row that is `new`, with no attempts.
    void add(Seq seq);
    /// The first one found.
    [[nodiscard]] std::optional<Mark> changed();

  private:
    struct Row {
        Seq seq = 0;
        std::int64_t attempts = 0;
    };

    std::vector<Row> rows_;
    Statement look_;
};

}  // namespace tapline::journal
