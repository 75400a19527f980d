// Keeps the page of `serve` up. It starts the page again after a failure, renews or reloads its
// certificate, and has both reported. Settling never waits for any of this.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/trust/files.hpp"
#include "central/ops/health/reporter.hpp"
#include "central/web/service.hpp"
#include "common/system/periodic_task.hpp"

namespace tapline::cli {

class PageRun {
  public:
    /// fleet and fleet_port are those of the devices' socket. The reporter outlives this. Throws
    /// only for wrong settings.
    PageRun(
        page::Options options,
        std::optional<trust::Material> fleet,
        std::uint16_t fleet_port,
        health::Reporter& reporter
    );

    // Any thread may call these two, and neither waits for the database.
    [[nodiscard]] metrics::PageFigures gauges() const;
    void use_fleet(const trust::Material& fleet);

  private:
    void maintain(bool is_first);
    void update_certificate(const std::optional<trust::Material>& fleet);
    void start(bool is_first);
    void pass_fleet_to_page();

    page::Options options_;
    std::uint16_t fleet_port_;
    health::Reporter& reporter_;
    std::string files_;  ///< the key's and the certificate's, as they were last read
    health::PageState state_;
    std::chrono::seconds retry_pause_{2};
    std::chrono::steady_clock::time_point retry_at_{};
    mutable std::mutex mutex_;  ///< guards the next two; only maintain() sets page_
    std::optional<trust::Material> fleet_;
    std::unique_ptr<page::Service> page_;
    std::optional<PeriodicTask> task_;  ///< last, because its thread uses the other members
};

}  // namespace tapline::cli
