#include "agent/cli/diagnostics/report_schedule.hpp"

#include <cstdio>

#include <fmt/format.h>

#include "agent/service/status_file.hpp"
#include "common/parse_integer.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/wire/wire_findings.hpp"

namespace tapline::cli {

std::int64_t report_uptime_s() {
    const auto uptime = std::chrono::steady_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::seconds>(uptime).count();
}

RuntimeFile::RuntimeFile(const char* name, const Environment& environment) {
    for (const auto& directory : service::runtime_directories(environment)) {
        if (service::usable_runtime_directory(directory)) {
            path_ = directory / name;
            break;
        }
    }
}

std::string RuntimeFile::read() const {
    return try_read_file(path_).value_or("");
}

bool RuntimeFile::write(const std::string& text) const {
    try {
        if (!path_.empty()) {
            write_secret_file(path_, text);
            return true;
        }
    } catch (const Error& failure) {
        // The report matters more than the bytes that it costs.
        fmt::print(stderr, "{}", render_error("tapline-agent", failure));
    }
    return false;
}

ReportSchedule::ReportSchedule(const doctor::Report& troubles, const Environment& environment)
    : file_("last-report", environment) {
    // The measured values are left out, because they differ at every run.
    for (const auto& check : troubles) {
        failing_checks_ +=
            fmt::format("{} {} {}\n", check.id, static_cast<int>(check.verdict), check.subject);
    }
}

bool ReportSchedule::is_due() const {
    const std::string last = file_.read();
    const auto line_end = last.find('\n');
    if (line_end == std::string::npos || last.substr(line_end + 1) != failing_checks_) {
        return true;
    }
    const std::int64_t due_s = parse_integer(last.substr(0, line_end)).value_or(0);
    const std::int64_t now_s = report_uptime_s();
    const std::int64_t latest_s =
        now_s + std::chrono::seconds(wire::repeat_empty_report_after).count();
    return due_s <= now_s || due_s > latest_s;
}

void ReportSchedule::note_attempt() const {
    repeat_after(wire::repeat_findings_after);
}

void ReportSchedule::note_stored() const {
    if (failing_checks_.empty()) {
        repeat_after(wire::repeat_empty_report_after);
    }
}

void ReportSchedule::repeat_after(std::chrono::seconds pause) const {
    file_.write(fmt::format("{}\n{}", report_uptime_s() + pause.count(), failing_checks_));
}

}  // namespace tapline::cli
