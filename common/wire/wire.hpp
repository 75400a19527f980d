// The messages of wire version 1, and the one codec that both ends use (docs/reference/wire.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/pour.hpp"
#include "common/row_hash.hpp"
#include "common/wire/user_revisions.hpp"

namespace tapline::wire {

inline constexpr int protocol_version = 1;

inline constexpr std::size_t max_batch_rows = 500;
inline constexpr std::size_t max_batch_bytes =
    std::size_t{256} * 1024;  ///< of JSON; one larger row goes alone, cut
inline constexpr std::size_t max_body_bytes =
    std::size_t{1024} * 1024;                      ///< what central reads at all
inline constexpr std::size_t max_columns = 64;     ///< of a pour; as many more that somebody added
inline constexpr std::size_t max_name_bytes = 64;  ///< of a column's name
inline constexpr std::size_t max_answer_items = 500;  ///< quarantined and released, each
inline constexpr std::size_t max_absent_ranges = 1000;
inline constexpr std::size_t max_chain_points = 256;
inline constexpr std::size_t max_unseen_ranges = 32;    ///< of one boot
inline constexpr std::size_t max_evidence_bytes = 384;  ///< of one pour, before base64
inline constexpr std::size_t max_reported_roots = 16;
inline constexpr std::int64_t max_heartbeat_s = 3'600;

/// In Hello::capabilities: the sender acts on Problem::new_journal.
inline constexpr std::string_view new_journal_capability = "new_journal";
/// In Hello::capabilities: central answers, but stores nothing.
inline constexpr std::string_view dry_run_capability = "dry_run";

/// How fast a device's clock is assumed to drift from central's at most: 0.36 s in an hour.
inline constexpr std::int64_t max_clock_drift_ppm = 100;
/// Agents that send Boot::observed report every larger step. Older ones report those over 1 s.
inline constexpr std::int64_t max_unreported_step_ms = 100;
/// Decoders drop a ClockExchange with a number beyond this (300 years), so sums can't overflow.
inline constexpr std::int64_t max_clock_ms = std::int64_t{300} * 366 * 86'400'000;

/// Both ends are included.
struct SeqRange {
    Seq first = 0;
    Seq last = 0;
    bool operator==(const SeqRange&) const = default;
};

struct ClockStep {
    Seq after_seq = 0;          ///< rows up to this one were written before the step
    std::int64_t delta_ms = 0;  ///< what was added to the clock
    bool operator==(const ClockStep&) const = default;
};

/// A measurement of a boot's final clock (see Boot) against central's, from one hello and its
/// reply. When the final clock read T, central's read T + offset_ms, give or take
/// error_ms + |T - at_ms| * max_clock_drift_ppm / 1'000'000.
struct ClockExchange {
    std::int64_t offset_ms = 0;  ///< central's clock minus the final clock
    std::int64_t error_ms = 0;   ///< half the round trip; more if two measurements disagreed
    std::int64_t at_ms = 0;      ///< when it was measured, by the final clock
    bool operator==(const ClockExchange&) const = default;
};

/// The rows whose clock the agent can vouch for: Boot::first_seq..through_seq, except `unseen`.
/// The boot's steps, exchange and `synchronized` say nothing about the time in any other row.
struct ObservedRows {
    /// Later rows, up to the next boot's first_seq, were written after the agent's last note: in
    /// this boot, in the next one before the agent started, or in a boot without an agent.
    /// It is first_seq - 1 if the agent saw no row.
    Seq through_seq = 0;
    /// Rows of this boot that may be on either side of a step. Ascending and disjoint.
    std::vector<SeqRange> unseen{};
    /// By the final clock: all rows before first_seq had been committed by this time.
    std::int64_t from_ms = 0;
    /// By the final clock: no row after through_seq had been committed at this time.
    std::int64_t until_ms = 0;
    bool operator==(const ObservedRows&) const = default;
};

/// What is known about the device's clock during one boot; a Pi has no RTC. A row belongs to the
/// last boot with first_seq <= seq. The *final clock* is the device's clock after all `steps`: add
/// the delta of every step with after_seq >= seq to a row's time to get its time by that clock.
struct Boot {
    std::string boot_id;
    Seq first_seq = 0;             ///< the first row written after the agent started in this boot
    bool synchronized = false;     ///< the kernel said so (adjtimex) at the end of what we know
    std::vector<ClockStep> steps;  ///< at most 32; older ones are added up into the first
    /// The most precise one; nullopt if central wasn't reached in this boot.
    std::optional<ClockExchange> exchange{};
    /// nullopt if only an older agent ran in this boot. Its last rows may then be the next boot's.
    std::optional<ObservedRows> observed{};
    bool operator==(const Boot&) const = default;
};

/// Central's authenticated record of how it settled one row. The agent stores the newest one for
/// each row without interpreting it, and returns it whenever it sends that row again.
struct ChargeEvidence {
    Seq seq = 0;
    std::string bytes;  ///< 1..max_evidence_bytes of any value; base64 on the wire
    bool operator==(const ChargeEvidence&) const = default;
};

struct ClockSample {
    std::int64_t utc_ms = 0;  ///< the device's clock when the request was made
    std::string boot_id;
    bool operator==(const ClockSample&) const = default;
};

/// What a device has stored about central. A root's id is the first 16 hex digits of its SHA-256.
struct TrustReport {
    std::vector<std::string> roots;  ///< ids; at most max_reported_roots
    std::string issuer;              ///< id of the root that signed the device's certificate
    std::string address;             ///< central's URL
    bool operator==(const TrustReport&) const = default;
};

/// Each member is empty if the device's report already agrees with central.
struct TrustUpdate {
    std::string roots;    ///< PEM, at most pki::max_bundle_bytes; replaces the device's roots
    std::string issuer;   ///< id of the root that signs now: the device should renew
    std::string address;  ///< the announced URL
    bool operator==(const TrustUpdate&) const = default;
};

struct Hello {
    int protocol_min = protocol_version;
    int protocol_max = protocol_version;
    std::string agent_version;
    std::string controller;  ///< the device's name; a certificate replaces it
    std::string journal_id;  ///< UUID, lower case
    std::int64_t epoch = 1;
    std::string revision;  ///< the journal's revision now
    std::string oldest_unacked_revision;
    std::string fingerprint;  ///< of the hardware: reported, never the identity
    Seq acked_through = 0;
    RowHash acked_hash{};  ///< the agent's chain at acked_through
    Seq max_seq = 0;
    std::int64_t depth = 0;                    ///< pours not acked
    std::optional<std::int64_t> free_bytes{};  ///< nullopt if it couldn't be measured
    std::int64_t released_through = 0;  ///< id of the last release the agent has written down
    ClockSample clock;
    std::vector<std::string> capabilities;
    Seq acked_before = 0;                                ///< as in Batch
    std::optional<UserRevisionReport> user_revisions{};  ///< nullopt: an older agent
    /// The idle interval of a metered agent; 0 if it follows central's.
    std::int64_t heartbeat_s = 0;
    std::optional<TrustReport> trust{};
    std::int64_t last_hello_number = 0;  ///< from the last reply; 0: none since the agent started
};

struct Directives {
    bool hold = false;
    std::string hold_reason;
    std::int64_t heartbeat_s = 60;
    /// Over how long the fleet comes back after central was away; a few devices need no time for
    /// it. nullopt: central doesn't say, as in an ack.
    std::optional<std::int64_t> return_s;
    bool operator==(const Directives&) const = default;
};

/// A quarantined pour of this journal that has left the quarantine since.
struct Released {
    std::int64_t id = 0;  ///< ascending per journal
    Seq seq = 0;
    std::string outcome;     ///< "settled" or "dismissed"
    std::string evidence{};  ///< as ChargeEvidence::bytes; if empty, the stored one is kept
    bool operator==(const Released&) const = default;
};

struct HelloReply {
    int protocol = protocol_version;
    std::string central_revision;  ///< of the lineage `tapline`
    Seq cursor = 0;
    RowHash hash_at_cursor{};
    Seq prunable_through = 0;
    std::int64_t batch_rows = max_batch_rows;
    std::int64_t batch_bytes = max_batch_bytes;
    std::int64_t server_utc_ms = 0;
    /// The journal revision below which central settles nothing any more; empty: none is fixed.
    std::string journal_minimum;
    std::vector<std::int64_t> taps;  ///< that it may report for; empty: every one
    std::vector<Released> released;
    Directives directives;
    std::optional<UserRevisionDirectives> user_revisions{};  ///< nullopt: central has no rollouts
    std::optional<TrustUpdate> trust{};
    /// This journal's pours that wait in quarantine, up to 10,000.
    std::optional<std::int64_t> quarantine_waiting{};
    std::string quarantine_code{};  ///< of the newest of them
    bool pending_approval = false;
    /// Counts this journal's hellos. It is durable, so only a restore can take it back.
    std::int64_t hello_number = 0;
};

using AbsentRange = SeqRange;

/// One request, one answer, one transaction; never across a revision of the journal.
struct Batch {
    std::string journal_id;  ///< from the path
    std::int64_t epoch = 1;  ///< from the path
    std::string revision;
    Seq first_seq = 0;  ///< what the agent believes is cursor + 1; the row itself may be absent
    Seq last_seq = 0;   ///< seq of the last row
    RowHash prev_hash{};
    RowHash hash{};  ///< the chain at last_seq
    std::vector<RawPour> rows;
    std::vector<AbsentRange> absent;  ///< seqs of first_seq..last_seq that hold no row
    /// A row over the byte limit goes alone with its long values cut; `hash` covers the whole row,
    /// so central takes it on trust and keeps the row in quarantine as row_too_large.
    bool truncated = false;
    /// The boots of the rows, oldest first, and the next boot if the last row wasn't observed.
    std::vector<Boot> boots;
    ClockSample clock;
    std::int64_t released_through = 0;
    /// The highest seq of this file that central has ever acknowledged, in any epoch. Rows up to it
    /// are being sent again. It isn't authenticated, and older agents send 0.
    Seq acked_before = 0;
    std::vector<ChargeEvidence> evidence{};  ///< ascending, for those rows that have any
};

struct Quarantined {
    Seq seq = 0;
    std::string code;
    std::string detail;
    bool operator==(const Quarantined&) const = default;
};

struct Ack {
    Seq acked_through = 0;
    std::vector<Quarantined> quarantined;
    std::vector<Released> released;
    Seq prunable_through = 0;
    Directives directives;
    /// For rows of this batch, ascending. A row that isn't listed keeps its stored evidence.
    std::vector<ChargeEvidence> evidence{};
};

/// The identity under which a copy of another controller's journal continues.
struct NewJournal {
    std::string journal_id;
    std::int64_t epoch = 1;
    bool operator==(const NewJournal&) const = default;
};

/// RFC 9457. `action` tells the agent what to do: retry, hold, resync, fork, split, upgrade, renew,
/// wait.
struct Problem {
    int status = 500;
    std::string code;
    std::string title;
    std::string detail;
    std::string action;
    std::optional<std::chrono::seconds> retry_after;
    std::optional<Seq> expected_seq;  ///< with code "gap"
    // With a refused hello, as its reply would tell them: an agent may raise its journal by them.
    std::string central_revision;
    std::string journal_minimum;
    std::optional<NewJournal> new_journal{};  ///< with a hello's "not_yours"
};

/// A result, or the problem that central answers with instead.
template <typename Result>
using Outcome = std::expected<Result, Problem>;

/// A place in a journal's chain.
struct ChainPoint {
    Seq seq = 0;
    RowHash hash{};
    bool operator==(const ChainPoint&) const = default;
};

/// `POST /v1/journals/{id}/epochs`: this journal and central tell different histories; where may
/// mine go on?
struct EpochRequest {
    std::int64_t epoch = 1;   ///< the journal's own
    Seq last_common_seq = 0;  ///< what this file knows as acked: surely common if central has it
    RowHash hash{};           ///< the journal's chain there
    std::vector<ChainPoint> points;  ///< more places of the same chain, ascending
    Seq max_seq = 0;
    std::int64_t depth = 0;
    std::string fingerprint;
    std::string reason;  ///< fork, restored or salvage
    ClockSample clock;
    Seq acked_before = 0;  ///< as in Batch
};

struct EpochGrant {
    std::int64_t epoch = 0;
    Seq cursor = 0;  ///< pours up to here are settled; the chain goes on from there
    RowHash hash{};  ///< the asker's own chain at cursor
    Seq prunable_through = 0;
};

/// `POST /v1/enroll`: the code of a token, and a request whose key was made on the device.
struct EnrollRequest {
    std::string code;
    std::string csr;  ///< PKCS #10 as PEM
    std::string agent_version;
    // What the device asks for. Only an image token uses them.
    std::string name{};
    std::vector<std::int64_t> taps{};
};

/// `POST /v1/renew`, over a connection with the certificate that is to be renewed.
struct RenewRequest {
    std::string csr;  ///< signed by the same key
};

/// The answer to both.
struct Enrolled {
    std::string name;
    std::string certificate;  ///< PEM
    std::string roots;        ///< PEM; who signs central's certificate from now on
    std::vector<std::int64_t> taps;
    std::int64_t server_utc_ms = 0;
    bool pending = false;  ///< the device waits for an operator's approval
};

/// Encoders never fail: every value SQLite can hold has a form (docs/reference/wire.md, Values).
[[nodiscard]] std::string encode(const Hello& hello);
[[nodiscard]] std::string encode(const HelloReply& reply);
[[nodiscard]] std::string encode(const Batch& batch);
[[nodiscard]] std::string encode(const Ack& ack);
[[nodiscard]] std::string encode(const Problem& problem);
[[nodiscard]] std::string encode(const EnrollRequest& request);
[[nodiscard]] std::string encode(const RenewRequest& request);
[[nodiscard]] std::string encode(const Enrolled& enrolled);
[[nodiscard]] std::string encode(const EpochRequest& request);
[[nodiscard]] std::string encode(const EpochGrant& grant);

/// Decoders throw Error{protocol, "malformed"}: truncated JSON, a missing or mistyped member, too
/// many items, nesting deeper than 8. Unknown members are ignored.
[[nodiscard]] Hello decode_hello(std::string_view json);
[[nodiscard]] HelloReply decode_hello_reply(std::string_view json);
[[nodiscard]] Batch decode_batch(std::string_view json);
[[nodiscard]] Ack decode_ack(std::string_view json);
[[nodiscard]] EnrollRequest decode_enroll_request(std::string_view json);
[[nodiscard]] RenewRequest decode_renew_request(std::string_view json);
[[nodiscard]] Enrolled decode_enrolled(std::string_view json);
[[nodiscard]] EpochRequest decode_epoch_request(std::string_view json);
[[nodiscard]] EpochGrant decode_epoch_grant(std::string_view json);
/// Never throws: a proxy's HTML page becomes a Problem with that status and code "not_tapline".
[[nodiscard]] Problem decode_problem(int status, std::string_view body);

/// The JSON text of one row as it stands in a batch: the raw evidence in quarantine and receipts.
[[nodiscard]] std::string encode_row(const RawPour& row);
[[nodiscard]] RawPour decode_row(std::string_view json);

}  // namespace tapline::wire
