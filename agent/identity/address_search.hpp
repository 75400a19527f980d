// Decides when to try another address of central, and which. It does no I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/identity/identity.hpp"

namespace tapline::identity {

/// An outage must last this long before earlier addresses are tried, so a restart moves nobody.
inline constexpr std::chrono::minutes fallback_after{10};
inline constexpr std::size_t max_previous_addresses = 8;

class AddressSearch {
  public:
    /// Notes whether a request to the address in use was answered.
    void note_request(bool answered, MonoTime now);
    /// Doubles the pause, from 5 s up to an hour.
    void note_search(MonoTime now);
    void reset_pause();

    /// Returns nullopt while there is nothing to try.
    [[nodiscard]] std::optional<MonoTime> due(const Identity& identity) const;
    /// In the order of preference. Earlier addresses come only after the one in use.
    [[nodiscard]] std::vector<std::string> candidates(
        const Identity& identity, const std::string& in_use, MonoTime now
    ) const;

  private:
    std::optional<MonoTime> failing_since_;
    MonoTime not_before_{};
    std::chrono::milliseconds pause_{};
};

/// Makes `url` the identity's address, and remembers the old and the configured one as previous.
void move_to(Identity& identity, const std::string& url, const std::string& configured);

}  // namespace tapline::identity
