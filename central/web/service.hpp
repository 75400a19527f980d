// The page's socket. It has threads and database sessions of its own, so that no request of a
// person ever stands in a queue with a pour.
//
//   browser ─> io thread ─> door ─┬─ GET  ─> pages    reading thread, read-only session
//                                 ├─ GET  ─> takings  reporting thread, read-only session
//                                 └─ POST ─> actions  acting thread, the commands' code
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/metrics/gauge.hpp"
#include "central/ops/health/when.hpp"
#include "central/ops/plan/settings.hpp"
#include "central/web/settings.hpp"
#include "common/row_hash.hpp"

namespace tapline::page {

using health::When;

struct Options {
    Settings settings;  ///< its database_url is set
    change::Settings change;
    std::string host;
    std::uint16_t port = 0;
    std::string tls_key;  ///< PEM, as the next two; empty: plain HTTP
    std::string tls_chain;
    std::string proxy_roots;
    bool loopback = false;
    bool price_from_journal = false;
    bool guess_uncertain = false;
    bool gauges = false;                ///< the figures are read for /metrics, too
    std::optional<RowHash> fleet_root;  ///< for enrolment tokens; absent: the fleet has no TLS
    When fleet_certificate_ends;
};

/// Error{usage, "bad_zone"}.
void require_zone(pg::Session& session, const std::string& zone);

class Service {
  public:
    /// Serves from now on. Throws Error{refused, "behind_head" | "missing_grants"}, Error{usage,
    /// "bad_zone"}, and as gateway::Server does.
    explicit Service(Options options);
    /// Answers the requests in flight first.
    ~Service();
    Service(const Service&) = delete;
    Service& operator=(const Service&) = delete;

    // Any thread; neither waits for the database.
    [[nodiscard]] std::vector<metrics::Gauge> gauges() const;
    /// Whenever the fleet's certificates were read.
    void use_fleet(const RowHash& root, When certificate_ends);

  private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace tapline::page
