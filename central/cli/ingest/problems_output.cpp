#include "central/cli/ingest/problems_output.hpp"

#include <map>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/page_words.hpp"
#include "central/web/data/alerts.hpp"
#include "central/web/views/views.hpp"
#include "common/counted.hpp"
#include "common/system/terminal.hpp"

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

nlohmann::ordered_json disk_loss_json(const health::DiskLoss& loss) {
    using nlohmann::ordered_json;
    return {
        {"extent", loss.extent},
        {"since", loss.since.known() ? ordered_json(loss.since.iso_utc()) : ordered_json()}};
}

std::string problems_text(std::vector<health::Problem> problems, health::When now) {
    page::rank_problems(problems);
    std::map<std::string, std::string> by_remedy;
    for (const health::Problem& problem : problems) {
        const ProblemSeverity severity = health::severity_of(problem);
        health::Problem worded = problem;
        if (problem.kind == "quarantine") {
            worded.detail = page::code_text(english_view(), "why", problem.detail).plain_text();
        } else if (problem.kind == "flagged") {
            worded.detail = page_word("flag.", problem.detail);
        }
        const std::string label(severity_name(severity));
        const std::int64_t age_s = now.utc_s - problem.since.utc_s;
        const std::string age = problem.since.known() ? " (" + age_text(age_s) + ")" : "";
        const Colour colour = severity == ProblemSeverity::critical ? Colour::red : Colour::yellow;
        by_remedy[health::remedy_of(problem)] +=
            wrapped(health::summary_of(worded) + age, label + ": ")
                .replace(0, label.size(), coloured(colour, label));
    }
    std::string text;
    for (const health::Problem& problem : problems) {
        if (const auto group = by_remedy.extract(health::remedy_of(problem))) {
            // The command gets a line of its own, so that it can be pasted.
            std::string advice = group.key();
            std::string command = health::command_of(problem);
            command.resize(advice.ends_with(command) ? command.size() : 0);
            advice.resize(advice.size() - command.size());
            text += group.mapped() + (advice.empty() ? "" : wrapped(advice, "    "));
            text += command.empty() ? "" : "      " + command + '\n';
        }
    }
    return text.empty() ? text : '\n' + text;
}

std::string time_with_age(health::When time, health::When now) {
    return time.known() ? fmt::format("{} ({})", time.local(), age_text(now.utc_s - time.utc_s))
                        : "never";
}

}  // namespace tapline::cli
