#include "agent/service/settings_loader.hpp"

#include <filesystem>
#include <utility>

#include <sys/stat.h>

#include <fmt/format.h>

#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::service {

namespace {

std::string identity_path(const Settings& settings) {
    return settings.state_dir + "/identity.pem";
}

std::string settings_copy_path(const Settings& settings) {
    return settings.state_dir + "/last-good.toml";
}

/// Empty if the file can't be found.
std::string change_stamp_of(const std::string& path) {
    struct stat file {};

    if (::stat(path.c_str(), &file) != 0) {
        return {};
    }
    return fmt::format(
        "{} {} {}.{}", file.st_ino, file.st_size, file.st_ctim.tv_sec, file.st_ctim.tv_nsec
    );
}

}  // namespace

SettingsLoader::SettingsLoader(Flags flags, Environment environment, bool keep_running)
    : flags_(std::move(flags)),
      environment_(std::move(environment)),
      config_(config_named(flags_, environment_).value_or(default_config)),
      keeps_running_(keep_running) {
    check_flags(flags_);
    if (!keeps_running_) {
        const Settings readable = readable_settings(flags_, environment_).settings;
        const bool has_journal = !readable.journals.empty() || load_copy(readable);
        keeps_running_ = has_journal && !change_stamp_of(identity_path(readable)).empty();
    }
}

Settings SettingsLoader::load() const {
    Settings settings = load_settings(flags_, environment_, !keeps_running_);
    check_servable(settings);
    return settings;
}

LoadedSettings SettingsLoader::load_or_fall_back() const {
    try {
        return {load()};
    } catch (const Error& fault) {
        if (!keeps_running_) {
            throw;
        }
        const Settings readable = readable_settings(flags_, environment_).settings;
        return {load_copy(readable).value_or(with_safe_defaults(readable)), fault};
    }
}

/// Several agents may share a state directory, so the copy names its original.
std::string SettingsLoader::copy_header() const {
    return fmt::format("# The last valid contents of {}\n", printable(config_));
}

std::optional<Settings> SettingsLoader::load_copy(const Settings& readable) const {
    Flags flags = flags_;
    flags.config = settings_copy_path(readable);
    // The edit that broke one line may have added a journal in another.
    flags.journals = readable.journals;
    if (!try_read_file(*flags.config).value_or("").starts_with(copy_header())) {
        return std::nullopt;
    }
    try {
        Settings settings = load_settings(flags, environment_, false);
        check_servable(settings);
        return settings;
    } catch (const Error&) {
        return std::nullopt;  // the copy is damaged too, or the fault is in the environment
    }
}

void SettingsLoader::save_copy(const Settings& in_use) const {
    const auto text = try_read_file(config_);
    if (!keeps_running_ || !text || change_stamp_of(in_use.state_dir).empty()) {
        return;
    }
    const std::string copy = copy_header() + *text;
    const std::string path = settings_copy_path(in_use);
    if (try_read_file(path) == copy) {
        return;
    }
    try {
        write_secret_file(path, copy);
        give_to_directory_owner(path);
    } catch (const Error& failure) {
        spdlog::warn("no copy of the settings was saved: {}", printable(failure.what()));
    }
}

std::string SettingsLoader::change_stamp(const Settings& in_use) const {
    return change_stamp_of(config_) + "," + change_stamp_of(identity_path(in_use));
}

}  // namespace tapline::service
