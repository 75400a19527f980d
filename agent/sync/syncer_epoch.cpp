// The part of the syncer that asks for a new epoch when the journal and central tell different
// histories (docs/forks.md), and goes on in it.
#include <fmt/format.h>

#include "agent/sync/syncer.hpp"
#include "common/spdlog.hpp"
#include "common/test_hook.hpp"

namespace asio = boost::asio;

namespace tapline::sync {

namespace {

constexpr std::int64_t points_to_send = 200;

}  // namespace

asio::awaitable<wire::EpochRequest> Syncer::compose_epoch_request() {
    const Position position = position_;
    auto work = [position](journal::Journal& journal) {
        const journal::Identity identity = journal.identity();
        const journal::Counts counts = journal.counts();
        wire::EpochRequest request;
        request.epoch = identity.epoch;
        request.points = journal.chain_points(points_to_send);
        request.max_seq = counts.max_seq;
        // A file that lost its newest rows can't go on from a pour that it hasn't got.
        if (position.seq <= counts.max_seq) {
            request.last_common_seq = position.seq;
            request.hash = position.hash;
        }
        request.depth = counts.depth;
        return request;
    };
    wire::EpochRequest request = co_await store_.with(work);
    request.fingerprint = options_.fingerprint;
    request.clock.utc_ms = clock_.now_utc().time_since_epoch().count();
    request.clock.boot_id = options_.upkeep.boot.id();
    co_return request;
}

asio::awaitable<std::optional<wire::Problem>> Syncer::repair(std::string reason) {
    // What central has acked belongs to the old epoch.
    co_await write_down();
    progress_.step("epoch", options_.request_deadline + disk_limit);
    wire::EpochRequest request = co_await compose_epoch_request();
    request.reason = std::move(reason);
    std::string journal_id = status_.journal_id;
    EpochAnswer answer = co_await client_.epoch(
        std::move(journal_id), std::move(request), options_.request_deadline
    );
    if (auto* problem = std::get_if<wire::Problem>(&answer)) {
        co_return std::move(*problem);
    }
    co_await take_epoch(std::get<wire::EpochGrant>(answer));
    co_return std::nullopt;
}

asio::awaitable<void> Syncer::take_epoch(wire::EpochGrant grant) {
    test_stop_at("epoch.answered");
    auto work = [grant](journal::Journal& journal) {
        const auto ours =
            grant.cursor == 0 ? std::optional<RowHash>(RowHash{}) : journal.hash_at(grant.cursor);
        const bool same = ours && *ours == grant.hash;
        if (same) {
            journal.start_epoch(grant);
        }
        return same;
    };
    const bool same = co_await store_.with(work);
    if (!same) {
        throw Error(
            ErrorKind::protocol,
            "bad_grant",
            fmt::format(
                "central granted epoch {} from pour {}, where this journal's chain is another one",
                grant.epoch,
                grant.cursor
            ),
            "keep the journal and call the operator"
        );
    }
    test_stop_at("epoch.written");
    spdlog::warn(
        "{}: epoch {} -> {}: pours up to {} are central's already, later ones are sent again",
        options_.file,
        status_.epoch,
        grant.epoch,
        grant.cursor
    );
    ready_.reset();
    unmoved_.reset();
    unwritten_.reset();
    salvaged_ = false;
    position_ = Position{grant.cursor, grant.hash};
    prunable_through_ = std::min(grant.prunable_through, grant.cursor);
    target_ = pours_target(status_.journal_id, grant.epoch);
    status_.epoch = grant.epoch;
    status_.acked_through = grant.cursor;
    hello_due_ = true;
    upkeep_.wrote();
}

}  // namespace tapline::sync
