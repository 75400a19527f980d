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
#include "central/web/data/options.hpp"

namespace tapline::page {

/// Error{usage, "bad_zone"}.
void require_zone(pg::Session& session, const Settings& settings);

class Service {
  public:
    /// Serves from now on. Throws Error{refused, "missing_grants"}, Error{usage, "bad_zone"}, and
    /// as access::require_current_schema and gateway::Server do.
    explicit Service(Options options);
    /// Answers the requests in flight first.
    ~Service();
    Service(const Service&) = delete;
    Service& operator=(const Service&) = delete;

    // Any thread; none waits for the database.
    [[nodiscard]] metrics::PageFigures gauges() const;
    /// Whenever the fleet's certificates were read.
    void use_fleet(const RowHash& root, const std::string& url, When certificate_ends);
    /// For new connections to a page with TLS. The caller has checked that the two fit.
    void use_certificate(const std::string& key, const std::string& chain);

  private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace tapline::page
