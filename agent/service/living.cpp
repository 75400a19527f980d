#include "agent/service/living.hpp"

#include <algorithm>
#include <filesystem>
#include <iterator>

#include "agent/own_table/location.hpp"
#include "agent/service/status_file.hpp"

namespace tapline::service {

namespace {

std::string real_path(const std::string& file) {
    std::error_code missing;
    const auto real = std::filesystem::weakly_canonical(own_table::program_file_of(file), missing);
    return missing ? file : real.string();
}

std::vector<AgentStatus> decoded(const std::vector<FoundStatus>& files, bool alive) {
    std::vector<AgentStatus> agents;
    for (const auto& found : files) {
        auto status = decode_status(found.text);
        if (found.alive == alive && status) {
            agents.push_back(std::move(*status));
        }
    }
    return agents;
}

}  // namespace

std::vector<AgentStatus> living_agents(
    const std::string& status_file, const Environment& environment
) {
    return decoded(find_status_files(status_file, environment), true);
}

std::vector<AgentStatus> known_agents(
    const std::string& status_file, const Environment& environment
) {
    const auto files = find_status_files(status_file, environment);
    auto known = decoded(files, false);
    auto living = decoded(files, true);
    std::move(living.begin(), living.end(), std::back_inserter(known));
    return known;
}

std::optional<ServedBy> served_by(const std::vector<AgentStatus>& agents, const std::string& file) {
    const auto wanted = real_path(file);
    std::optional<ServedBy> found;
    for (const auto& agent : agents) {
        for (const auto& journal : agent.journals) {
            if (real_path(journal.file) == wanted) {
                found = ServedBy{agent.pid, agent.name, agent.boot_id, agent.written_at, journal};
                found->renewal_error = agent.renewal_error;
                found->renewal_hint = agent.renewal_hint;
            }
        }
    }
    return found;
}

}  // namespace tapline::service
