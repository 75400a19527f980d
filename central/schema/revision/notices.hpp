// The warnings and notices that the server sends while a revision runs.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace tapline::revision {

struct Notice {
    std::string file;
    int line = 0;
    /// PostgreSQL's word, or SKIPPED for a statement that a scratch database leaves out.
    std::string severity;
    std::string message;  ///< One printable line, with the detail and the hint.
};

[[nodiscard]] std::string to_string(const Notice& notice);

/// Per step. Warnings have a limit of their own, so that a flood of notices can't hide them.
inline constexpr std::size_t max_notices = 100;
inline constexpr std::size_t max_notice_bytes = 2'000;

/// The notices of one step. Pure.
class NoticeList {
  public:
    /// Returns false if the notice was dropped. The first one above a limit is kept, with a message
    /// that says so.
    [[nodiscard]] bool add(Notice notice);

    [[nodiscard]] const std::vector<Notice>& all() const noexcept { return notices_; }

    /// Returns the lines that no earlier call has returned.
    [[nodiscard]] std::vector<std::string> take_unlogged();

  private:
    std::vector<Notice> notices_;
    std::size_t warnings_ = 0;
    std::size_t others_ = 0;
    std::size_t logged_ = 0;
};

}  // namespace tapline::revision
