#include "central/cli/support/fleet_text.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/db/compat/fleet_terms.hpp"
#include "common/json_mapping.hpp"

namespace tapline::cli {

using Json = nlohmann::ordered_json;

std::string blockers_text(const std::vector<compat::Blocker>& blockers) {
    std::string text;
    for (const compat::Blocker& one : blockers) {
        text += fmt::format(
            "  {:<20} {:<9} last seen {:<20}  {}, since {}\n",
            one.controller,
            one.status,
            one.last_seen.value_or("never"),
            compat::why(one),
            one.since
        );
        if (one.is_replaced) {
            text +=
                "    That is a replaced card. Put it back, or if it is gone for good, run:\n    " +
                compat::retire_journal_command(one.controller, one.journal_id) + "\n";
        }
    }
    return text;
}

Json keepers_json(const std::vector<hold::Keeper>& keepers) {
    Json list = Json::array();
    for (const hold::Keeper& one : keepers) {
        list.push_back(
            {{"controller", one.controller},
             {"journal", one.journal},
             {"depth", one.depth},
             {"buffer_s", one.buffer_seconds},
             {"seen_s", one.is_away() ? Json(nullptr) : Json(one.seen_seconds)},
             {"told", one.told}}
        );
    }
    return list;
}

}  // namespace tapline::cli
