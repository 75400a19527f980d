#include "central/cli/ingest/problems_output.hpp"

#include <map>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace tapline::cli {

nlohmann::ordered_json problems_json(const std::vector<health::Problem>& problems) {
    using nlohmann::ordered_json;
    const auto or_null = [](const std::string& text) {
        return text.empty() ? ordered_json(nullptr) : ordered_json(text);
    };
    ordered_json list = ordered_json::array();
    for (const health::Problem& problem : problems) {
        list.push_back(
            {{"kind", problem.kind},
             {"code", health::code_of(problem)},
             {"severity", severity_name(health::severity_of(problem))},
             {"controller", or_null(problem.device)},
             {"bar", or_null(problem.bar)},
             {"since", or_null(problem.since.known() ? problem.since.iso_utc() : "")},
             {"summary", health::summary_of(problem)},
             {"remedy", health::remedy_of(problem)}}
        );
    }
    return list;
}

std::string problems_text(const std::vector<health::Problem>& problems) {
    std::map<ProblemSeverity, std::map<std::string, std::string>, std::greater<>> groups;
    for (const health::Problem& problem : problems) {
        const ProblemSeverity severity = health::severity_of(problem);
        groups[severity][health::remedy_of(problem)] +=
            fmt::format("  {}: {}\n", severity_name(severity), health::summary_of(problem));
    }
    std::string text;
    for (const auto& [severity, by_remedy] : groups) {
        for (const auto& [remedy, lines] : by_remedy) {
            text += remedy.empty() ? lines : fmt::format("{}    {}\n", lines, remedy);
        }
    }
    return text.empty() ? text : "\nproblems:\n" + text;
}

}  // namespace tapline::cli
