// What central tells a device about its certificate in the course of syncing.
#pragma once

#include <cstdint>

#include "common/wire/wire.hpp"

namespace tapline::sync {

/// All calls run on the syncer's executor, return at once, and don't throw.
class DeviceIdentity {
  public:
    virtual ~DeviceIdentity() = default;

    /// Returns the roots and the address that the device trusts, which each hello reports.
    [[nodiscard]] virtual wire::TrustReport trust_report() const = 0;
    virtual void update_trust(const wire::TrustUpdate& update) = 0;
    /// Passes on central's time, by which a device without a clock judges certificates.
    virtual void set_central_time(std::int64_t utc_ms) = 0;
    /// Central refuses requests until the certificate is renewed.
    virtual void request_renewal() = 0;
};

}  // namespace tapline::sync
