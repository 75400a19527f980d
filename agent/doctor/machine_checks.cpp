#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <string_view>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "common/counted.hpp"
#include "common/system/child.hpp"
#include "common/system/file_descriptor.hpp"

namespace tapline::doctor {

namespace {

constexpr std::int64_t hot_millidegrees = 80'000;  ///< a Pi slows down from here on

void check_temperature(const Look& look, const Tell& tell) {
    std::optional<std::int64_t> hottest;
    for (const auto& zone : look.each("/sys/class/thermal", "temp")) {
        hottest = std::max(hottest, look.number(zone / "temp"));
    }
    const bool hot = hottest && *hottest >= hot_millidegrees;
    const auto verdict = hot ? Verdict::warn : Verdict::ok;
    tell(
        {"temperature",
         hottest ? verdict : Verdict::skip,
         hottest ? fmt::format("{} °C", *hottest / 1000) : "no sensor",
         hot ? problem_remedy("temperature") : "",
         ""}
    );
}

/// "50000", as the kernel writes it, or "0x50000".
std::optional<std::uint64_t> hex_number(const std::string& text) {
    char* end = nullptr;
    const auto bits = std::strtoull(text.c_str(), &end, 16);
    return end == text.c_str() ? std::nullopt : std::optional<std::uint64_t>(bits);
}

/// Of a kernel that has no sensor for it yet (before 4.19): reading this under a later one puts a
/// warning into its log, and newer ones haven't got it. The driver's own directory names the
/// device, whose path differs from one Pi to another.
std::optional<std::uint64_t> throttled_bits(const Look& look) {
    constexpr const char* driver = "/sys/bus/platform/drivers/raspberrypi-firmware";
    auto places = look.each(driver, "get_throttled");
    places.emplace_back("/sys/devices/platform/soc/soc:firmware");
    const auto text = look.text(places.front() / "get_throttled");
    return text ? hex_number(*text) : std::nullopt;
}

/// Linux, hwmon/raspberrypi-hwmon: it asks the firmware every 2 s.
std::optional<bool> voltage_alarm(const Look& look) {
    for (const auto& sensor : look.each("/sys/class/hwmon", "in0_lcrit_alarm")) {
        if (look.text(sensor / "name").value_or("").starts_with("rpi_volt")) {
            return look.number(sensor / "in0_lcrit_alarm").value_or(0) != 0;
        }
    }
    return std::nullopt;
}

/// The firmware's answer to Raspberry Pi's own tool; nullopt where it isn't there.
std::optional<std::uint64_t> ask_firmware(const Look& look) {
    constexpr const char* tool = "/usr/bin/vcgencmd";
    constexpr std::chrono::milliseconds limit{500};
    constexpr std::size_t max_bytes = 200;
    if (!look.exists(tool)) {
        return std::nullopt;
    }
    const auto ran = run_tool({look.at(tool).string(), "get_throttled"}, limit, max_bytes);
    const auto equals = ran.out.find('=');
    return ran.exit_code == 0 && equals != std::string::npos
               ? hex_number(ran.out.substr(equals + 1))
               : std::nullopt;
}

/// How often the sensor's driver has said it; the firmware's own "since boot" is cleared whenever
/// that driver asks. nullopt: this user may not read the kernel's log.
std::optional<int> drops_in_kernel_log(const Look& look) {
    constexpr int most_lines = 50'000;
    const FileDescriptor log(::open(look.at("/dev/kmsg").c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC)
    );
    if (!log) {
        return std::nullopt;
    }
    int drops = 0;
    std::array<char, 8192> line{};
    for (int lines = 0; lines < most_lines; ++lines) {
        const auto bytes = ::read(log.get(), line.data(), line.size());
        if (bytes > 0) {
            const std::string_view text(line.data(), static_cast<std::size_t>(bytes));
            // Older kernels write "Under-voltage", newer ones "Undervoltage".
            drops += text.find("voltage detected!") != std::string_view::npos ? 1 : 0;
        } else if (bytes == 0 || errno != EPIPE) {  // EPIPE: that line was overwritten meanwhile
            break;
        }
    }
    return drops;
}

void check_by_sensor(const Look& look, bool alarm, const Tell& tell) {
    const auto drops = drops_in_kernel_log(look);
    const bool low = alarm || drops.value_or(0) > 0;
    tell(warn_if(
        low,
        "under_voltage",
        fmt::format(
            "{}{}",
            alarm ? "now" : "not now",
            drops ? fmt::format(", {} in the kernel's log", counted(*drops, "time")) : ""
        )
    ));
    constexpr std::uint64_t capped_or_throttled = 0b0110;
    const auto bits = ask_firmware(look);
    const bool slow = bits && (*bits & capped_or_throttled) != 0;
    const char* const measured = slow ? "now" : "not now";
    tell(
        {"throttled",
         !bits  ? Verdict::skip
         : slow ? Verdict::warn
                : Verdict::ok,
         bits ? measured : "the firmware can't be queried: vcgencmd is missing or has failed",
         slow ? problem_remedy("throttled") : "",
         ""}
    );
}

/// Bits as in Raspberry Pi's documentation of get_throttled: 0 under-voltage now, 1 clock capped, 2
/// throttled, 3 soft limit of temperature; 16 to 19 the same since boot.
void check_power(const Look& look, const Tell& tell) {
    if (const auto alarm = voltage_alarm(look)) {
        check_by_sensor(look, *alarm, tell);
        return;
    }
    const auto bits = throttled_bits(look);
    if (!bits) {
        tell({"under_voltage", Verdict::skip, "not a Raspberry Pi", "", ""});
        tell({"throttled", Verdict::skip, "not a Raspberry Pi", "", ""});
        return;
    }
    const auto place = [&](int bit) {
        if (((*bits >> bit) & 1U) != 0) {
            return "now";
        }
        return ((*bits >> (bit + 16)) & 1U) != 0 ? "since boot" : "no";
    };
    const std::string low = place(0);
    const std::string slow = place(2);
    tell(warn_if(low != "no", "under_voltage", low));
    tell(warn_if(slow != "no", "throttled", slow));
}

}  // namespace

Group heat_and_power_group(const Look& look) {
    Group group;
    group.ids = {"temperature", "under_voltage", "throttled"};
    group.look = [look](const Tell& tell) {
        check_temperature(look, tell);
        check_power(look, tell);
    };
    return group;
}

}  // namespace tapline::doctor
