#include "agent/journal/file/write_deferral.hpp"

namespace tapline::journal {

Courtesy::Answer Courtesy::ask(unsigned marks, Time now) noexcept {
    given_up_ &= marks;
    if (marks == given_up_) {
        waiting_ = false;
        return Answer::go;
    }
    if (!waiting_) {
        waiting_ = true;
        since_ = now;
    }
    if (now - since_ < patience) {
        return Answer::wait;
    }
    given_up_ = marks;
    waiting_ = false;
    return Answer::give_up;
}

}  // namespace tapline::journal
