#include "central/cli/check_settings.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "central/cli/support/credentials.hpp"
#include "central/cli/support/read_settings.hpp"
#include "central/ops/deploy/stages.hpp"
#include "common/config_layout.hpp"
#include "common/log.hpp"
#include "common/problem_catalog.hpp"
#include "common/strings.hpp"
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

using WrittenValues = std::map<std::string, std::optional<ConfigValue>>;

WrittenValues values_read_by_serve(const std::string& text, const std::string& name) {
    WrittenValues values;
    for (const WrittenSetting& setting : written_settings(text, name)) {
        if (is_read_by_serve(setting.key)) {
            values[setting.key] = setting.value;
        }
    }
    return values;
}

checks::Check settings_problem(const char* code, const std::string& text) {
    return {"settings", checks::Verdict::warn, text, problem_remedy(code), "", code};
}

checks::Check compare_settings(
    const Context& context,
    const ServeFlags& flags,
    const std::string& at_start,
    const std::optional<std::string>& text
) {
    const std::string file = context.config_file();
    if (!text) {
        return settings_problem("invalid_settings", "The service can't read " + file + ".");
    }
    if (const auto mistake = find_settings_mistake(context, *text, flags)) {
        return settings_problem(
            "invalid_settings", std::string("The settings are invalid: ") + mistake->what()
        );
    }
    WrittenValues before = values_read_by_serve(at_start, file);
    std::vector<std::string> keys;
    for (const auto& [key, value] : values_read_by_serve(*text, file)) {
        if (const auto old = before.extract(key); old.empty() || old.mapped() != value) {
            keys.push_back(key);
        }
    }
    for (const auto& [key, value] : before) {
        keys.push_back(key);
    }
    return keys.empty()
               ? checks::Check{"settings", checks::Verdict::ok, "they are valid and in force"}
               : settings_problem(
                     "restart_needed",
                     "These settings aren't in force yet: " + first_few(keys, 5) + "."
                 );
}

}  // namespace

std::function<checks::Check()> watch_settings(const Context& context, const ServeFlags& flags) {
    const auto read = [file = context.config_file()] {
        std::error_code unreadable;
        const bool is_absent = !std::filesystem::exists(file, unreadable) && !unreadable;
        return is_absent ? std::optional<std::string>("") : try_read_file(file);
    };
    // Only root can read this file, but systemd copies it only at the start.
    const auto url_time = [file = context.beside_config("database_url")] {
        std::error_code missing;
        return std::filesystem::last_write_time(file, missing);
    };
    const bool has_url_file = credential_database(context.environment).has_value();
    const std::string at_start = read().value_or("");
    std::optional<std::string> last = at_start;
    checks::Check result{"settings", checks::Verdict::ok, "they are in force"};
    return [=, &context, url_at_start = url_time()]() mutable {
        if (auto text = read(); text != last) {
            result = compare_settings(context, flags, at_start, text);
            last = std::move(text);
        }
        return result.code.empty() && has_url_file && url_time() != url_at_start
                   ? settings_problem("restart_needed", "The file database_url has changed.")
                   : result;
    };
}

std::optional<Error> find_settings_mistake(
    const Context& context, const std::string& text, const ServeFlags& flags
) {
    try {
        Context trial = context;
        ConfigFile file = ConfigFile::parse(text, context.config_file());
        Settings& settings = trial.kept_settings.emplace(load_settings(file));
        settings.page.file = context.config_file();
        check_command_settings(settings);
        // With any other zone, the check of `serve` would connect to the database.
        check_zone_name(std::exchange(settings.page.zone, "UTC"));
        check_serve_settings(trial, flags);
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
