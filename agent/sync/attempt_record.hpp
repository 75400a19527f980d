// What the agent must remember about central's last revision order across a crash. It is stored
// beside the journal, so that a failure can be recorded while the journal is locked.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "common/wire/user_revisions.hpp"

namespace tapline::sync {

struct AttemptRecord {
    std::optional<wire::AttemptOutcome> outcome;
    std::string target;
    /// A revision that hasn't passed its probation; set before it is applied. If the attempt has
    /// failed, it still has to be reverted.
    std::string unproven;
    /// The journal's backups when the attempt began. Any other one was made for this attempt.
    std::vector<std::string> earlier_backups;
    int crashes = 0;  ///< during the current step

    bool operator==(const AttemptRecord&) const = default;

    [[nodiscard]] bool is(wire::AttemptState state) const {
        return outcome && outcome->state == state;
    }
};

/// A missing or unreadable file gives an empty record; central then repeats its order.
[[nodiscard]] AttemptRecord read_attempt(const std::filesystem::path& real_journal);

/// Replaces the file atomically. Throws storage*/"write_file".
void write_attempt(const std::filesystem::path& real_journal, const AttemptRecord& record);

/// For example "waiting at a1b2 (disk_full): …".
[[nodiscard]] std::string describe(const wire::AttemptOutcome& outcome);

}  // namespace tapline::sync
