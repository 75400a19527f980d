#include <algorithm>
#include <cstdlib>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "common/system/clock.hpp"

namespace tapline::doctor {

namespace {

using namespace std::chrono;

constexpr const char* timesync = "/run/systemd/timesync";
constexpr const char* timesync_done = "/run/systemd/timesync/synchronized";
constexpr const char* rtc_class = "/sys/class/rtc";
constexpr std::int64_t least_battery_uv = 1'000'000;
/// A clock module that runs on local time is off by hours; one whose battery is empty by years.
constexpr std::int64_t rtc_off_s = 24 * 3'600;

void check_year(const Tell& tell) {
    const auto now = system_clock().now_utc();
    const bool sane = now >= sys_days(year(2026) / 1 / 1) && now < sys_days(year(2100) / 1 / 1);
    tell(fail_if(!sane, "clock_year", format_utc(now)));
}

/// The kernel's word counts; what systemd-timesyncd noted is all that a planted tree has.
void check_ntp(const Look& look, const Tell& tell) {
    const bool noted = look.exists(timesync_done);
    if (!look.real() && !look.exists(timesync)) {
        tell({"clock_synchronized", Verdict::skip, "no service synchronises the clock", "", ""});
        return;
    }
    const bool synchronized = look.real() ? clock_synchronized() : noted;
    std::string measured = synchronized ? "synchronized" : "not synchronized";
    if (!synchronized && noted) {
        measured += ", but was synchronized earlier in this boot";
    }
    tell(warn_if(!synchronized, "clock_synchronized", measured));
}

void check_rtc(const Look& look, const Tell& tell) {
    auto clocks = look.each(rtc_class, "name");
    // A Pi 5 always has one, and seldom a battery for it (rtc-rpi: in microvolts).
    const bool empty = std::erase_if(clocks, [&](const auto& clock) {
                           const auto battery = look.number(clock / "battery_voltage");
                           return battery && *battery < least_battery_uv;
                       }) > 0;
    const bool keeps_time = !clocks.empty();
    tell(
        {"rtc_present",
         keeps_time ? Verdict::ok : Verdict::skip,
         keeps_time ? "yes"
                    : fmt::format(
                          "{}: after a power cut the time is wrong until NTP answers",
                          empty ? "yes, without a battery" : "no"
                      ),
         "",
         ""}
    );
    const auto rtc_s = clocks.empty() ? std::nullopt : look.number(clocks.front() / "since_epoch");
    if (!rtc_s) {
        tell({"rtc_time", Verdict::skip, "no clock module with a battery reports the time", "", ""}
        );
        return;
    }
    const auto now_s = duration_cast<seconds>(system_clock().now_utc().time_since_epoch()).count();
    const auto off_s = *rtc_s - now_s;
    const bool off = std::abs(off_s) > rtc_off_s;
    tell(warn_if(
        off,
        "rtc_time",
        fmt::format("the clock module differs from the system clock by {} s", off_s)
    ));
}

}  // namespace

Group clock_group(const Look& look) {
    Group group;
    group.ids = {"clock_year", "clock_synchronized", "rtc_present", "rtc_time"};
    group.look = [look](const Tell& tell) {
        check_year(tell);
        check_ntp(look, tell);
        check_rtc(look, tell);
    };
    return group;
}

}  // namespace tapline::doctor
