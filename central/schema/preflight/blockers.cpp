#include "central/schema/preflight/blockers.hpp"

#include <nlohmann/json.hpp>

#include "central/schema/revision/fleet_gate.hpp"
#include "common/json_mapping.hpp"

namespace tapline::preflight {

namespace {

using Json = nlohmann::ordered_json;

Json text_or_null(const std::string& text) {
    return text.empty() ? Json(nullptr) : Json(text);
}

}  // namespace

Json blockers_json(const std::vector<compat::Blocker>& blockers) {
    Json list = Json::array();
    for (const compat::Blocker& blocker : blockers) {
        list.push_back(
            {{"controller", blocker.controller},
             {"status", blocker.status},
             {"agent_version", blocker.agent_version},
             {"last_seen", blocker.last_seen},
             {"journal", text_or_null(blocker.journal_id)},
             {"revision", text_or_null(blocker.revision)},
             {"oldest_unacked", text_or_null(blocker.oldest_unacked)},
             {"rows", blocker.rows},
             {"since", blocker.since},
             {"reason", compat::to_string(blocker.reason)},
             {"why", compat::why(blocker)}}
        );
    }
    return list;
}

Json blockers_of(
    pg::Session& session,
    const revision::LineageSet& set,
    const std::vector<revision::PartStep>& steps
) {
    try {
        revision::check_contracts(session, set, steps);
    } catch (const compat::Blocked& blocked) {
        return blockers_json(blocked.blockers());
    }
    return Json::array();
}

}  // namespace tapline::preflight
