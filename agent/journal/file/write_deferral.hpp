// Decides how long our writes wait for another process's read transaction to end.
//
// A program that reads, then writes in the same transaction is refused at once, whatever its
// time-out, when somebody has committed in between (https://sqlite.org/rescode.html#busy_snapshot).
#pragma once

#include <chrono>

namespace tapline::journal {

class WriteDeferral {
  public:
    using Time = std::chrono::steady_clock::time_point;

    /// A tap that refuses guests while a pour is `new` waits for our mark, so not for ever.
    static constexpr std::chrono::seconds max_wait{10};

    enum class Decision {
        proceed,
        wait,
        give_up,  ///< proceed; returned once for each reader that stays
    };

    /// `marks`: a bit for each of the -shm's read marks that somebody holds now. A reader that
    /// stays keeps its mark, so later ones are still waited for.
    [[nodiscard]] Decision decide(unsigned marks, Time now) noexcept;

  private:
    Time since_;
    bool waiting_ = false;
    unsigned given_up_ = 0;  ///< marks, until they are released
};

}  // namespace tapline::journal
