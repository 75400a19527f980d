// The objects that serve one journal, and this device's certificate. They can't be moved, because
// they point at each other.
#pragma once

#include <memory>
#include <string>
#include <thread>

#include "agent/identity/central_clock.hpp"
#include "agent/identity/renewer.hpp"
#include "agent/service/central_transport.hpp"
#include "agent/service/file_maintenance.hpp"
#include "agent/service/settings.hpp"
#include "agent/sync/link/https_transport.hpp"
#include "agent/sync/store.hpp"
#include "agent/sync/syncer.hpp"

namespace tapline::service {

struct Served {
    struct Wiring {
        const sync::CentralAddress& central;
        sync::TransportTrust trust;
        boost::asio::any_io_executor storage;
        Clock& clock;
        MaintenanceSettings maintenance;
        std::string state_dir{};
        identity::Renewer* renewer = nullptr;      ///< null without TLS
        sync::DeviceIdentity* identity = nullptr;  ///< the same
    };

    Served(const std::string& file, Wiring wiring, sync::SyncOptions options);

    std::string file;  ///< as the settings name it
    CentralTransport transport;
    sync::Store store;
    FileMaintenance maintenance;
    sync::Syncer syncer;
    std::jthread follower;  ///< of the program's own table, if one is connected
    int generation = 0;    ///< of the settings that it runs by
    bool leaving = false;  ///< told to end, the agent stays
    bool ended = false;
    bool was_away = false;        ///< central was, and the journal hasn't been idle since
    std::int64_t trimmed_at = 0;  ///< acked pours when memory was given back last
};

/// This device's certificate and what keeps it alive; its own connection to central.
struct Trust final : sync::DeviceIdentity {
    Trust(const Settings& settings, identity::Identity identity, Clock& clock);

    [[nodiscard]] sync::TransportTrust for_transport();

    [[nodiscard]] wire::TrustReport trust_report() const override { return renewer.report(); }

    void update_trust(const wire::TrustUpdate& update) override { renewer.update(update); }

    void set_central_time(std::int64_t utc_ms) override { time.heard(utc_ms); }

    void request_renewal() override { renewer.wanted(); }

    sync::ProxySettings proxy;
    identity::CentralClock time;
    identity::Renewer renewer;
    CentralTransport transport;
    bool ended = false;
};

/// nullptr for plain http. Throws Error{usage} for an address that is none, Error{refused,
/// "not_enrolled"} and those of identity::load.
[[nodiscard]] std::unique_ptr<Trust> find_trust(const Settings& settings, Clock& clock);

}  // namespace tapline::service
