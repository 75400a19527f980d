// Errors of revisions that carry more than a code.
#pragma once

#include <string>
#include <utility>

#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline::revision {

/// The version table doesn't fit, and the hint suggests `stamp`. Other errors share these codes, so
/// the type tells a caller when the hint needs replacing because stamps are refused.
class VersionTableError : public Error {
  public:
    using Error::Error;
};

/// An error in one statement of a revision. `format` lays out the file, line and cause.
class StatementError : public Error {
  public:
    StatementError(
        const std::string& file, int line, const Error& cause, const char* format = "{} line {}: {}"
    )
        : Error(
              cause.kind(),
              cause.code(),
              fmt::format(fmt::runtime(format), file, line, cause.what()),
              cause.hint(),
              cause.sqlstate()
          ),
          file_(file),
          line_(line),
          cause_(cause.what()) {}

    [[nodiscard]] const std::string& file() const noexcept { return file_; }

    [[nodiscard]] int line() const noexcept { return line_; }

    [[nodiscard]] const std::string& cause() const noexcept { return cause_; }

  private:
    std::string file_;
    int line_;
    std::string cause_;
};

[[nodiscard]] inline Error with_hint(const Error& error, std::string hint) {
    return {error.kind(), error.code(), error.what(), std::move(hint), error.sqlstate()};
}

}  // namespace tapline::revision
