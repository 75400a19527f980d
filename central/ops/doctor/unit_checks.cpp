#include "central/ops/doctor/unit_checks.hpp"

#include <filesystem>

namespace tapline::central_doctor {

namespace {

constexpr const char* service_links = "/etc/systemd/system/multi-user.target.wants";
constexpr const char* timer_links = "/etc/systemd/system/timers.target.wants";
/// systemd makes it when the timer first starts. An owner with another backup tool never starts it.
constexpr const char* backup_timer_stamp = "/var/lib/systemd/timers/stamp-tapline-backup.timer";

}  // namespace

void check_units_enabled(const Scope& scope, Report& report) {
    if (!scope.runs_as_unit) {
        report.add({"units", Verdict::skip, "central doesn't run as tapline-central.service"});
        return;
    }
    std::vector<std::filesystem::path> links{
        std::filesystem::path(service_links) / "tapline-central.service"};
    if (std::filesystem::exists(backup_timer_stamp)) {
        links.push_back(std::filesystem::path(timer_links) / "tapline-backup.timer");
    }
    std::erase_if(links, [](const auto& link) { return std::filesystem::is_symlink(link); });
    for (const std::filesystem::path& link : links) {
        const std::string unit = link.filename();
        report.add_finding("units", "unit_disabled", unit + " won't start at the next boot.", unit);
    }
    if (links.empty()) {
        report.add({"units", Verdict::ok, "tapline's units start at boot"});
    }
}

}  // namespace tapline::central_doctor
