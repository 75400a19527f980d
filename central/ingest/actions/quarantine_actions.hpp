// A person's decisions on waiting pours, for the commands and the page alike.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "central/ingest/settle/quarantine/lost_entries.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"

namespace tapline::actions {

enum class Verdict { retry, resolve, write_off, dismiss };

struct Decision {
    Verdict verdict = Verdict::retry;
    settle::OperatorWord word;
    settle::Override instead{};  ///< its keg may be named as pours::find_keg_key() accepts it
};

/// Does the work and rolls it back. A guest who is named for an unknown card pays with their only
/// card. Throws as the decisions in quarantine.hpp, and Error{usage, "unknown_keg" |
/// "ambiguous_keg"}.
[[nodiscard]] settle::Preview preview(pg::Session& session, std::int64_t id, Decision decision);

/// With `shown`, the mark of a preview, the pour goes on waiting as "changed" if the effect differs
/// by now.
settle::MoveResult decide(
    pg::Session& session,
    std::int64_t id,
    Decision decision,
    const std::optional<std::string>& shown = std::nullopt
);

/// Tells one effect from another. It guards against changes, not against the person.
[[nodiscard]] std::string mark_of(const settle::Preview& effect);
[[nodiscard]] std::string mark_of(const std::vector<settle::Preview>& effects);

/// Gives all pours of a lost guest or keg another one. It is rolled back unless the effects have
/// the mark `shown`; nullopt accepts any.
std::vector<settle::Preview> replace_lost(
    pg::Session& session,
    settle::Replacement replacement,
    const settle::OperatorWord& word,
    const std::optional<std::string>& shown
);

/// Returns the waiting pours with the filter's code, up to the id `through`. Throws Error{refused,
/// "mixed_pours" | "mixed_write_off"} unless they agree in what the decision replaces.
[[nodiscard]] std::vector<std::int64_t> select_alike(
    pg::Session& session,
    const settle::QuarantineFilter& filter,
    std::int64_t through,
    const Decision& decision
);

/// Names a candidate in a form. Its number wouldn't do, because the list may change meanwhile.
[[nodiscard]] std::string candidate_key(const settle::Candidate& candidate);

/// Returns the candidate with this key, or with this number in `quarantine show`. Throws
/// Error{usage, "unknown_candidate"} or Error{refused, "stale_preview"}. For a pour that no longer
/// waits it returns no one, and the decision then says why.
[[nodiscard]] settle::Assignment find_candidate(
    pg::Session& session,
    std::int64_t id,
    const Decision& decision,
    const std::variant<std::string, std::int64_t>& key_or_number
);

/// The values of a waiting row as the tap wrote them, or a dash.
struct RecordedValues {
    std::string card;
    std::string tap;
    std::string volume_ml;
};

[[nodiscard]] RecordedValues recorded_values(const std::string& raw);

}  // namespace tapline::actions
