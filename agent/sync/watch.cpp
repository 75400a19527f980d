#include "agent/sync/watch.hpp"

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/inotify.h>
#include <unistd.h>

#include <boost/asio/post.hpp>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/pours/clock_reading.hpp"
#include "agent/sync/poll_schedule.hpp"
#include "common/error.hpp"
#include "common/spdlog.hpp"
#include "common/system/clock.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::sync {

namespace {

/// A commit takes a moment, also on a slow card.
constexpr std::chrono::milliseconds long_transaction = 3s;
constexpr std::chrono::milliseconds swap_check_spacing = 1s;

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

/// Takes no lock. Unlike F_GETLK, F_OFD_GETLK also sees the other connections of this process.
bool is_write_locked(int shm) {
    struct flock probe {};

    probe.l_type = F_RDLCK;
    probe.l_whence = SEEK_SET;
    probe.l_start = journal::write_lock_bytes.first;
    probe.l_len = 1;
    return ::fcntl(shm, F_OFD_GETLK, &probe) == 0 && probe.l_type != F_UNLCK;
}

}  // namespace

Watch::Watch(
    asio::any_io_executor storage,
    std::chrono::milliseconds tick_period,
    std::chrono::milliseconds idle_period
)
    : tick_period_(tick_period),
      idle_period_(std::max(tick_period, idle_period)),
      tick_(storage),
      again_(storage),
      inotify_(storage),
      clock_alarm_(storage, [this] { tick(); }),
      clock_offset_(clock_offset()) {
    const int descriptor = open_inotify();
    if (descriptor >= 0) {
        inotify_.assign(descriptor);
    }
}

Watch::~Watch() = default;

void Watch::add(
    Store& store, std::filesystem::path file, asio::any_io_executor home, Handlers handlers
) {
    auto entry = std::make_unique<Entry>();
    entry->store = &store;
    entry->file = std::move(file);
    entry->home = std::move(home);
    entry->handlers = std::move(handlers);
    store.on_open([this, &added = *entry] {
        if (!stopped_) {
            ask(added);
        }
    });
    entries_.push_back(std::move(entry));
}

void Watch::remove(Store& store) {
    store.on_open(nullptr);
    const auto found = std::find_if(entries_.begin(), entries_.end(), [&](const auto& entry) {
        return entry->store == &store;
    });
    if (found != entries_.end()) {
        forget_wal(**found);
        entries_.erase(found);
    }
}

void Watch::on_tick(std::function<void()> handler, bool urgent) {
    on_tick_ = std::move(handler);
    on_tick_urgent_ = urgent;
    if (urgent && !stopped_) {
        tick_soon();
    }
}

void Watch::start() {
    asio::post(tick_.get_executor(), [this] {
        arm_tick(0ms);
        arm_hint();
    });
}

void Watch::stop() {
    stopped_ = true;
    tick_.cancel();
    again_.cancel();
    clock_alarm_.stop();
    boost::system::error_code ignored;  // it may never have been open
    inotify_.cancel(ignored);
}

void Watch::arm_tick(std::chrono::milliseconds delay) {
    tick_.expires_after(delay);
    tick_.async_wait([this](const boost::system::error_code& cancelled) {
        if (!cancelled && !stopped_) {
            tick();
        }
    });
}

void Watch::tick_soon() {
    if (tick_.expiry() > std::chrono::steady_clock::now() + tick_period_) {
        arm_tick(tick_period_);
    }
}

void Watch::tick() {
    const auto offset = clock_offset();
    const bool stepped = journal::is_clock_step(offset.count(), clock_offset_.count());
    clock_offset_ = stepped ? offset : clock_offset_;
    for (auto& entry : entries_) {
        watch_wal(*entry);
        if (ask(*entry)) {
            read_hints();
            entry->hints_missed = !entry->writes;
            await_commits();
        } else if (stepped) {
            tell(*entry, entry->handlers.changed);
        }
        ask_writer(*entry);
        const auto now = std::chrono::steady_clock::now();
        if (now - entry->swap_checked_at >= swap_check_spacing) {
            entry->swap_checked_at = now;
            entry->swap_check_due = false;
            ask_swapped(*entry);
        }
    }
    if (on_tick_) {
        on_tick_();
    }
    const bool fast =
        on_tick_urgent_ || !clock_alarm_.is_armed() ||
        std::ranges::any_of(entries_, [](const auto& entry) { return needs_fast_tick(*entry); });
    arm_tick(fast ? tick_period_ : idle_period_);
}

/// No hint tells that a transaction has ended, or that a program has closed a removed file.
bool Watch::needs_fast_tick(const Entry& entry) {
    const journal::Journal* journal = entry.store->peek();
    if (journal == nullptr) {
        return false;
    }
    const bool hints_work = entry.generation != 0 && entry.shm >= 0 && !entry.hints_missed &&
                            !entry.watches.empty() && !std::ranges::contains(entry.watches, -1);
    return !hints_work || entry.swap_check_due || entry.writer || journal::reader_of(entry.real) ||
           journal->is_displaced() || journal::key_of(entry.file) != entry.keys.main ||
           journal::key_of(journal::JournalPaths(entry.real).shm()) != entry.keys.shm;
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
            if (!failure && !stopped_) {
                await_commits();
            }
        }
    );
}

void Watch::read_hints() {
    const ssize_t got = ::read(inotify_.native_handle(), events_.data(), events_.size());
    const auto bytes = static_cast<std::size_t>(std::max<ssize_t>(got, 0));
    std::size_t at = 0;
    while (at + sizeof(inotify_event) <= bytes) {
        const auto* event = reinterpret_cast<const inotify_event*>(events_.data() + at);
        for (auto& entry : entries_) {
            take_hint(*entry, event->wd, event->mask);
        }
        at += sizeof(inotify_event) + event->len;
    }
}

void Watch::take_hint(Entry& entry, int watch, std::uint32_t mask) {
    const bool overflow = (mask & IN_Q_OVERFLOW) != 0;
    if (!overflow && !std::ranges::contains(entry.watches, watch)) {
        return;
    }
    if (overflow || watch == entry.descriptor) {
        const auto now = std::chrono::steady_clock::now();
        entry.writes = Writes{entry.writes ? entry.writes->first : now, now};
    }
    // Its last name went, while we have it open (inotify(7)): what is in it is saved now.
    if ((mask & IN_ATTRIB) != 0 &&
        (watch == entry.descriptor || watch == entry.journal_descriptor)) {
        ask_swapped(entry);
    }
    if ((mask & IN_IGNORED) != 0) {
        std::replace(entry.watches.begin(), entry.watches.end(), watch, -1);  // renewed at the tick
    }
    entry.swap_check_due = true;
    tick_soon();
}

/// A busy writer gives a hint per page, so hints are only collected while a commit is awaited.
void Watch::await_commits() {
    read_hints();
    std::optional<std::chrono::nanoseconds> soonest;
    for (auto& entry : entries_) {
        if (!entry->writes) {
            continue;
        }
        const Writes writes = *entry->writes;
        // In this order: a writer that has released its lock has made its commit visible.
        const bool locked = entry->store->peek() != nullptr && is_write_locked(entry->shm);
        if (ask(*entry)) {
            entry->hints_missed = false;
        }
        const auto now = std::chrono::steady_clock::now();
        const auto delay = next_commit_poll(now - writes.first, now - writes.last);
        if (locked && delay) {
            soonest = std::min(soonest.value_or(*delay), *delay);
        } else {
            entry->writes.reset();
        }
    }
    if (!soonest) {
        arm_hint();
        return;
    }
    again_.expires_after(*soonest);
    again_.async_wait([this](const boost::system::error_code& cancelled) {
        if (!cancelled && !stopped_) {
            await_commits();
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
        tick_soon();
        return false;
    }
    const bool first = entry.generation != entry.store->generation();
    const bool news = !first && version != entry.data_version;
    entry.generation = entry.store->generation();
    entry.data_version = version;
    if (first) {
        entry.swap_told = false;
        std::error_code missing;
        entry.real = std::filesystem::weakly_canonical(entry.file, missing);
        entry.keys = journal::keys_of(entry.real);
        entry.shm = entry.keys.shm ? journal::own_descriptor(*entry.keys.shm) : -1;
        forget_wal(entry);
        watch_wal(entry);
        tick_soon();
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
        entry.swap_told = journal->maintain_file();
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
    const bool complete = !entry.watches.empty() && !std::ranges::contains(entry.watches, -1);
    if (complete || !inotify_.is_open() || entry.store->peek() == nullptr) {
        return;
    }
    std::erase(entry.watches, -1);
    const auto add = [&](const std::string& path, std::uint32_t mask) {
        mask |= IN_DELETE_SELF | IN_MOVE_SELF | IN_DONT_FOLLOW | IN_MASK_ADD;
        const int watch = ::inotify_add_watch(inotify_.native_handle(), path.c_str(), mask);
        // A directory may allow us to pass but not to read it. The idle tick sees its renaming.
        const bool unreadable = watch < 0 && errno == EACCES && (mask & IN_ATTRIB) == 0;
        if (!unreadable && !std::ranges::contains(entry.watches, watch)) {
            entry.watches.push_back(watch);
        }
        return watch;
    };
    // These two stay with the open files, whatever becomes of their names.
    if (entry.descriptor < 0) {
        entry.descriptor = add(journal::JournalPaths(entry.real).wal(), IN_MODIFY | IN_ATTRIB);
    }
    if (entry.journal_descriptor < 0) {
        entry.journal_descriptor = add(entry.real.string(), IN_MODIFY | IN_ATTRIB);
    }
    add(journal::JournalPaths(entry.real).shm(), IN_ATTRIB);
    for (auto part : {entry.file, entry.real.parent_path()}) {
        for (; part.has_relative_path(); part = part.parent_path()) {
            add(part.string(), 0);
        }
    }
    // A commit may have begun before there was a watch.
    const auto now = std::chrono::steady_clock::now();
    if (!std::ranges::contains(entry.watches, -1)) {
        entry.writes = Writes{now, now};
        asio::post(tick_.get_executor(), [this] {
            if (!stopped_) {
                await_commits();
            }
        });
    }
}

void Watch::forget_wal(Entry& entry) {
    for (const int watch : std::exchange(entry.watches, {})) {
        const bool shared = std::ranges::any_of(entries_, [watch](const auto& other) {
            return std::ranges::contains(other->watches, watch);
        });
        if (watch >= 0 && !shared) {
            ::inotify_rm_watch(inotify_.native_handle(), watch);
        }
    }
    entry.descriptor = -1;
    entry.journal_descriptor = -1;
}

void Watch::tell(const Entry& entry, const std::function<void()>& handler) const {
    asio::post(entry.home, handler);
}

}  // namespace tapline::sync
