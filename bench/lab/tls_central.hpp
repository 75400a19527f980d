// A central that serves TLS on the loopback.
#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "bench/lab/lab.hpp"

namespace tapline::bench {

class TlsCentral {
  public:
    /// `tls` is a directory of trust::init(), and `settings` is the text of central.toml. Returns
    /// when central answers.
    TlsCentral(
        const Lab& lab,
        const std::string& database_url,
        const std::filesystem::path& tls,
        const std::string& settings
    );

    [[nodiscard]] int port() const noexcept { return port_; }

    [[nodiscard]] pid_t pid() const noexcept { return child_->pid(); }

  private:
    int port_;
    std::unique_ptr<Child> child_;
};

/// Lets this process and its future children open as many files as the hard limit allows. Throws
/// Error{refused, "file_limit"} if that is less than `needed`.
void raise_file_limit(int needed);

}  // namespace tapline::bench
