#include "central/ops/deploy/stages.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::deploy {

std::vector<StageSize> parse_stages(const std::vector<std::string>& texts) {
    std::vector<StageSize> sizes;
    for (std::string_view text : texts) {
        std::size_t number = 0;
        const char* end = text.data() + text.size();
        const std::string_view unit(std::from_chars(text.data(), end, number).ptr, end);
        if (number > 0 && unit.empty()) {
            sizes.push_back({.devices = number});
        } else if (number > 0 && number <= 100 && unit == "%") {
            sizes.push_back({.percent = number});
        } else if (take_prefix(text, "bar ") && !trimmed(text).empty()) {
            sizes.push_back({.bar = std::string(trimmed(text))});
        } else {
            throw Error(
                ErrorKind::usage,
                "config",
                fmt::format("'{}' in deploy.stages isn't a stage", printable(std::string(text))),
                R"(write a list such as ["3", "bar Harbour", "25%"])"
            );
        }
    }
    return sizes;
}

std::optional<rollout::Stage> next_stage(
    std::vector<StageSize> sizes,
    const std::vector<Candidate>& behind,
    const std::set<std::string>& current
) {
    std::vector<Candidate> rest = behind;
    std::erase_if(rest, [&](const Candidate& each) { return current.contains(each.device); });
    const std::size_t total = current.size() + rest.size();
    if (sizes.empty() && current.empty()) {
        sizes.push_back({.devices = std::min<std::size_t>(3, (total + 1) / 2)});
    }
    for (const StageSize& size : sizes) {
        const std::size_t wanted = std::max(size.devices, (size.percent * total + 99) / 100);
        rollout::Stage stage;
        for (const Candidate& each : rest) {
            const bool fits = size.bar.empty() ? current.size() + stage.devices.size() < wanted
                                               : each.bar == size.bar;
            if (fits && each.is_ready) {
                stage.devices.push_back(each.device);
            }
        }
        if (wanted >= total || stage.devices.size() == rest.size()) {
            break;
        }
        if (!stage.devices.empty()) {
            return stage;
        }
        if (current.empty()) {
            return std::nullopt;
        }
    }
    return rollout::Stage{.all_devices = true};
}

}  // namespace tapline::deploy
