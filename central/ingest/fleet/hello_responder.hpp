// Answers hellos, and remembers the last answer to each journal so that its heartbeats are cheap.
// What it remembers is checked against the database each time, so another central misses nothing.
#pragma once

#include <chrono>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>

#include "central/ingest/fleet/devices/device_trust.hpp"
#include "central/ingest/fleet/hello.hpp"
#include "central/ingest/fleet/hello_request.hpp"

namespace tapline::fleet {

/// Thread-safe. Both answers block, and throw as hello() does.
class HelloResponder {
  public:
    static constexpr std::size_t max_journals = 50'000;
    /// This limits how long anything that a heartbeat doesn't check can stay unnoticed.
    static constexpr std::chrono::minutes max_age{30};

    explicit HelloResponder(const Clock& clock = system_clock()) : clock_(clock) {}

    /// Whether answer_heartbeats() is worth a try.
    [[nodiscard]] bool is_repetition(const HelloRequest& request, const ServedTrust& served);

    /// How many journals have a remembered answer.
    [[nodiscard]] std::size_t size();

    /// A request gets no reply if its device isn't enrolled, or if it or the database has news.
    [[nodiscard]] HeartbeatReplies answer_heartbeats(
        pg::Session& session, const std::vector<HelloRequest>& requests, const ServedTrust& served
    );

    /// hello(), and over TLS also exchange_trust(). The caller has admitted the device.
    [[nodiscard]] wire::Outcome<wire::HelloReply> answer(
        pg::Session& session, const HelloRequest& request, const ServedTrust& served
    );

  private:
    struct Entry {
        RowHash request_hash{};
        MonoTime expires_at;
        HelloState state;
        std::string journal_minimum;
        std::vector<std::int64_t> taps;
        std::optional<wire::UserRevisionDirectives> user_revisions;
    };

    /// Removes the journal's entry, and returns it if it fits the request.
    [[nodiscard]] std::optional<Entry> take(const HelloRequest& request, const ServedTrust& served);
    void put(const std::string& journal_id, Entry entry);

    const Clock& clock_;
    std::mutex mutex_;
    std::unordered_map<std::string, Entry> entries_;
};

}  // namespace tapline::fleet
