// The agent's last starts, stops and problems. Raspberry Pi OS keeps its log in RAM, so this is
// what a technician has after a power cut. Pure; history_file.hpp stores it.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/json_mapping.hpp"
#include "common/system/clock.hpp"

namespace tapline::service {

struct HistoryEvent {
    std::string at;  ///< by the device's clock
    /// start, start_after_crash, start_after_power_loss, stop, warning, error or recovery
    std::string kind;
    std::string text;
};

TAPLINE_JSON(HistoryEvent, at, kind, text)

class History {
  public:
    static constexpr std::size_t max_events = 100;
    static constexpr std::size_t max_text_bytes = 500;
    static constexpr int max_problems_per_hour = 20;
    /// A problem that recurs sooner than this is still the same one, and costs no write.
    static constexpr std::chrono::hours repeat_window{2};

    /// Returns nullopt if the text is damaged or of a later format.
    [[nodiscard]] static std::optional<History> decode(std::string_view text);
    [[nodiscard]] std::string encode() const;

    void add_start(UtcTime now, const std::string& boot_id, std::string_view version);
    void add_stop(UtcTime now);
    /// Returns false if the problem is a repetition, or one too many in this hour.
    [[nodiscard]] bool add_problem(HistoryEvent problem, MonoTime now);

    /// The oldest comes first.
    [[nodiscard]] const std::vector<HistoryEvent>& events() const noexcept { return events_; }

  private:
    void add(HistoryEvent event);

    std::vector<HistoryEvent> events_;
    /// The boot of a run that hasn't recorded its stop.
    std::optional<std::string> running_in_;
    std::map<std::string, MonoTime> last_seen_;
    std::optional<MonoTime> hour_start_;
    int problems_this_hour_ = 0;
};

}  // namespace tapline::service
