#include "central/ops/health/disk_loss.hpp"

#include <fmt/format.h>

#include "common/log.hpp"

namespace tapline::health {

namespace {

/// More than a busy bar writes in a second.
constexpr std::int64_t moment_bytes = 1 << 20;

}  // namespace

DiskLoss disk_loss_of(const State& state) {
    if (state.unread.contains("replication") || state.unread.contains("safety")) {
        return {"unknown"};
    }
    if (const auto& nearest = state.replication.nearest) {
        const bool is_close = nearest->lag_bytes && *nearest->lag_bytes <= moment_bytes;
        return is_close ? DiskLoss{"seconds"} : DiskLoss{"unreceived", {}, nearest->name};
    }
    if (state.policy.host_protects_data) {
        return {"host"};
    }
    // A WAL archive doesn't count, because nothing here shows that it restores.
    if (state.offsite.newest.known()) {
        return {"since", state.offsite.newest, "", state.offsite.is_unchecked};
    }
    return {state.backup.known() ? "since_if_kept" : "everything", state.backup};
}

std::string disk_loss_text(const DiskLoss& loss, When now) {
    if (loss.since.known()) {
        return fmt::format(
            "everything since {}{}",
            loss.since.day() == now.day() ? loss.since.clock() : loss.since.local(),
            loss.extent != "since" ? ", if the backups survive"
            : loss.is_unchecked    ? ", if your copy command has delivered that backup"
                                   : ""
        );
    }
    if (loss.extent == "seconds") {
        return "about a second";
    }
    if (loss.extent == "unreceived") {
        return fmt::format("what {} hasn't received yet", printable(loss.receiver));
    }
    if (loss.extent == "host") {
        return "only what the host loses, by your setting";
    }
    return loss.extent == "unknown" ? "an unknown amount" : "everything";
}

}  // namespace tapline::health
