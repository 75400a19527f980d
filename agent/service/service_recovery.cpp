// The part of the service that runs with invalid settings or without an identity, and notices
// when they have been corrected.
#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "agent/service/service.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"

namespace tapline::service {

namespace {

/// A read error can pass although the file doesn't change.
constexpr std::chrono::seconds fault_retry_period{30};

/// Without a setting, the address comes from the identity, so that is usually what is wrong.
[[noreturn]] void explain_missing_address(const Settings& settings) {
    if (identity::load(settings.state_dir) || settings.is_partial) {
        throw Error(
            ErrorKind::usage,
            "setting",
            "central can't be contacted with these settings",
            "run `sudo tapline-agent run --check`, and correct what it reports"
        );
    }
    throw Error(
        ErrorKind::refused,
        "not_enrolled",
        fmt::format("this device has no certificate in {}", settings.state_dir),
        "enrol it: tapline-agent enroll URL; pours are kept meanwhile"
    );
}

}  // namespace

Access find_access(const Settings& settings, Clock& clock) {
    try {
        if (settings.central.empty()) {
            explain_missing_address(settings);
        }
        return {find_trust(settings, clock), std::nullopt};
    } catch (const Error& fault) {
        return {nullptr, fault};
    }
}

void Service::note_settings_fault(const std::optional<Error>& fault) {
    on_fallback_ = fault.has_value();
    const std::string refusal = fault ? printable(fault->what()) : std::string();
    if (!fault) {
        loader_.save_copy(settings_);
    } else if (refusal != refusal_) {
        spdlog::error(
            "{} ({}); until that is corrected, the agent uses {}",
            refusal,
            printable(fault->hint()),
            settings_.is_partial ? "the valid lines" : "the last valid settings"
        );
    }
    refusal_ = refusal;
}

/// The storage thread compares the files at its tick, so that an idle agent wakes only one thread.
void Service::watch_files() {
    if (!loader_.keeps_running()) {
        return;
    }
    const bool faulty = on_fallback_ || offline_;
    const MonoTime retry_at = faulty ? retry_files_at_ : MonoTime::max();
    auto compare = [this, settings = settings_, stamp = files_stamp_, retry_at] {
        if (clock_.now_mono() >= retry_at || loader_.change_stamp(settings) != stamp) {
            boost::asio::post(io_, [this] { check_files(); });
        }
    };
    boost::asio::post(storage_, [this, compare, faulty] { watch_.on_tick(compare, faulty); });
}

void Service::check_files() {
    if (stopping_ || next_trust_) {
        return;
    }
    files_stamp_ = loader_.change_stamp(settings_);
    retry_files_at_ = clock_.now_mono() + fault_retry_period;
    take_corrections();
    watch_files();
}

/// Other edits wait for SIGHUP, because their author may not have finished.
void Service::take_corrections() {
    LoadedSettings loaded = loader_.load_or_fall_back();
    Access access = find_access(loaded.settings, clock_);
    if (access.fault && !offline_) {
        return;  // the identity in memory still works
    }
    const bool new_key =
        trust_ && access.trust && loaded.settings.state_dir == settings_.state_dir &&
        trust_->renewer.credentials()->key != access.trust->renewer.credentials()->key;
    const bool can_connect = offline_ && !access.fault;
    const bool corrected =
        on_fallback_ &&
        (!loaded.fault || (settings_.journals.empty() && !loaded.settings.journals.empty()));
    if (new_key || can_connect || corrected) {
        take(std::move(loaded.settings), std::move(access));
    } else if (!on_fallback_) {
        return;
    }
    note_settings_fault(loaded.fault);
    converge();
    write_status();
}

}  // namespace tapline::service
