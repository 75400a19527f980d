#include <algorithm>

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "agent/identity/identity.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/sync/link/https_transport.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"

namespace tapline::doctor {

namespace {

using namespace std::chrono;

constexpr UtcTime first_sane = sys_days(year(2026) / 1 / 1);
constexpr milliseconds authority_notice = days(30);

void check_mode(const std::string& state_dir, const Tell& tell) {
    struct stat file {};

    const auto path = state_dir + "/identity.pem";
    const bool open = ::stat(path.c_str(), &file) == 0 && (file.st_mode & 077U) != 0;
    tell(warn_if(
        open,
        "identity_mode",
        fmt::format("mode {:o}", file.st_mode & 07777U),
        problem_remedy("identity_mode", path)
    ));
}

/// A clock that is ahead makes a good certificate look old, and a new one wouldn't help.
std::string date_first(UtcTime now, std::string_view otherwise) {
    return fmt::format(
        "This device's clock says {}. If that is wrong, set the clock (timedatectl, or sudo date "
        "-s); nothing else is needed. If it is right, {}",
        format_utc(now),
        otherwise
    );
}

/// The agent renews at half of its life, so one that is older than three quarters isn't renewed.
void check_dates(const identity::Identity& identity, UtcTime now, const Tell& tell) {
    const auto life = identity.not_after - identity.not_before;
    Check check{"certificate_dates", Verdict::ok, "", "", ""};
    check.measured = fmt::format(
        "{}: {} to {}",
        identity.name,
        format_utc(identity.not_before),
        format_utc(identity.not_after)
    );
    if (now < first_sane) {
        check.verdict = Verdict::unknown;
    } else if (now > identity.not_after) {
        check.verdict = Verdict::fail;
        check.what_to_do = date_first(
            now,
            "a running agent renews the certificate by itself: see central_reachable. If that "
            "fails, enrol this device again: tapline-agent enroll URL --again."
        );
    } else if (now < identity.not_before) {
        check.verdict = Verdict::warn;
        check.what_to_do = "The certificate is not valid yet. Check the date of this device.";
    } else if (now > identity.not_after - life / 4) {
        check.verdict = Verdict::warn;
        check.what_to_do = date_first(
            now, "the certificate should have been renewed: see the agent's log for \"renew\"."
        );
    }
    tell(check);
}

void check_authority(const identity::Identity& identity, UtcTime now, const Tell& tell) {
    UtcTime last{};
    for (const auto& root : pki::Certificate::all_from_pem(identity.credentials->roots)) {
        last = std::max(last, root.not_after());
    }
    const bool over = now > last;
    const bool soon = now > last - authority_notice;
    const auto bad = over ? Verdict::fail : Verdict::warn;
    tell(
        {"authority_dates",
         soon ? bad : Verdict::ok,
         "until " + format_utc(last),
         soon ? date_first(
                    now,
                    "central's operator must create a new authority: tapline-central tls rotate."
                )
              : "",
         ""}
    );
}

void check_state_place(const service::Settings& settings, const Tell& tell) {
    const bool in_memory = journal::is_in_memory(settings.state_dir);
    if (in_memory && std::ranges::any_of(settings.journals, journal::is_in_memory)) {
        tell(
            {"state_in_memory",
             Verdict::skip,
             "the key is in RAM too: see journal_in_memory",
             "",
             ""}
        );
        return;
    }
    tell(warn_if(
        in_memory,
        "state_in_memory",
        in_memory ? settings.state_dir + " is in RAM, so a reboot erases a new key or certificate"
                  : "on a disk"
    ));
}

void look_at_identity(const service::Settings& settings, const Tell& tell) {
    const bool needed = !settings.central.empty() && sync::parse_central_url(settings.central).tls;
    const auto identity = identity::load(settings.state_dir);
    if (!identity) {
        tell(
            {"identity",
             needed ? Verdict::fail : Verdict::skip,
             needed ? "this device isn't enrolled: no identity.pem in " + settings.state_dir
                    : "central is reached without TLS, or no address is set",
             needed ? problem_remedy("not_enrolled", settings.central) : "",
             ""}
        );
        return;
    }
    const bool elsewhere = needed && identity->central != settings.central;
    tell(warn_if(
        elsewhere,
        "identity",
        fmt::format("{}, enrolled at {}; the key matches", identity->name, identity->central),
        fmt::format("The settings name {}: check that this is the same central.", settings.central)
    ));
    const auto now = system_clock().now_utc();
    check_mode(settings.state_dir, tell);
    check_state_place(settings, tell);
    check_dates(*identity, now, tell);
    check_authority(*identity, now, tell);
}

}  // namespace

Group identity_group(const service::Settings& settings) {
    Group group;
    group.ids = {
        "identity", "identity_mode", "state_in_memory", "certificate_dates", "authority_dates"};
    group.look = [settings](const Tell& tell) {
        try {
            look_at_identity(settings, tell);
        } catch (const Error& failure) {
            // Another user's key: nothing is wrong with it.
            const bool secret = failure.code() == "read_file" && ::geteuid() != 0;
            if (!secret) {
                throw;
            }
            tell(
                {"identity",
                 Verdict::unknown,
                 failure.what() + std::string("; run the command as root"),
                 "",
                 ""}
            );
        }
    };
    return group;
}

}  // namespace tapline::doctor
