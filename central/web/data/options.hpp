// What the page's handlers know about the central that serves them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "central/ops/health/policy.hpp"
#include "central/ops/health/when.hpp"
#include "central/ops/plan/settings.hpp"
#include "central/web/data/settings.hpp"
#include "common/row_hash.hpp"

namespace tapline::page {

using health::When;

struct Options {
    Settings settings;  ///< its database_url is set
    change::Settings change;
    health::Policy policy;
    std::string host;
    std::uint16_t port = 0;
    std::string tls_key;  ///< PEM, as the next two; empty: plain HTTP
    std::string tls_chain;
    std::string proxy_roots;
    std::string key_file;          ///< where tls_key came from
    std::string certificate_file;  ///< where tls_chain came from
    bool loopback = false;
    bool price_from_journal = false;
    bool guess_uncertain = false;
    bool gauges = false;                ///< the figures are read for /metrics, too
    std::optional<RowHash> fleet_root;  ///< for enrolment tokens; absent: the fleet has no TLS
    std::string fleet_url;
    When fleet_certificate_ends;
};

}  // namespace tapline::page
