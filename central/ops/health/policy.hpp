// The settings on which the list of problems depends.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace tapline::health {

struct Policy {
    std::int64_t backup_age_h = 24;
    std::vector<std::string> accepted{};  ///< alerts.ignore: kinds or codes of problems
    bool has_copy_command = false;
    bool host_protects_data = false;  ///< the owner says that it survives the loss of a disk

    /// A daily backup is a day old, and a little more, just before the next one is verified.
    [[nodiscard]] std::int64_t nightly_limit_s() const { return (backup_age_h + 2) * 3'600; }
};

}  // namespace tapline::health
