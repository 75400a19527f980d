// The parts of the hello and its reply that concern the user's own journal revisions
// (docs/reference/wire.md, User revisions). An empty revision id means "before the first one".
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace tapline::wire {

inline constexpr std::size_t max_order_steps = 1000;
inline constexpr std::size_t max_app_revisions = 1000;
/// `GET` of this path followed by a revision's id returns a RevisionFile.
inline constexpr std::string_view revision_file_path = "/v1/journal-revisions/";

enum class AttemptState {
    running,  ///< fetching, migrating or on probation; the head may already be the target
    waiting,  ///< the agent retries by itself for as long as it gets the order
    applied,  ///< final; probation is over
    failed,   ///< final; the agent doesn't repeat this attempt
};

[[nodiscard]] const char* to_string(AttemptState state) noexcept;
[[nodiscard]] std::optional<AttemptState> parse_attempt_state(std::string_view name) noexcept;

/// What became of the last order. Every hello repeats it.
struct AttemptOutcome {
    std::int64_t attempt = 0;
    AttemptState state = AttemptState::running;
    std::string revision{};  ///< the step that the state is about
    std::string code{};
    std::string message{};  ///< printable; the encoder cuts it to 1,000 bytes
    bool operator==(const AttemptOutcome&) const = default;
};

struct UserRevisionReport {
    std::string head{};
    std::string chain_digest{};  ///< of the applied revisions
    /// The revision under which the oldest unacknowledged pour was written; `head` without one.
    std::string oldest_unacked{};
    bool accepts_remote = true;
    std::optional<AttemptOutcome> outcome{};
    bool operator==(const UserRevisionReport&) const = default;
};

struct OrderStep {
    std::string id;
    std::string digest;  ///< revision::Revision::digest of the published file
    bool operator==(const OrderStep&) const = default;
};

struct RevisionOrder {
    std::int64_t attempt = 0;  ///< positive; a new number makes a device that failed try again
    bool downgrade = false;
    std::string target{};
    /// From the reported head to the target, in the order of execution. A downgrade needs none,
    /// because it runs the SQL that the journal has stored.
    std::vector<OrderStep> steps{};
    bool operator==(const RevisionOrder&) const = default;
};

struct UserRevisionDirectives {
    std::string minimum{};  ///< the user revision that an applied contract requires
    /// The revisions of `app` that central knows to be applied; at least its heads.
    std::vector<std::string> app_revisions{};
    std::optional<RevisionOrder> order{};
    bool operator==(const UserRevisionDirectives&) const = default;
};

struct RevisionFile {
    std::string id;
    std::string text;  ///< the published file, byte for byte; base64 on the wire
};

[[nodiscard]] std::string encode(const RevisionFile& file);
/// Throws Error{protocol, "malformed"}.
[[nodiscard]] RevisionFile decode_revision_file(std::string_view text);

}  // namespace tapline::wire
