#include "agent/service/served.hpp"

#include <filesystem>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/opened_files.hpp"
#include "agent/own_table/source_problem.hpp"
#include "common/error.hpp"

namespace tapline::service {

Served::Served(const std::string& named, Wiring wiring, sync::SyncOptions options)
    : file(named),
      transport(wiring.central, std::move(wiring.trust), wiring.renewer),
      store(
          std::move(wiring.storage),
          [named, spare = wiring.state_dir] {
              own_table::refuse_unconnected(named);
              journal::refuse_removed_companions_in_use(named);
              return journal::Journal::open(named, spare);
          }
      ),
      maintenance(std::move(wiring.maintenance)),
      syncer(std::move(options), {wiring.clock, transport, store, maintenance, wiring.identity}) {}

Trust::Trust(const Settings& settings, identity::Identity identity, Clock& clock)
    : proxy(settings.proxy),
      time(clock, &clock_synchronized, std::filesystem::path(settings.state_dir) / "time"),
      renewer(settings.state_dir, std::move(identity), clock, time),
      transport(sync::parse_central_url(settings.central), for_transport(), &renewer) {
    renewer.follow_address(settings.central, [this](std::string url) {
        return probe_central(std::move(url), for_transport());
    });
}

sync::TransportTrust Trust::for_transport() {
    sync::TransportTrust trust;
    trust.credentials = [this] { return renewer.credentials(); };
    trust.dates_count = [this] { return time.dates_count(); };
    trust.proxy = proxy;
    return trust;
}

std::unique_ptr<Trust> find_trust(const Settings& settings, Clock& clock) {
    const auto central = sync::parse_central_url(settings.central);
    if (!central.tls) {
        return nullptr;
    }
    auto identity = identity::load(settings.state_dir);
    if (!identity) {
        throw Error(
            ErrorKind::refused,
            "not_enrolled",
            fmt::format("this device has no certificate in {}", settings.state_dir),
            fmt::format("enrol it: tapline-agent enroll {}", settings.central)
        );
    }
    return std::make_unique<Trust>(settings, std::move(*identity), clock);
}

}  // namespace tapline::service
