#include "common/check.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "common/counted.hpp"
#include "common/strings.hpp"
#include "common/system/output.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::checks {

namespace {

std::vector<std::string> unchecked_ids(std::span<const Check> checks) {
    std::vector<std::string> ids;
    for (const Check& check : checks) {
        if (check.verdict == Verdict::unknown && !std::ranges::contains(ids, check.id)) {
            ids.push_back(check.id);
        }
    }
    return ids;
}

}  // namespace

std::string_view name_of(Verdict verdict) noexcept {
    constexpr std::array<std::string_view, 5> names{"ok", "skip", "unknown", "warn", "fail"};
    return names.at(static_cast<std::size_t>(verdict));
}

int exit_code_of(std::span<const Check> checks) noexcept {
    Verdict worst = Verdict::ok;
    for (const Check& check : checks) {
        worst = std::max(worst, check.verdict);
    }
    if (worst == Verdict::fail) {
        return 5;
    }
    return worst == Verdict::warn ? 1 : 0;
}

std::string check_text(const Check& check) {
    const TextTable table({{"", 7}, {"", 20}, {}}, 2);
    std::string text = table.row(name_of(check.verdict), check.id, check.measured);
    if (!check.what_to_do.empty()) {
        text += "          What to do: " + check.what_to_do + "\n";
    }
    return fit_to_terminal(text);
}

std::string unchecked_text(std::span<const Check> checks) {
    const std::vector<std::string> ids = unchecked_ids(checks);
    return ids.empty() ? ""
                       : "Not checked, so a fault there would be missed: " + joined(ids) + ".\n";
}

std::string report_text(std::vector<Check> checks, bool shows_passed) {
    std::ranges::stable_sort(checks, std::greater(), [](const Check& check) {
        return std::max(check.verdict, Verdict::skip);
    });
    const auto count = [&checks](Verdict verdict) {
        return std::ranges::count(checks, verdict, &Check::verdict);
    };
    std::string text;
    std::string subject;
    std::set<std::string> skipped;
    for (const Check& check : checks) {
        if (check.verdict == Verdict::skip) {
            skipped.insert(check.id);
        }
        if (check.verdict > Verdict::skip || shows_passed) {
            if (std::exchange(subject, check.subject) != check.subject) {
                text += (subject.empty() ? "this machine" : subject) + '\n';
            }
            text += check_text(check);
        }
    }
    if (!shows_passed) {
        text += skipped.empty() ? "" : wrapped(joined(skipped), "Skipped: ");
        text += counted(count(Verdict::ok), "check") + " passed; --verbose lists all.\n";
    }
    const auto failed = count(Verdict::fail);
    const auto warned = count(Verdict::warn);
    return verdict_line(failed, warned, std::ssize(unchecked_ids(checks))) + terminal_text(text) +
           unchecked_text(checks);
}

nlohmann::ordered_json checks_json(std::span<const Check> checks) {
    auto list = nlohmann::ordered_json::array();
    for (const Check& check : checks) {
        list.push_back(
            {{"id", check.id},
             {"verdict", name_of(check.verdict)},
             {"measured", check.measured},
             {"what_to_do", check.what_to_do},
             {"subject", check.subject},
             {"code", check.code}}
        );
    }
    return list;
}

}  // namespace tapline::checks
