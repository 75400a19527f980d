#include "central/schema/catalog/finding_json.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::catalog {

namespace {

using Json = nlohmann::ordered_json;

constexpr std::size_t longest_shown = 400;

/// The attributes of one side; null for those that only the other side has.
Json side(const Attributes& own, const Attributes& other) {
    Json json = Json::object();
    for (const auto& [name, value] : own) {
        json[name] = value;
    }
    for (const auto& [name, value] : other) {
        if (!own.contains(name)) {
            json[name] = nullptr;
        }
    }
    return json;
}

std::string value_text(const Attributes& attributes, const std::string& name) {
    const auto found = attributes.find(name);
    if (found == attributes.end()) {
        // No list of rights is PostgreSQL's own, by which PUBLIC may execute functions.
        return name == "privileges" ? "(the default ones)" : "(nothing)";
    }
    const std::string& value = found->second;
    return value.size() <= longest_shown ? value : utf8_prefix(value, longest_shown) + " …";
}

}  // namespace

Json findings_json(const std::vector<Finding>& findings) {
    Json list = Json::array();
    for (const Finding& finding : findings) {
        Json expected = side(finding.expected, finding.found);
        Json found = side(finding.found, finding.expected);
        if (finding.change == Change::added) {
            expected = nullptr;
        }
        if (finding.change == Change::removed) {
            found = nullptr;
        }
        list.push_back(
            {{"object", finding.object},
             {"kind", to_string(finding.change)},
             {"expected", std::move(expected)},
             {"found", std::move(found)}}
        );
    }
    return list;
}

std::string findings_text(const std::vector<Finding>& findings) {
    std::string text;
    for (const Finding& finding : findings) {
        text += fmt::format("{:<8} {}\n", to_string(finding.change), finding.object);
        if (finding.change != Change::changed) {
            continue;
        }
        for (const std::string& name : attribute_names(finding.expected, finding.found)) {
            text += fmt::format(
                "         {}: expected {}\n         {:>{}}  found {}\n",
                name,
                value_text(finding.expected, name),
                "",
                name.size(),
                value_text(finding.found, name)
            );
        }
    }
    return text;
}

std::string finding_line(const Finding& finding) {
    std::string line = fmt::format("{} {}", finding.object, to_string(finding.change));
    if (finding.change == Change::changed) {
        for (const std::string& name : attribute_names(finding.expected, finding.found)) {
            line += fmt::format(
                ", {} {} instead of {}",
                name,
                value_text(finding.found, name),
                value_text(finding.expected, name)
            );
        }
    }
    return printable(line, std::string::npos);
}

}  // namespace tapline::catalog
