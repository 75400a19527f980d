#include "agent/journal/file/courtesy.hpp"

namespace tapline::journal {

Courtesy::Answer Courtesy::ask(bool reading, Time now) noexcept {
    if (!reading) {
        waiting_ = false;
        gave_up_ = false;
        return Answer::go;
    }
    if (gave_up_) {
        return Answer::go;
    }
    if (!waiting_) {
        waiting_ = true;
        since_ = now;
    }
    if (now - since_ < patience) {
        return Answer::wait;
    }
    gave_up_ = true;
    return Answer::give_up;
}

}  // namespace tapline::journal
