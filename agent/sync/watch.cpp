#include "agent/sync/watch.hpp"

#include <cerrno>
#include <system_error>
#include <utility>

#include <sys/inotify.h>

#include <boost/asio/buffer.hpp>
#include <boost/asio/post.hpp>

#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/pours/clock_reading.hpp"
#include "common/error.hpp"
#include "common/spdlog.hpp"
#include "common/system/clock.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::sync {

namespace {

/// After a hint: an fsync takes from a fraction of a millisecond to what the tick covers anyway.
constexpr std::array<std::chrono::milliseconds, 8> again_after{
    1ms, 1ms, 2ms, 4ms, 8ms, 16ms, 32ms, 64ms};
/// A commit takes a moment, also on a slow card.
constexpr std::chrono::milliseconds long_transaction = 3s;
/// A path is looked up every so many ticks.
constexpr int ticks_per_swap_check = 4;

int open_inotify() {
    const int descriptor = ::inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    if (descriptor < 0) {
        const std::error_code why(errno, std::generic_category());
        spdlog::warn(
            "inotify isn't available ({}); new pours are noticed within 250 ms by polling",
            why.message()
        );
    }
    return descriptor;
}

std::chrono::milliseconds clock_offset() {
    return std::chrono::milliseconds(journal::read_clocks(system_clock()).origin_ms());
}

}  // namespace

Watch::Watch(asio::any_io_executor storage, std::chrono::milliseconds tick_period)
    : tick_period_(tick_period),
      tick_(storage),
      again_(storage),
      inotify_(storage),
      clock_offset_(clock_offset()) {
    const int descriptor = open_inotify();
    if (descriptor >= 0) {
        inotify_.assign(descriptor);
    }
}

Watch::~Watch() = default;

void Watch::add(
    const Store& store, std::filesystem::path file, asio::any_io_executor home, Handlers handlers
) {
    auto entry = std::make_unique<Entry>();
    entry->store = &store;
    entry->file = std::move(file);
    entry->home = std::move(home);
    entry->handlers = std::move(handlers);
    entries_.push_back(std::move(entry));
}

void Watch::remove(const Store& store) {
    std::erase_if(entries_, [&](const auto& entry) {
        if (entry->store == &store) {
            forget_wal(*entry);
        }
        return entry->store == &store;
    });
}

void Watch::start() {
    asio::post(tick_.get_executor(), [this] {
        tick_.expires_after(0ms);
        arm_tick();
        arm_hint();
    });
}

void Watch::stop() {
    stopped_ = true;
    tick_.cancel();
    again_.cancel();
    boost::system::error_code ignored;  // it may never have been open
    inotify_.cancel(ignored);
}

void Watch::arm_tick() {
    tick_.async_wait([this](const boost::system::error_code& cancelled) {
        if (cancelled || stopped_) {
            return;
        }
        tick();
        tick_.expires_after(tick_period_);
        arm_tick();
    });
}

void Watch::tick() {
    ++ticks_;
    const auto offset = clock_offset();
    const bool stepped = journal::is_clock_step(offset.count(), clock_offset_.count());
    clock_offset_ = stepped ? offset : clock_offset_;
    for (auto& entry : entries_) {
        watch_wal(*entry);
        if (!ask(*entry) && stepped) {
            tell(*entry, entry->handlers.changed);
        }
        ask_writer(*entry);
        if (ticks_ % ticks_per_swap_check == 0) {
            ask_swapped(*entry);
        }
    }
}

void Watch::arm_hint() {
    if (!inotify_.is_open() || hint_armed_) {
        return;
    }
    hint_armed_ = true;
    inotify_.async_wait(
        asio::posix::descriptor_base::wait_read,
        [this](const boost::system::error_code& failure) {
            hint_armed_ = false;
            if (failure || stopped_) {
                return;
            }
            read_hints();
            ask_again(0);
        }
    );
}

void Watch::read_hints() {
    boost::system::error_code nothing_left;
    inotify_.non_blocking(true, nothing_left);
    std::size_t bytes = inotify_.read_some(asio::buffer(events_), nothing_left);
    std::size_t at = 0;
    while (!nothing_left && at + sizeof(inotify_event) <= bytes) {
        const auto* event = reinterpret_cast<const inotify_event*>(events_.data() + at);
        const bool gone = (event->mask & (IN_IGNORED | IN_DELETE_SELF | IN_MOVE_SELF)) != 0;
        for (auto& entry : entries_) {
            // Its last name went, while we have it open (inotify(7)): what is in it is saved now.
            const bool ours =
                entry->descriptor == event->wd || entry->journal_descriptor == event->wd;
            if ((event->mask & IN_ATTRIB) != 0 && ours) {
                ask_swapped(*entry);
            }
            if (gone && entry->descriptor == event->wd) {
                entry->descriptor = -1;  // the next tick looks for the new file
            }
        }
        at += sizeof(inotify_event) + event->len;
    }
}

/// Hints are listened to again from the first repetition on: a busy writer gives one per page.
void Watch::ask_again(std::size_t step) {
    for (auto& entry : entries_) {
        ask(*entry);
    }
    if (step > 0) {
        arm_hint();
    }
    if (step >= again_after.size()) {
        return;
    }
    again_.expires_after(again_after.at(step));
    again_.async_wait([this, step](const boost::system::error_code& cancelled) {
        if (!cancelled && !stopped_) {
            ask_again(step + 1);
        }
    });
}

bool Watch::ask(Entry& entry) {
    journal::Journal* journal = entry.store->peek();
    if (journal == nullptr) {
        entry.generation = 0;
        return false;
    }
    std::int64_t version = 0;
    try {
        version = journal->data_version();
    } catch (const Error&) {
        // The syncer's own calls meet the same trouble and report it; it is told to look.
        tell(entry, entry.handlers.changed);
        entry.generation = 0;
        return false;
    }
    const bool first = entry.generation != entry.store->generation();
    const bool news = !first && version != entry.data_version;
    entry.generation = entry.store->generation();
    entry.data_version = version;
    if (first) {
        entry.swap_told = false;
        forget_wal(entry);
        watch_wal(entry);
    }
    if (news || first) {
        tell(entry, entry.handlers.changed);
    }
    return news;
}

void Watch::ask_swapped(Entry& entry) {
    journal::Journal* journal = entry.store->peek();
    if (journal == nullptr || entry.swap_told) {
        return;
    }
    try {
        entry.swap_told = journal->swapped();
    } catch (const Error&) {
        entry.swap_told = true;  // opening it anew tells what is wrong
    }
    if (entry.swap_told) {
        tell(entry, entry.handlers.swapped);
    }
}

/// One that commits comes to an end, whoever begins the next.
void Watch::ask_writer(Entry& entry) {
    journal::Journal* journal = entry.store->peek();
    const auto writer = journal == nullptr ? std::nullopt : journal->writer();
    const auto now = std::chrono::steady_clock::now();
    const bool committed = entry.data_version != entry.writer_began_at;
    if (!writer || committed || writer != entry.writer) {
        entry.writer = writer;
        entry.writer_began_at = entry.data_version;
        entry.writes_since = now;
        if (std::exchange(entry.writer_told, false)) {
            asio::post(entry.home, [locked = entry.handlers.locked] { locked(""); });
        }
        return;
    }
    if (!entry.writer_told && now - entry.writes_since >= long_transaction) {
        entry.writer_told = true;
        asio::post(
            entry.home,
            [locked = entry.handlers.locked, who = journal::describe_process(*writer)] {
                locked(who);
            }
        );
    }
}

void Watch::watch_wal(Entry& entry) {
    if (entry.descriptor >= 0 || !inotify_.is_open() || entry.store->peek() == nullptr) {
        return;
    }
    std::error_code missing;
    const auto real = std::filesystem::canonical(entry.file, missing);
    if (!missing) {
        const std::string wal = real.string() + "-wal";
        entry.descriptor = ::inotify_add_watch(
            inotify_.native_handle(),
            wal.c_str(),
            IN_MODIFY | IN_ATTRIB | IN_DELETE_SELF | IN_MOVE_SELF
        );
        if (entry.journal_descriptor < 0) {
            entry.journal_descriptor =
                ::inotify_add_watch(inotify_.native_handle(), real.c_str(), IN_ATTRIB);
        }
    }
}

void Watch::forget_wal(Entry& entry) {
    for (int* const descriptor : {&entry.descriptor, &entry.journal_descriptor}) {
        if (*descriptor >= 0) {
            ::inotify_rm_watch(inotify_.native_handle(), *descriptor);
        }
        *descriptor = -1;
    }
}

void Watch::tell(const Entry& entry, const std::function<void()>& handler) const {
    asio::post(entry.home, handler);
}

}  // namespace tapline::sync
