#include "central/ops/plan/reporter.hpp"

#include <atomic>

#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

std::atomic<const Reporter*>& current_reporter() {
    static std::atomic<const Reporter*> reporter = nullptr;
    return reporter;
}

}  // namespace

void set_reporter(const Reporter* reporter) {
    current_reporter() = reporter;
}

void report_lines(std::string_view lines) {
    if (const Reporter* reporter = current_reporter(); reporter != nullptr && !lines.empty()) {
        reporter->say(std::string(lines.substr(0, lines.size() - (lines.ends_with('\n') ? 1 : 0))));
        return;
    }
    for (const std::string& line : split_at(lines, '\n')) {
        if (!line.empty()) {
            spdlog::warn("{}", line);
        }
    }
}

}  // namespace tapline::change
