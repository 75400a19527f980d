// What the agent serves, and by which settings: the first ones and those of each SIGHUP.
#include <algorithm>
#include <filesystem>
#include <random>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>

#include "agent/journal/pours/identity.hpp"
#include "agent/own_table/follower.hpp"
#include "agent/own_table/location.hpp"
#include "agent/service/service.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/version.hpp"

namespace asio = boost::asio;

namespace tapline::service {

namespace {

/// What every syncer is made of: with another of these it is made anew.
bool same_service(const Settings& left, const Settings& right) {
    return left.central == right.central && left.name == right.name &&
           left.custody == right.custody && left.keep_pours == right.keep_pours &&
           left.backoff.base == right.backoff.base && left.backoff.cap == right.backoff.cap &&
           left.backoff.first_spread == right.backoff.first_spread &&
           left.backoff.by_fleet == right.backoff.by_fleet &&
           left.remote_revisions == right.remote_revisions &&
           left.revision_probation == right.revision_probation &&
           left.idle_heartbeat == right.idle_heartbeat && left.is_partial == right.is_partial &&
           left.writer_statements == right.writer_statements;
}

bool same_certificate(const Trust* left, const Trust* right) {
    if (left == nullptr || right == nullptr) {
        return left == right;
    }
    const auto& old = left->renewer.identity();
    const auto& fresh = right->renewer.identity();
    return old.name == fresh.name && old.not_before == fresh.not_before &&
           old.not_after == fresh.not_after && old.credentials->key == fresh.credentials->key;
}

}  // namespace

/// Everything that can be wrong with the new settings is found before anything of the old is
/// touched.
void Service::reload() {
    if (stopping_) {
        return;
    }
    notifier_.reloading();
    reloading_ = true;
    std::optional<Error> failure;
    try {
        Settings fresh = loader_.load();
        Access access = find_access(fresh, clock_);
        if (access.fault && !offline_) {
            throw Error(*access.fault);
        }
        take(std::move(fresh), std::move(access));
        note_settings_fault(std::nullopt);
    } catch (const Error& caught) {
        failure = caught;
    }
    refusal_ = failure ? printable(failure->what()) : std::string();
    if (failure) {
        spdlog::error(
            "reload: {} ({}); the old settings stay in use", refusal_, printable(failure->hint())
        );
    }
    converge();
    watch_files();
    write_status();
}

void Service::take(Settings fresh, Access access) {
    auto trust = std::move(access.trust);
    const bool same_place = fresh.central == settings_.central &&
                            fresh.state_dir == settings_.state_dir &&
                            fresh.proxy == settings_.proxy;
    const bool same_trust = same_place && same_certificate(trust_.get(), trust.get());
    if (!same_trust) {
        next_trust_ = std::move(trust);
    }
    if (offline_ || !same_trust || !same_service(fresh, settings_)) {
        ++generation_;
    }
    offline_ = std::move(access.fault);
    if (fresh.status_file != settings_.status_file) {
        spdlog::warn("reload: the new status_file takes effect at the next start");
    }
    settings_ = std::move(fresh);
    choose_log_level();
    spdlog::info(
        "reload: {}, {}", counted(settings_.journals.size(), "journal"), settings_.central
    );
}

bool Service::wanted(const Served& served) const {
    return served.generation == generation_ &&
           std::ranges::contains(settings_.journals, served.file);
}

/// Steps towards the settings as far as it can go now; comes again whenever something has ended.
void Service::converge() {
    if (stopping_) {
        return;
    }
    for (auto& served : served_) {
        if (!wanted(served) && !served.leaving) {
            served.leaving = true;
            served.syncer.stop();
        }
    }
    if (!trust_ready()) {
        return;
    }
    bool complete = true;
    for (const auto& file : settings_.journals) {
        const auto found = std::find_if(served_.begin(), served_.end(), [&](const auto& served) {
            return served.file == file;
        });
        if (found == served_.end()) {
            serve(file);
        } else {
            complete = complete && !found->leaving;
        }
    }
    if (reloading_ && complete) {
        reloading_ = false;
        notifier_.ready();
    }
}

/// A certificate is changed when nobody shows the old one any more.
bool Service::trust_ready() {
    if (!next_trust_) {
        return true;
    }
    if (trust_ && !trust_->ended) {
        trust_->renewer.stop();
        return false;
    }
    if (!served_.empty()) {
        return false;
    }
    trust_ = std::move(*next_trust_);
    next_trust_.reset();
    if (trust_) {
        start_renewing();
    }
    return true;
}

void Service::start_renewing() {
    trust_->renewer.on_change([this] { write_status(); });
    auto renewing = trust_->renewer.run(trust_->transport, std::string(version));
    asio::co_spawn(io_, std::move(renewing), [this](std::exception_ptr failure) {
        trust_->ended = true;
        ended(failure);
        converge();
    });
}

sync::SyncOptions Service::sync_options(const std::string& file) {
    sync::SyncOptions options;
    options.file = std::filesystem::absolute(file).string();
    options.controller = trust_ ? trust_->renewer.identity().name : settings_.name;
    options.agent_version = version;
    options.fingerprint = journal::hardware_fingerprint();
    options.upkeep.custody.enabled = settings_.custody;
    options.upkeep.keep_pours = settings_.keep_pours;
    options.backoff = settings_.backoff;
    options.idle_heartbeat = settings_.idle_heartbeat;
    options.offline = offline_;
    options.seed = std::random_device{}();
    options.first_pause = first_pause_;
    options.orders = sync::OrderSettings{
        settings_.remote_revisions, settings_.revision_probation, settings_.writer_statements};
    return options;
}

void Service::serve(const std::string& file) {
    const auto central =
        offline_ ? sync::CentralAddress{} : sync::parse_central_url(settings_.central);
    Served::Wiring wiring{
        central, {}, storage_.get_executor(), clock_, {file, raising_.get_executor()}};
    wiring.maintenance.writer_statements = settings_.writer_statements;
    wiring.maintenance.may_upgrade = !settings_.is_partial;
    wiring.maintenance.mark_held = settings_.custody;
    if (notifier_.is_heard()) {
        wiring.maintenance.restart = [this, file] { start_anew(file); };
    }
    if (trust_) {
        wiring.identity = trust_.get();
        wiring.trust = trust_->for_transport();
        wiring.renewer = &trust_->renewer;
    }
    wiring.state_dir = settings_.state_dir;
    auto& served = served_.emplace_back(file, std::move(wiring), sync_options(file));
    served.generation = generation_;
    served.syncer.on_change([this, &served] { changed(served); });
    asio::post(storage_, [this, &served, file] {
        sync::Watch::Handlers handlers;
        handlers.changed = [&served] { served.syncer.wake(); };
        handlers.swapped = [&served] { served.syncer.swapped(); };
        handlers.locked = [&served](const std::string& who) { served.syncer.locked(who); };
        watch_.add(served.store, file, io_.get_executor(), std::move(handlers));
    });
    asio::co_spawn(io_, served.syncer.run(), [this, &served](std::exception_ptr failure) {
        journal_ended(served, failure);
    });
}

/// The follower waits for the journal's first opening, which checks it and leaves root behind.
void Service::follow_table(Served& served) {
    const auto& status = served.syncer.status();
    if (served.leaving || served.follower.joinable()) {
        return;
    }
    if (!status.journal_id.empty()) {
        if (own_table::is_connected(served.file)) {
            served.follower = own_table::start_following(served.file);
        }
    } else if (own_table::journal_of(served.file, settings_.state_dir) != served.file) {
        asio::post(io_, [this] { reload(); });  // It has been connected since the start.
    }
}

void Service::journal_ended(Served& served, const std::exception_ptr& failure) {
    served.ended = true;
    ended(failure);
    if (served.leaving && !stopping_) {
        remove(served);
    }
}

/// By way of the storage thread: the watch lives there, and what it told before comes first here.
void Service::remove(Served& served) {
    asio::post(storage_, [this, &served] {
        watch_.remove(served.store);
        asio::post(io_, [this, &served] {
            served_.remove_if([&](const Served& other) { return &other == &served; });
            converge();
            write_status();
        });
    });
}

}  // namespace tapline::service
