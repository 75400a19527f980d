#include "agent/journal/file/write_deferral.hpp"

namespace tapline::journal {

WriteDeferral::Decision WriteDeferral::decide(unsigned marks, Time now) noexcept {
    given_up_ &= marks;
    if (marks == given_up_) {
        waiting_ = false;
        return Decision::proceed;
    }
    if (!waiting_) {
        waiting_ = true;
        since_ = now;
    }
    if (now - since_ < max_wait) {
        return Decision::wait;
    }
    given_up_ = marks;
    waiting_ = false;
    return Decision::give_up;
}

}  // namespace tapline::journal
