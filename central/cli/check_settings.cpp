#include "central/cli/check_settings.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "central/cli/serve.hpp"
#include "central/cli/support/read_settings.hpp"
#include "central/ops/deploy/stages.hpp"
#include "common/log.hpp"
#include "common/system/files.hpp"

namespace tapline::cli {

namespace {

/// `serve` asks PostgreSQL, which lists these files. A machine without them can't tell.
void check_zone_name(const std::string& zone) {
    const std::string directory = "/usr/share/zoneinfo/";
    const auto is_zone = [&](const std::string& name) {
        return read_file_head(directory + name, 4) == "TZif";
    };
    if (zone == "UTC" || !is_zone("UTC")) {
        return;
    }
    // Lower case begins the copies in posix/ and right/, and Etc/GMT+1 has a misleading sign.
    const bool is_plain = zone.find_first_of("+.") == std::string::npos &&
                          zone.find("GMT-") == std::string::npos &&
                          zone.find("//") == std::string::npos && zone[0] >= 'A' && zone[0] <= 'Z';
    if (!is_plain || !is_zone(zone)) {
        throw Error(
            ErrorKind::usage,
            "bad_zone",
            fmt::format("page.zone: '{}' isn't the name of a time zone", printable(zone)),
            "use a name such as Europe/Berlin; `timedatectl list-timezones` lists them"
        );
    }
}

/// Without this, a mistake would show only in the night, or in the middle of a change.
void check_command_settings(const Settings& settings) {
    const std::string& copy_command = settings.backup.copy_command;
    if (!copy_command.empty() && copy_command.find("{file}") == std::string::npos) {
        throw Error(
            ErrorKind::usage,
            "config",
            "backup.copy_command must contain {file}",
            "write for example 'rclone copy {file} offsite:tapline'"
        );
    }
    for (const auto& [key, url] :
         {std::pair{"database_url", settings.database_url},
          {"page.database_url", settings.page.database_url},
          {"backup.scratch_url", settings.backup.scratch_url}}) {
        if (!url.empty()) {
            static_cast<void>(pg::parse_database_url(url, key));
        }
    }
    webhook::check_receivers(settings.change.receivers, "change");
    static_cast<void>(deploy::parse_stages(settings.deploy_stages));
}

}  // namespace

std::optional<Error> find_settings_mistake(const Context& context, const std::string& text) {
    try {
        Context trial = context;
        ConfigFile file = ConfigFile::parse(text, context.config_file());
        Settings& settings = trial.kept_settings.emplace(load_settings(file));
        settings.page.file = context.config_file();
        check_command_settings(settings);
        // With any other zone, the check of `serve` would connect to the database.
        check_zone_name(std::exchange(settings.page.zone, "UTC"));
        check_serve_settings(trial, {});
        return std::nullopt;
    } catch (const Error& mistake) {
        return mistake;
    }
}

bool is_read_by_serve(const std::string& key) {
    // The beginnings of keys. A new key asks for a restart until it is listed here.
    constexpr std::string_view only_for_commands[] = {
        "schema.",
        "deploy.",
        "backup.keep_days",
        "backup.jobs",
        "backup.scratch_url",
        "backup.copy_timeout_s",
        "change.contacts",
        "change.ci_users",
        "change.smoke",
        "change.carry",
        "change.rehearsal_age_h",
        "change.growth_percent",
        "change.lock_limit_ms",
        "change.freeze_role",
        "change.keep_frozen",
        "change.app_role",
        "change.gateway_role",
        "change.page_role",
        "change.watch.",
        "change.rekey."};
    return std::ranges::none_of(only_for_commands, [&](std::string_view beginning) {
        return key.starts_with(beginning);
    });
}

}  // namespace tapline::cli
