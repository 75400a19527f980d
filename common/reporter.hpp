// Carries the progress of long work to a person: a command's terminal, or the server's log.
#pragma once

#include <functional>
#include <string>
#include <utility>

namespace tapline {

/// Copies share their destination. The default one drops every line.
class Reporter {
  public:
    Reporter() = default;

    /// `write` gets each line without its line end, and may be called from any thread.
    explicit Reporter(std::function<void(const std::string& line)> write)
        : write_(std::move(write)) {}

    void say(const std::string& line) const {
        if (write_) {
            write_(line);
        }
    }

    /// Lets a caller skip work that would only find out the progress.
    [[nodiscard]] bool is_silent() const noexcept { return !write_; }

  private:
    std::function<void(const std::string& line)> write_;
};

}  // namespace tapline
