#include "central/ingest/fleet/hello_responder.hpp"

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/one_line.hpp"
#include "common/sha256.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace tapline::fleet {

namespace {

/// Leaves out the numbers that ordinary pours change, which a heartbeat stores.
RowHash hash_of_request(const HelloRequest& request, const ServedTrust& served) {
    wire::Hello hello = request.hello;
    hello.acked_through = hello.acked_before = hello.max_seq = 0;
    hello.depth = hello.clock.utc_ms = hello.last_hello_number = 0;
    hello.free_bytes.reset();
    hello.acked_hash = {};
    Sha256 hash;
    hash.add(fmt::format(
        "{}\n{}\n{}\n{}",
        wire::encode(hello),
        request.caller ? to_hex(request.caller->fingerprint) : "",
        joined(served.root_ids),
        served.issuer_id
    ));
    return hash.finish();
}

}  // namespace

bool HelloResponder::is_repetition(const HelloRequest& request, const ServedTrust& served) {
    const RowHash hash = hash_of_request(request, served);
    const std::lock_guard lock(mutex_);
    const auto found = entries_.find(request.hello.journal_id);
    return found != entries_.end() && found->second.request_hash == hash &&
           clock_.now_mono() < found->second.expires_at;
}

std::optional<HelloResponder::Entry> HelloResponder::take(
    const HelloRequest& request, const ServedTrust& served
) {
    const RowHash hash = hash_of_request(request, served);
    const std::lock_guard lock(mutex_);
    const auto found = entries_.find(request.hello.journal_id);
    if (found == entries_.end() || found->second.request_hash != hash) {
        return std::nullopt;
    }
    Entry entry = std::move(entries_.extract(found).mapped());
    return clock_.now_mono() < entry.expires_at ? std::optional(std::move(entry)) : std::nullopt;
}

void HelloResponder::put(const std::string& journal_id, Entry entry) {
    const std::lock_guard lock(mutex_);
    if (entries_.size() >= max_journals) {
        entries_.clear();
    }
    entries_.insert_or_assign(journal_id, std::move(entry));
}

std::size_t HelloResponder::size() {
    const std::lock_guard lock(mutex_);
    return entries_.size();
}

HeartbeatReplies HelloResponder::answer_heartbeats(
    pg::Session& session, const std::vector<HelloRequest>& requests, const ServedTrust& served
) {
    std::vector<Entry> entries;
    std::vector<Heartbeat> heartbeats;
    for (const HelloRequest& request : requests) {
        if (auto entry = take(request, served)) {
            heartbeats.push_back({&request, entry->state});
            entries.push_back(std::move(*entry));
        }
    }
    HeartbeatReplies replies(requests.size());
    if (heartbeats.empty()) {
        return replies;
    }
    try {
        store_heartbeats(session, heartbeats);
    } catch (const Error& error) {
        // The full hello waits longer for locks, and can answer without the rollout.
        if (error.kind() != ErrorKind::pg) {
            throw;
        }
        spdlog::info("heartbeats fall back to full hellos: {}", printable_message(error.what()));
    }
    for (std::size_t i = 0; i < heartbeats.size(); ++i) {
        auto& [request, state, reply] = heartbeats[i];
        Entry& entry = entries[i];
        if (reply) {
            reply->journal_minimum = entry.journal_minimum;
            reply->taps = entry.taps;
            reply->user_revisions = entry.user_revisions;
            replies[static_cast<std::size_t>(request - requests.data())] = std::move(reply);
            entry.state = std::move(state);
            put(request->hello.journal_id, std::move(entry));
        }
    }
    return replies;
}

wire::Outcome<wire::HelloReply> HelloResponder::answer(
    pg::Session& session, const HelloRequest& request, const ServedTrust& served
) {
    const wire::Hello& said = request.hello;
    std::optional<HelloState> state;
    auto reply = hello(session, said.controller, said, request.journals_per_s, &state);
    if (is_dry_run(said)) {
        return reply;
    }
    if (reply && request.caller) {
        auto exchange = exchange_trust(session, served, *request.caller, said.trust);
        reply->trust = std::move(exchange.update);
        // An update may also be held back, until the other centrals agree.
        if (exchange.failed || reply->trust || (said.trust && lags_in_trust(*said.trust, served))) {
            state.reset();
        }
    }
    if (reply && state) {
        put(said.journal_id,
            {hash_of_request(request, served),
             clock_.now_mono() + max_age,
             std::move(*state),
             reply->journal_minimum,
             reply->taps,
             reply->user_revisions});
    }
    return reply;
}

}  // namespace tapline::fleet
