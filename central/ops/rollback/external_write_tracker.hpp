// Separates a change's own writes from those of other clients, such as a till that takes a top-up.
// A rollback couldn't tell them apart later, so a table that a step writes is locked while the step
// runs, and changes outside that time are attributed to other clients. So is data that arrives in
// tables and columns that the change created.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/rollback/carry.hpp"

namespace tapline::change {

class ExternalWriteTracker {
  public:
    /// writes: of the plan, tables by step; base: columns before the first step; earlier: events of
    /// runs that this one goes on from. What was written since their end counts, and where one was
    /// killed everything does: nobody can tell any more.
    ExternalWriteTracker(const Writes& writes, Columns base, const std::vector<Event>& earlier);

    /// Outside the steps: what differs from the last look was written by others. What is known
    /// to be written by others isn't read again.
    void inspect(pg::Session& session);

    /// The same, and it returns fingerprint(session, base) without reading the tables again.
    [[nodiscard]] Fingerprint inspect_all(pg::Session& session, const Columns& base);

    /// The same as inspect() for the tables and columns that the change has added.
    void inspect_new(pg::Session& session);

    /// Until the next look the change commits in pieces. What it fills of its new tables and
    /// columns can't be told from others' writes. table: only there; empty: anywhere.
    void in_pieces(const std::string& table = {});

    /// For RunOptions::inside.
    void inside(pg::Session& session, const std::string& step, bool done);

    /// Names as in a Fingerprint.
    [[nodiscard]] const std::set<std::string>& wrote() const noexcept { return wrote_; }

  private:
    void compare(const Fingerprint& now);
    [[nodiscard]] bool is_new(const std::string& name) const;
    [[nodiscard]] bool is_watched(const std::string& name) const;
    void suspect_all();

    const Writes& writes_;
    Columns base_;
    Fingerprint last_;
    std::set<std::string> wrote_;
    std::optional<std::string> blind_;  ///< as for in_pieces()
    bool suspect_ = false;  ///< a run was killed, so the next look has nothing to compare with
};

}  // namespace tapline::change
