// Decides when a device on a metered link sends its report. Each one costs a TLS handshake.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <string>

#include "agent/doctor/doctor.hpp"
#include "common/config.hpp"

namespace tapline::cli {

[[nodiscard]] std::int64_t report_uptime_s();

/// A small file in the runtime directory. It reads as empty if there is no such directory.
class RuntimeFile {
  public:
    RuntimeFile(const char* name, const Environment& environment);

    [[nodiscard]] std::string read() const;
    /// Returns false if the text couldn't be stored.
    // NOLINTNEXTLINE(modernize-use-nodiscard): a report goes on without its memory
    bool write(const std::string& text) const;

  private:
    std::filesystem::path path_;
};

/// Remembers the last report in the runtime directory, which is in memory. If there is none, every
/// report is due.
class ReportSchedule {
  public:
    ReportSchedule(const doctor::Report& troubles, const Environment& environment);

    /// True if other checks fail than last time, or the last report has to be repeated.
    [[nodiscard]] bool is_due() const;

    /// Call before sending, so that a failing report isn't repeated at every run either.
    void note_attempt() const;
    void note_stored() const;

  private:
    void repeat_after(std::chrono::seconds pause) const;

    RuntimeFile file_;
    std::string failing_checks_;
};

}  // namespace tapline::cli
