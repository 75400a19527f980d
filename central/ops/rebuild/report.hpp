// What a rebuilt server has lost, and which devices have returned to it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/rebuild/progress.hpp"

namespace tapline::rebuild {

struct Report {
    std::vector<std::string> returned;
    std::vector<std::string> absent;
    std::vector<std::string>
        pending;  ///< they wait for approval, because the backup lacks their keys
    std::optional<std::int64_t> gap;  ///< nullopt if a kept database has no open one
    std::string lost_from;            ///< empty if a kept database has no open gap
    std::string lost_until;
    std::int64_t resent_pours = 0;
    std::int64_t outstanding_pours = 0;  ///< that returned devices have yet to resend

    [[nodiscard]] bool is_complete() const { return absent.empty() && outstanding_pours == 0; }
};

[[nodiscard]] Report read_report(pg::Session& session, const Progress& progress);

[[nodiscard]] std::string report_text(const Report& report, const Progress& progress);

}  // namespace tapline::rebuild
