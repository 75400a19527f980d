// The table [alerts] of central.toml (docs/reference/alerts.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/ops/health/policy.hpp"
#include "central/ops/webhook/receiver.hpp"

namespace tapline::alerts {

struct Settings {
    std::vector<webhook::Receiver> receivers;  ///< empty: alerts are off
    std::vector<std::string> ignore;           ///< kinds or codes of problems
    std::string ping_url;                      ///< a secret; empty: no ping
    std::int64_t check_s = 10;
    std::int64_t delay_s = 60;    ///< how long a problem lasts before it is announced
    health::Policy policy;        ///< `ignore`, with the settings of other tables
    std::string state_directory;  ///< from systemd
};

/// The fallback applies if the table names no webhook. Reports mistakes as the file does.
[[nodiscard]] Settings read_settings(
    ConfigFile& file, const std::vector<webhook::Receiver>& fallback
);

}  // namespace tapline::alerts
