// Detects that an open journal was overwritten with other content.
#pragma once

#include <deque>
#include <filesystem>

#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/pours/rows.hpp"

namespace tapline::journal {

/// A copy of another day may be written over the file in place (cp, `.restore` of sqlite3): the
/// same inode with another past. What we know of its chain then belongs to rows that are gone, and
/// the next ones to be read, sent or marked would be the wrong ones.
class Witness {
  public:
    /// Both outlive this.
    Witness(std::filesystem::path file, Rows& rows, Cursor& cursor);

    /// Whether the cursor is the one that we wrote last.
    [[nodiscard]] bool is_ours();
    /// Throws `replaced` unless it is, and the row at `through` is the one that `hash` covers.
    /// Within a transaction the answer holds for what that one writes.
    void check(const ChainPoint& through);

    /// The cursor that we wrote last, without reading the file.
    [[nodiscard]] const Identity& known() const { return known_; }

    /// The cursor as a transaction that is committed has left it.
    void wrote(const Identity& cursor) { known_ = cursor; }

    /// How the chain came to the last row of a batch: enough to know that row again.
    void read(const RowHash& before, const ChainPoint& last);

  private:
    struct Link {
        RowHash before;
        ChainPoint last;
    };

    [[nodiscard]] bool has(const ChainPoint& point, const Identity& identity);

    std::filesystem::path file_;
    Rows& rows_;
    Cursor& cursor_;
    Identity known_;
    std::deque<Link> links_;
};

}  // namespace tapline::journal
