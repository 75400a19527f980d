// Members that more than one message has. Only the codec's own units include this.
#pragma once

#include <vector>

#include "common/wire/wire.hpp"
#include "common/wire/wire_json.hpp"

namespace tapline::wire {

[[nodiscard]] Json write(const Directives& directives);
[[nodiscard]] Json write(const ClockSample& clock);
[[nodiscard]] Json write(const std::vector<Released>& released);

/// A missing member (nullptr) reads as the defaults.
[[nodiscard]] Directives read_directives(const Json* json);
[[nodiscard]] ClockSample read_clock(const Json* json);
[[nodiscard]] Released read_released(const Json& json);

/// Adds `"evidence": [[seq, "base64"], …]` to the text of an object that has other members. There
/// is an entry for every pour, so no JSON tree is built.
void append_evidence(std::string& object, const std::vector<ChargeEvidence>& evidence);
/// Skips entries that are unusable or out of order: evidence never keeps a pour from central.
[[nodiscard]] std::vector<ChargeEvidence> read_evidence(const Json* json);

[[nodiscard]] Json write(const UserRevisionReport& report);
[[nodiscard]] Json write(const UserRevisionDirectives& directives);
/// A missing member (nullptr) reads as nullopt.
[[nodiscard]] std::optional<UserRevisionReport> read_revision_report(const Json* json);
[[nodiscard]] std::optional<UserRevisionDirectives> read_revision_directives(const Json* json);

/// Of one controller.
inline constexpr std::size_t max_taps = 500;
[[nodiscard]] std::int64_t read_tap(const Json& json);

}  // namespace tapline::wire
