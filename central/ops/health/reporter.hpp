// Keeps this central's row in tapline.central up to date, so that the page, the alerts and the
// doctor of every machine know its disk, clock and certificates.
#pragma once

#include <chrono>
#include <mutex>

#include "central/ops/health/machine.hpp"

namespace tapline::health {

/// Connects with short time limits, so that checks never stand in the way of a migration. Its
/// commits wait for no standby, because a missing one is among the problems to report.
[[nodiscard]] pg::Session connect_for_checks(
    const std::string& database_url, const std::string& application_name
);

class Reporter {
  public:
    static constexpr std::chrono::seconds period{1};

    /// directories: those whose free space matters. accepted: as Policy::accepted.
    Reporter(
        std::string database_url,
        std::string name,
        std::vector<std::string> directories,
        std::vector<std::string> accepted = {}
    );
    /// Notes an orderly shutdown, so that the other centrals don't report this one as silent.
    ~Reporter();
    Reporter(const Reporter&) = delete;
    Reporter& operator=(const Reporter&) = delete;

    /// Any thread may call these two. A change makes a report due.
    void use(const trust::Material& material);
    void use(const PageState& page);

    /// Call it every `period`, from one thread at a time. It blocks, and logs its errors.
    void report_if_due();

  private:
    [[nodiscard]] bool store(bool stopped);

    std::string database_url_;
    std::string name_;
    std::vector<std::string> directories_;
    std::vector<std::string> accepted_;
    std::mutex mutex_;  ///< guards the next three
    ServerCertificates certificates_;
    PageState page_;
    std::chrono::steady_clock::time_point due_at_{};
    bool stored_ = false;
    bool warned_ = false;
};

}  // namespace tapline::health
