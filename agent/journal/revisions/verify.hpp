// Tests the user's revisions on a scratch journal: each is applied, reverted and applied again.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "common/error.hpp"
#include "common/revision/revision.hpp"

namespace tapline::journal {

struct VerifiedRevision {
    std::string id;
    /// The passes that succeeded: "upgrade", "downgrade", "upgrade again". An irreversible revision
    /// has only the first.
    std::vector<std::string> passed;
    /// What its author should know, such as "removes pours.glass, so a device waits until …".
    std::vector<std::string> notes;
    std::optional<Error> failure;
};

/// Works on a copy of `file`, from the revision that it is at, or on an invented journal. All pours
/// count as acknowledged. The list ends with the first revision that fails. Problems with the file
/// or the statements are thrown.
[[nodiscard]] std::vector<VerifiedRevision> verify_user_revisions(
    const std::vector<revision::Revision>& chain,
    const std::optional<std::filesystem::path>& file,
    const std::vector<std::string>& writer_statements,
    std::string_view shipped_sql = {}
);

}  // namespace tapline::journal
