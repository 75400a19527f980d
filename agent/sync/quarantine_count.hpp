// Keeps central's count of quarantined pours current between two hellos.
#pragma once

#include <iterator>

#include "agent/sync/sync_status.hpp"
#include "common/log.hpp"
#include "common/wire/wire.hpp"

namespace tapline::sync {

/// Only a hello lowers the count, because acks may repeat a release. A batch that is sent twice
/// counts twice until then.
inline void count_quarantine(SyncStatus& status, const wire::Ack& ack) {
    if (status.quarantine_waiting && !ack.quarantined.empty()) {
        *status.quarantine_waiting += std::ssize(ack.quarantined);
        status.quarantine_code = printable(ack.quarantined.back().code, 64);
    }
}

}  // namespace tapline::sync
