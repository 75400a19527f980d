#include "common/system/fitted_stream.hpp"

#include "common/system/terminal.hpp"

namespace tapline {

FittedStream::FittedStream(std::ostream& stream, int descriptor)
    : stream_(stream), target_(stream.rdbuf()), flags_(stream.flags()), descriptor_(descriptor) {
    if (terminal_columns(descriptor)) {
        // A line is written in pieces, and can be wrapped only as a whole.
        stream.unsetf(std::ios::unitbuf);
        stream.rdbuf(this);
    }
}

FittedStream::~FittedStream() {
    if (stream_.rdbuf() == this) {
        stream_.flush();
        stream_.rdbuf(target_);
        stream_.flags(flags_);
    }
}

FittedStream::int_type FittedStream::overflow(int_type character) {
    if (character != traits_type::eof()) {
        line_ += traits_type::to_char_type(character);
    }
    return character == '\n' && sync() != 0 ? traits_type::eof() : traits_type::not_eof(character);
}

int FittedStream::sync() {
    const std::string text = fit_to_terminal(line_, descriptor_);
    line_.clear();
    const bool is_written = target_->sputn(text.data(), std::ssize(text)) == std::ssize(text);
    return is_written ? target_->pubsync() : -1;
}

}  // namespace tapline
