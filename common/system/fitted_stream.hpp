// Wraps what a stream prints to the width of its terminal.
#pragma once

#include <ostream>
#include <streambuf>
#include <string>

namespace tapline {

/// While it lives, the stream's lines pass through fit_to_terminal(). A file or a pipe is left
/// alone.
class FittedStream final : private std::streambuf {
  public:
    FittedStream(std::ostream& stream, int descriptor);
    ~FittedStream() override;
    FittedStream(const FittedStream&) = delete;
    FittedStream& operator=(const FittedStream&) = delete;

  private:
    int_type overflow(int_type character) override;
    int sync() override;

    std::ostream& stream_;
    std::streambuf* target_;
    std::ios::fmtflags flags_;
    int descriptor_;
    std::string line_;
};

}  // namespace tapline
