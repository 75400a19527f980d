// Finds out whether the tap's program still sends its pours to the backend itself.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/doctor/check.hpp"
#include "agent/doctor/tap_program.hpp"

namespace tapline::doctor {

struct SenderFacts {
    std::string journal;
    std::vector<TapProgram> direct;  ///< programs that call the backend without the endpoint
    std::string endpoint_url;        ///< empty if no program calls the endpoint
    bool has_endpoint = false;       ///< one is set up for this journal
    bool endpoint_answers = false;
    bool endpoint_reads_journal = false;
    std::string backend;                          ///< where the endpoint forwards to
    std::optional<std::int64_t> intercepted_seq;  ///< a guest's pour that the endpoint intercepted
    std::int64_t marked_pours = 0;    ///< recent pours that carry an answer of the backend
    std::int64_t booked_waiting = 0;  ///< charged by the backend, and not yet known to central
    std::int64_t unpaid_waiting = 0;  ///< charged by nobody
    bool central_is_away = false;
    std::string stale_hold_marker;   ///< its path, if central went away during a hold
    std::int64_t booked_in_all = 0;  ///< since the endpoint started

    [[nodiscard]] bool redirected() const { return !endpoint_url.empty() && direct.empty(); }
};

/// Reads the adopted journal as its owner, and waits up to 1 s for the endpoint.
[[nodiscard]] SenderFacts inspect_sender(const Look& look, const std::string& journal);

/// The check `endpoint`.
[[nodiscard]] Check evaluate_endpoint(const SenderFacts& facts);

/// The check `backend_fallback`.
[[nodiscard]] Check evaluate_backend_fallback(const SenderFacts& facts);

/// The check `second_sender`. Only a pour of the tap itself makes it `ok` or `fail`.
[[nodiscard]] Check evaluate_second_sender(const SenderFacts& facts);

}  // namespace tapline::doctor
