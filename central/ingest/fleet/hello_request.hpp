// A hello, with what its connection says about the sender.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "central/ingest/fleet/devices/caller.hpp"
#include "common/wire/wire.hpp"

namespace tapline::fleet {

struct HelloRequest {
    wire::Hello hello;  ///< its `controller` is who the connection says it is
    /// So many journals are let in each second after an outage; 0 is no limit.
    std::int64_t journals_per_s = 0;
    std::optional<Caller> caller{};  ///< only over TLS
    std::string host{};              ///< the Host header
};

}  // namespace tapline::fleet
