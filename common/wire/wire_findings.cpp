#include "common/wire/wire_findings.hpp"

#include <algorithm>
#include <span>

#include "common/log.hpp"
#include "common/wire/wire_json.hpp"

namespace tapline::wire {

std::string encode(const Findings& findings) {
    constexpr std::size_t longest_bytes = 1'000;  // with the mark of the cut, below max_text_bytes
    Json list = Json::array();
    const std::span all(findings.all);
    for (const Finding& one : all.first(std::min(all.size(), max_findings))) {
        list.push_back(
            {{"check", printable(one.check, longest_bytes)},
             {"subject", printable(one.subject, longest_bytes)},
             {"text", printable(one.text, longest_bytes)},
             {"advice", printable(one.advice, longest_bytes)},
             {"severity", printable(one.severity, longest_bytes)}}
        );
    }
    return dump({{"findings", list}, {"complete", findings.complete}});
}

std::string encode_findings_reply(bool stored) {
    return dump({{"stored", stored}});
}

Findings decode_findings(std::string_view text) {
    const auto json = parse_object(text);
    const Reader reader(json);
    if (reader.child("findings") == nullptr) {
        malformed("findings is missing");  // it would read as "all is well"
    }
    auto all = reader.list<Finding>("findings", max_findings, [](const Json& item) {
        const Reader one(item);
        Finding finding;
        finding.check = one.text("check");
        finding.subject = one.text_or("subject");
        finding.text = one.text("text");
        finding.advice = one.text_or("advice");
        finding.severity = one.text_or("severity");
        return finding;
    });
    return {std::move(all), reader.flag_or("complete", false)};
}

bool decode_findings_reply(std::string_view text) {
    const auto json = parse_object(text);
    return Reader(json).flag_or("stored", false);
}

}  // namespace tapline::wire
