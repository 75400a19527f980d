#include "agent/identity/renewer.hpp"

#include <algorithm>

#include "agent/identity/enroll.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::identity {

namespace {

constexpr std::chrono::milliseconds longest_sleep = 1h;
constexpr std::chrono::milliseconds shortest_sleep = 500ms;
constexpr std::chrono::milliseconds first_pause = 5s;
constexpr std::chrono::milliseconds longest_pause = 1h;
constexpr std::chrono::milliseconds deadline = 30s;

wire::TrustReport report_of(const Identity& identity, std::string address) {
    const auto& credentials = *identity.credentials;
    const auto certificate = pki::Certificate::from_pem(credentials.certificate);
    return {
        pki::root_ids(credentials.roots),
        pki::issuer_id(certificate, credentials.roots),
        std::move(address)};
}

/// Whether `enroll --again` has stored another key. A damaged file may be replaced.
bool is_superseded(const std::filesystem::path& directory, const Identity& identity) {
    try {
        const auto stored = load(directory);
        return stored && stored->credentials->key != identity.credentials->key;
    } catch (const Error& failure) {
        if (failure.kind() != ErrorKind::data) {
            throw;
        }
        return false;
    }
}

}  // namespace

Renewer::Renewer(
    std::filesystem::path directory, Identity identity, Clock& clock, CentralClock& time
)
    : directory_(std::move(directory)),
      identity_(std::move(identity)),
      clock_(clock),
      time_(time),
      wake_(clock),
      due_(identity_.not_before + (identity_.not_after - identity_.not_before) / 2),
      report_(report_of(identity_, identity_.central)) {}

void Renewer::stop() {
    stopping_ = true;
    wake_.notify();
}

void Renewer::wanted() {
    wanted_ = true;
    wake_.notify();
}

void Renewer::follow_address(std::string configured, Probe probe) {
    configured_ = std::move(configured);
    probe_ = std::move(probe);
    report_.address = address();
}

void Renewer::note_request(bool answered) {
    search_.note_request(answered, clock_.now_mono());
    if (!answered && search_.due(identity_)) {
        wake_.notify();
    }
}

void Renewer::update(const wire::TrustUpdate& update) {
    bool changed = take_roots(update.roots);
    const bool is_new = update.address != address() && update.address.starts_with("https://") &&
                        printable(update.address) == update.address;
    if (std::string announced = is_new ? update.address : ""; announced != identity_.announced) {
        identity_.announced = std::move(announced);
        search_.reset_pause();
        wake_.notify();
        changed = true;
    }
    if (changed || save_failure_) {
        store();
    }
    if (!update.issuer.empty() && update.issuer != report_of(identity_, "").issuer) {
        wanted();
    }
}

bool Renewer::take_roots(const std::string& roots) {
    if (roots.empty() || roots == identity_.credentials->roots) {
        return false;
    }
    sync::Credentials next = *identity_.credentials;
    // Central accepts this device, so complete roots include its issuer.
    if (pki::issuer_id(pki::Certificate::from_pem(next.certificate), roots).empty()) {
        spdlog::warn("central's roots are ignored, because they lack this device's CA");
        return false;
    }
    next.roots = roots;
    use(std::move(next));
    spdlog::info("central's roots are now {}", joined(pki::root_ids(roots)));
    return true;
}

asio::awaitable<void> Renewer::run(sync::Transport& transport, std::string agent_version) {
    sync::Client client(transport, identity_.name, std::move(agent_version));
    while (!stopping_) {
        const auto search_due = probe_ ? search_.due(identity_) : std::nullopt;
        const auto until_search = search_due ? *search_due - clock_.now_mono() : longest_sleep;
        if (until_search <= 0ms) {
            co_await search_address();
            continue;
        }
        const auto until_due = std::chrono::duration_cast<std::chrono::milliseconds>(
            wanted_ ? std::chrono::milliseconds(0) : due_ - time_.now()
        );
        const auto until_allowed = not_before_ - clock_.now_mono();
        const auto rest = std::max<std::chrono::milliseconds>(until_due, until_allowed);
        if (rest > 0ms) {
            // A clock that is set meanwhile makes the sleep wrong: never longer than an hour.
            const auto sleep =
                std::clamp(std::min(rest, until_search), shortest_sleep, longest_sleep);
            static_cast<void>(co_await wake_.wait(sleep));
            continue;
        }
        const bool done = co_await renew(client);
        pause_ = done ? first_pause : std::clamp(pause_ * 2, first_pause, longest_pause);
        not_before_ = clock_.now_mono() + pause_;
        on_change_();
    }
}

asio::awaitable<void> Renewer::search_address() {
    const auto candidates = search_.candidates(identity_, address(), clock_.now_mono());
    for (const std::string& url : candidates) {
        if (stopping_) {
            break;
        }
        try {
            auto probing = probe_(url);
            co_await std::move(probing);
        } catch (const Error& failure) {
            spdlog::warn(
                "central's address {} doesn't work: {}", printable(url), printable(failure.what())
            );
            continue;
        }
        if (url != address() || url == identity_.announced) {
            move_to(identity_, url, configured_);
            store();
            not_before_ = clock_.now_mono();
            spdlog::info("central's address is now {}", printable(url));
        }
        search_.note_request(true, clock_.now_mono());
        break;
    }
    search_.note_search(clock_.now_mono());
}

asio::awaitable<bool> Renewer::renew(sync::Client& client) {
    try {
        const auto key = pki::Key::from_pem(identity_.credentials->key);
        wire::RenewRequest request;
        request.csr = pki::Request::make(key);
        const auto answer = co_await client.renew(std::move(request), deadline);
        if (!answer) {
            throw refusal(answer.error());
        }
        take(*answer);
        co_return true;
    } catch (const Error& failure) {
        renewal_failure_ = failure;
        spdlog::warn(
            "the certificate, which expires at {}, could not be renewed: {}{}",
            format_utc(identity_.not_after),
            printable(failure.what()),
            failure.hint().empty() ? "" : " (" + printable(failure.hint()) + ")"
        );
    }
    co_return false;
}

void Renewer::take(const wire::Enrolled& enrolled) {
    sync::Credentials next;
    next.key = identity_.credentials->key;
    next.certificate = enrolled.certificate;
    next.roots = enrolled.roots;
    use(std::move(next));
    renewal_failure_.reset();
    wanted_ = false;
    time_.heard(enrolled.server_utc_ms);
    // Half of what is left by central's own clock: certificates begin a little in the past.
    const UtcTime now{std::chrono::milliseconds(enrolled.server_utc_ms)};
    due_ = now + (identity_.not_after - now) / 2;
    store();
    spdlog::info("the certificate is renewed until {}", format_utc(identity_.not_after));
}

void Renewer::use(sync::Credentials credentials) {
    Identity next = assemble(identity_.central, std::move(credentials));
    next.previous = std::move(identity_.previous);
    next.announced = std::move(identity_.announced);
    identity_ = std::move(next);
}

/// After a failure this process goes on with what it has in memory, and each hello tries again.
void Renewer::store() {
    try {
        if (!is_superseded(directory_, identity_)) {
            save(directory_, identity_);
            report_ = report_of(identity_, address());
        }
        save_failure_.reset();
    } catch (const Error& failure) {
        if (!save_failure_) {
            spdlog::error("{} ({})", failure.what(), failure.hint());
        }
        save_failure_ = failure;
    }
    on_change_();
}

}  // namespace tapline::identity
