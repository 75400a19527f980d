// A hello, with what its connection says about the sender.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/fleet/devices/caller.hpp"
#include "common/strings.hpp"
#include "common/wire/wire.hpp"

namespace tapline::fleet {

struct HelloRequest {
    wire::Hello hello;  ///< its `controller` is who the connection says it is
    /// So many journals are let in each second after an outage; 0 is no limit.
    std::int64_t journals_per_s = 0;
    std::optional<Caller> caller{};  ///< only over TLS
};

/// An entry for each request of a group. It is empty if that request needs the full hello.
using HeartbeatReplies = std::vector<std::optional<wire::HelloReply>>;

/// The device's doctor asks, so this hello doesn't show that an agent runs there.
[[nodiscard]] inline bool is_dry_run(const wire::Hello& hello) {
    return std::ranges::contains(hello.capabilities, wire::dry_run_capability);
}

[[nodiscard]] inline bool has_usable_clock(const wire::Hello& hello) {
    return hello.clock.utc_ms > 0 && hello.clock.utc_ms <= wire::max_clock_ms;
}

/// Keeps a wait in central from being recorded as a device's clock that is behind.
inline void add_wait_to_clock(wire::Hello& hello, std::int64_t waited_ms) {
    if (has_usable_clock(hello)) {
        hello.clock.utc_ms += waited_ms;
    }
}

}  // namespace tapline::fleet
