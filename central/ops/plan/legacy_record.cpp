#include "central/ops/plan/legacy_record.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/strings.hpp"

namespace tapline::change::legacy {

RollbackOption option_in_reason(std::string_view why) {
    for (const auto option :
         {RollbackOption::restore, RollbackOption::current_phase, RollbackOption::two_phases}) {
        if (why == "asked for by " + to_cli_flags(option)) {
            return option;
        }
    }
    return RollbackOption::none;
}

RollbackOption option_in_message(std::string_view message, const std::string& target) {
    return take_prefix(message, fmt::format("it was rolled back to {}: ", target))
               ? option_in_reason(message)
               : RollbackOption::none;
}

bool commits_separately(const preflight::DryRunStatement& statement) {
    return statement.commits == "by itself" || statement.commits == "page by page";
}

std::vector<std::string> lint_allowances(
    const std::string& sql, const std::vector<preflight::DryRunStep>& steps
) {
    constexpr std::string_view directive = "-- tapline: allow ";
    std::vector<std::string> allowances;
    std::size_t next = 0;
    bool is_tapline_step = false;
    for (const std::string& line : split_at(sql, '\n')) {
        // Each step begins with the line "-- ID (FILE)".
        if (next < steps.size() && line.starts_with(fmt::format("-- {} (", steps[next].id))) {
            is_tapline_step = steps[next++].lineage == revision::LineageName::tapline;
        }
        if (const auto at = line.find(directive); at != std::string::npos && !is_tapline_step) {
            allowances.push_back(line.substr(at + directive.size()));
        }
    }
    return allowances;
}

bool was_reported_as_new(const std::vector<Event>& events, const std::string& object) {
    return std::ranges::any_of(events, [&object](const Event& event) {
        if (event.kind() != EventKind::checked) {
            return false;
        }
        const auto lines = event.data.value("health", std::vector<std::string>());
        return std::ranges::contains(lines, fmt::format("index {} isn't valid", object)) ||
               std::ranges::contains(lines, fmt::format("constraint {} isn't validated", object));
    });
}

LockWarnings lock_warnings(std::string_view review) {
    const auto tables_after = [lines = split_at(review, '\n')](std::string_view prefix) {
        std::set<std::string> tables;
        for (std::string_view line : lines) {
            if (!take_prefix(line, prefix)) {
                continue;
            }
            for (const std::string& table : split_at(line, ',')) {
                tables.emplace(trimmed(table));
            }
        }
        return tables;
    };
    return {
        tables_after("    meanwhile nobody can use "),
        tables_after("    meanwhile nobody can write to "),
        tables_after("    meanwhile only the rows being written are locked in "),
        tables_after("    it takes longer with a larger ")};
}

}  // namespace tapline::change::legacy
