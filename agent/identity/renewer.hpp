// Keeps this device's identity current. It renews the certificate halfway through its lifetime and
// when central asks, stores new roots, and moves to an announced address once that has worked.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <boost/asio/awaitable.hpp>

#include "agent/identity/address_search.hpp"
#include "agent/identity/central_clock.hpp"
#include "agent/identity/identity.hpp"
#include "agent/sync/link/client.hpp"
#include "agent/sync/signal.hpp"
#include "common/error.hpp"

namespace tapline::identity {

class Renewer {
  public:
    /// Throws Error unless a central of this fleet is ready at the URL.
    using Probe = std::function<boost::asio::awaitable<void>(std::string)>;

    /// Clocks and transport outlive this. `transport` shows what credentials() gives.
    Renewer(std::filesystem::path directory, Identity identity, Clock& clock, CentralClock& time);

    /// The newest ones.
    [[nodiscard]] std::shared_ptr<const sync::Credentials> credentials() const {
        return identity_.credentials;
    }

    [[nodiscard]] const Identity& identity() const noexcept { return identity_; }

    /// Ends after stop().
    [[nodiscard]] boost::asio::awaitable<void> run(
        sync::Transport& transport, std::string agent_version
    );
    void stop();
    /// Central wants it now.
    void wanted();

    /// When the next one is asked for: the middle of the certificate's life.
    [[nodiscard]] UtcTime due() const noexcept { return due_; }

    /// Without this call, the address never changes. `configured` is the URL in the settings.
    void follow_address(std::string configured, Probe probe);

    [[nodiscard]] std::string address() const { return address_in_use(identity_, configured_); }

    /// Notes whether a request to address() was answered.
    void note_request(bool answered);

    /// For a hello. It tells only what is on the disk, because the rest is lost at a restart.
    [[nodiscard]] const wire::TrustReport& report() const noexcept { return report_; }

    /// Call it for each reply to a hello, also with an empty update.
    void update(const wire::TrustUpdate& update);

    /// Why the last renewal failed, or why the identity isn't saved.
    [[nodiscard]] const std::optional<Error>& failure() const noexcept {
        return renewal_failure_ ? renewal_failure_ : save_failure_;
    }

    /// The handler is called when the identity or failure() may have changed.
    void on_change(std::function<void()> handler) { on_change_ = std::move(handler); }

  private:
    [[nodiscard]] boost::asio::awaitable<bool> renew(sync::Client& client);
    [[nodiscard]] boost::asio::awaitable<void> search_address();
    void take(const wire::Enrolled& enrolled);
    [[nodiscard]] bool take_roots(const std::string& roots);
    void use(sync::Credentials credentials);
    void store();

    std::filesystem::path directory_;
    Identity identity_;
    Clock& clock_;
    CentralClock& time_;
    sync::Signal wake_;
    UtcTime due_;
    std::chrono::milliseconds pause_{};
    MonoTime not_before_{};
    wire::TrustReport report_;
    std::string configured_;
    Probe probe_;
    AddressSearch search_;
    std::optional<Error> renewal_failure_;
    std::optional<Error> save_failure_;
    std::function<void()> on_change_ = [] {};
    bool wanted_ = false;
    bool stopping_ = false;
};

}  // namespace tapline::identity
