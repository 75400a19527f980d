// What systemd, `tapline-agent status` and the log are told.
#include <algorithm>
#include <filesystem>
#include <utility>

#include <malloc.h>
#include <unistd.h>

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "agent/service/service.hpp"
#include "agent/service/status_json.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/version.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::service {

namespace {

constexpr std::chrono::milliseconds status_pause = 500ms;
/// A drain of more pours than this leaves memory behind that an idle agent gives back.
constexpr std::int64_t pours_worth_a_trim = 1'000;

}  // namespace

void Service::changed(Served& served) {
    const auto& status = served.syncer.status();
    // After the checkpoint of a quiet journal: SQLite gives its cache back there.
    const bool drained = status.state == sync::SyncState::idle && status.wal_pages == 0;
    if (drained && status.acked_pours - served.trimmed_at >= pours_worth_a_trim) {
        served.trimmed_at = status.acked_pours;
        ::malloc_trim(0);
    }
    if (status.state == sync::SyncState::away) {
        served.was_away = true;
    } else if (status.state == sync::SyncState::idle && std::exchange(served.was_away, false)) {
        history_.add_problem(
            "recovery", served.file + ": central answers again, and has all pours"
        );
    }
    follow_table(served);
    choose_log_level();
    if (status_due_ || stopping_) {
        return;
    }
    status_due_ = true;
    status_timer_.expires_after(status_pause);
    status_timer_.async_wait([this](const boost::system::error_code& cancelled) {
        status_due_ = false;
        if (!cancelled) {
            write_status();
        }
    });
}

/// Where room is scarce our own log doesn't take what the tap needs.
void Service::choose_log_level() {
    const bool scarce = std::any_of(served_.begin(), served_.end(), [](const Served& served) {
        return served.syncer.status().room >= sync::Room::scarce;
    });
    const bool talkative = settings_.log_level == "debug" || settings_.log_level == "info";
    const std::string level = scarce && talkative ? "warn" : settings_.log_level;
    if (level != log_level_) {
        set_log_level(level);
        log_level_ = level;
    }
}

void Service::write_status() {
    AgentStatus status;
    status.pid = ::getpid();
    status.version = version;
    status.name = trust_ ? trust_->renewer.identity().name : settings_.name;
    status.central = trust_ ? trust_->renewer.address() : settings_.central;
    if (trust_ && trust_->renewer.failure()) {
        status.renewal_error = printable(trust_->renewer.failure()->what());
        status.renewal_hint = trust_->renewer.failure()->hint();
    }
    status.boot_id = boot_id();
    status.certificate_until =
        trust_ ? format_utc(trust_->renewer.identity().not_after) : std::string();
    status.written_at = format_utc(clock_.now_utc());
    status.refused_settings = refusal_;
    std::error_code no_directory;
    status.state_dir = std::filesystem::absolute(settings_.state_dir, no_directory).string();
    std::int64_t depth = 0;
    std::int64_t acked = 0;
    Seq newest = 0;
    std::vector<std::string> states;
    for (const auto& served : served_) {
        const auto& journal = served.syncer.status();
        status.journals.push_back(journal);
        depth += journal.depth;
        acked += journal.acked_pours;
        newest += journal.max_seq;
        states.emplace_back(sync::name_of(journal.state));
    }
    wear_.note(clock_.now_mono(), journal::disk_use(), acked, newest);
    status.wear = wear_.figures();
    if (status_file_) {
        status_file_->write(encode(status));
    }
    std::string line =
        fmt::format("{}; {}", joined(states), counted(depth, "pour waits", "pours wait"));
    if (offline_) {
        line += "; " + printable(offline_->what());
    }
    if (!refusal_.empty()) {
        line += "; new settings refused: " + refusal_;
    }
    if (!told_stuck_.empty()) {
        line += "; stuck: " + told_stuck_;
    }
    if (line != told_systemd_) {
        told_systemd_ = line;
        notifier_.status(line);
    }
}

/// Both threads have to be alive for it, for the word goes through the storage thread and back, and
/// every loop has to be where it said it would be.
void Service::arm_watchdog() {
    if (!notifier_.watchdog_period() || stopping_) {
        return;
    }
    watchdog_timer_.expires_after(*notifier_.watchdog_period());
    watchdog_timer_.async_wait([this](const boost::system::error_code& cancelled) {
        if (cancelled) {
            return;
        }
        asio::post(storage_, [this] {
            asio::post(io_, [this] {
                if (everything_moves()) {
                    notifier_.alive();
                }
                arm_watchdog();
            });
        });
    });
}

bool Service::everything_moves() {
    std::vector<std::string> places;
    for (const auto& served : served_) {
        if (const char* at = served.syncer.stuck_at()) {
            places.push_back(fmt::format("{} at \"{}\"", served.file, at));
        }
    }
    const std::string stuck = joined(places);
    if (stuck != told_stuck_) {
        told_stuck_ = stuck;
        if (!stuck.empty()) {
            spdlog::error("stuck: {}; the agent has stopped notifying systemd's watchdog", stuck);
        }
        write_status();
    }
    return stuck.empty();
}

}  // namespace tapline::service
