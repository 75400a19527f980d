// Separates a change's own writes from those of other clients, such as a till that takes a top-up.
// A rollback couldn't tell them apart later, so a table that a step writes is locked while the step
// runs, and changes outside that time are attributed to other clients. So is data that arrives in
// tables and columns that the change created.
#pragma once

#include <map>
#include <set>
#include <string>

#include "central/change/carry.hpp"
#include "central/change/planned.hpp"

namespace tapline::change {

class OthersWatch {
  public:
    /// writes: of the plan, tables by step; base: columns before the first step; earlier: events of
    /// runs that this one goes on from. What was written since their end counts, and where one was
    /// killed everything does: nobody can tell any more.
    OthersWatch(const Writes& writes, Columns base, const std::vector<Event>& earlier);

    /// Outside the steps: what differs from the last look was written by others.
    void look(pg::Session& session);

    /// The step that runs commits in pieces: what it fills can't be told from others' then.
    /// suspect: it counts as others' data, so that a rollback asks before it drops it.
    void in_pieces(bool suspect) noexcept {
        blind_ = !suspect;
        suspect_ = suspect;
    }

    /// For RunOptions::inside.
    void inside(pg::Session& session, const std::string& step, bool done);

    /// Names as in a Fingerprint.
    [[nodiscard]] const std::set<std::string>& wrote() const noexcept { return wrote_; }

  private:
    void compare(const Fingerprint& now);
    [[nodiscard]] bool is_new(const std::string& name) const;
    void suspect_all();

    const Writes& writes_;
    Columns base_;
    Fingerprint last_;
    std::set<std::string> wrote_;
    bool blind_ = false;
    bool suspect_ = false;
};

}  // namespace tapline::change
