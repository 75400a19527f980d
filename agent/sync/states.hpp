// The states of a syncer and all their transitions. Pure.
//
// The file and the link to central change independently of each other, so each has a state of its
// own. What people are shown is derived from what happens in them (SyncState, sync_status.hpp).
#pragma once

namespace tapline::sync {

enum class FileState {
    closed,
    open,
    replaced,  ///< still open, but the path names another file; unsent pours are saved first
    suspect,   ///< closed; the path names a file that somebody put there, which gets checked
};

enum class LinkState {
    hello_due,  ///< central and the journal have to agree on the cursor
    epoch_due,  ///< the same for a salvaged journal, which needs a new epoch first
    agreed,     ///< pours are sent
    held,       ///< the cursor is agreed, and central has asked us to keep the pours
};

enum class RunState {
    running,
    stopping,  ///< the request in flight is finished and its ack is stored
    left,      ///< the same, and the pours of a removed file have been saved
};

enum class SyncEvent {
    opened,
    opened_salvaged,
    swapped,          ///< the path names another file now
    suspect_checked,  ///< the suspect file couldn't be opened and is checked for damage instead
    closed,
    hello_needed,  ///< a request failed or was refused, or a heartbeat is due
    epoch_begun,
    told_to_send,
    told_to_hold,
    stop_asked,
    leaving,
};

class SyncStates {
  public:
    /// An event that doesn't apply to the current state changes nothing.
    constexpr void on(SyncEvent event) noexcept {
        switch (event) {
            case SyncEvent::opened:
                file_ = FileState::open;
                link_ = LinkState::hello_due;
                break;
            case SyncEvent::opened_salvaged:
                file_ = FileState::open;
                link_ = LinkState::epoch_due;
                break;
            case SyncEvent::swapped:
                go(file_, FileState::open, FileState::replaced);
                break;
            case SyncEvent::suspect_checked:
                go(file_, FileState::suspect, FileState::closed);
                break;
            case SyncEvent::closed:
                go(file_, FileState::open, FileState::closed);
                go(file_, FileState::replaced, FileState::suspect);
                [[fallthrough]];
            case SyncEvent::hello_needed:
                go(link_, LinkState::agreed, LinkState::hello_due);
                go(link_, LinkState::held, LinkState::hello_due);
                break;
            case SyncEvent::epoch_begun:
                link_ = LinkState::hello_due;
                break;
            case SyncEvent::told_to_send:
                go(link_, LinkState::hello_due, LinkState::agreed);
                break;
            case SyncEvent::told_to_hold:
                go(link_, LinkState::hello_due, LinkState::held);
                go(link_, LinkState::agreed, LinkState::held);
                break;
            case SyncEvent::stop_asked:
                go(run_, RunState::running, RunState::stopping);
                break;
            case SyncEvent::leaving:
                run_ = RunState::left;
                break;
        }
    }

    [[nodiscard]] constexpr bool is(FileState state) const noexcept { return file_ == state; }

    [[nodiscard]] constexpr bool is(LinkState state) const noexcept { return link_ == state; }

    [[nodiscard]] constexpr bool is(RunState state) const noexcept { return run_ == state; }

    [[nodiscard]] constexpr FileState file() const noexcept { return file_; }

    [[nodiscard]] constexpr bool running() const noexcept { return is(RunState::running); }

    [[nodiscard]] constexpr bool has_file() const noexcept {
        return is(FileState::open) || is(FileState::replaced);
    }

    [[nodiscard]] constexpr bool needs_hello() const noexcept {
        return is(LinkState::hello_due) || is(LinkState::epoch_due);
    }

    [[nodiscard]] constexpr bool may_send() const noexcept {
        return running() && is(FileState::open) && is(LinkState::agreed);
    }

  private:
    template <typename State>
    static constexpr void go(State& state, State from, State to) noexcept {
        if (state == from) {
            state = to;
        }
    }

    FileState file_ = FileState::closed;
    LinkState link_ = LinkState::hello_due;
    RunState run_ = RunState::running;
};

}  // namespace tapline::sync
