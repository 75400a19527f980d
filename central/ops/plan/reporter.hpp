// Where changes and rollbacks report to people: a command's terminal, or the server's log.
#pragma once

#include <string_view>

namespace tapline::change {

class Reporter {
  public:
    Reporter() = default;
    Reporter(const Reporter&) = delete;
    Reporter& operator=(const Reporter&) = delete;
    virtual ~Reporter() = default;

    /// Gets whole lines with their line ends, from any thread.
    virtual void write(std::string_view lines) = 0;
};

/// Like the log, the reporter belongs to the process, because destructors and background threads
/// report too. It must outlive its use. With nullptr, the default, each line is logged as a
/// warning.
void set_reporter(Reporter* reporter);

void report_lines(std::string_view lines);

}  // namespace tapline::change
