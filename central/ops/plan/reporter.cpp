#include "central/ops/plan/reporter.hpp"

#include <atomic>

#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

std::atomic<Reporter*>& current_reporter() {
    static std::atomic<Reporter*> reporter = nullptr;
    return reporter;
}

}  // namespace

void set_reporter(Reporter* reporter) {
    current_reporter() = reporter;
}

void report_lines(std::string_view lines) {
    if (Reporter* reporter = current_reporter()) {
        reporter->write(lines);
        return;
    }
    for (const std::string& line : split_at(lines, '\n')) {
        if (!line.empty()) {
            spdlog::warn("{}", line);
        }
    }
}

}  // namespace tapline::change
