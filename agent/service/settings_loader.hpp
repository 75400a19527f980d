// Loads the service's settings, and finds usable ones when agent.toml is invalid.
#pragma once

#include <optional>
#include <string>

#include "agent/service/settings.hpp"

namespace tapline::service {

struct LoadedSettings {
    Settings settings;
    std::optional<Error> fault{};  ///< why these aren't the settings in the file
};

class SettingsLoader {
  public:
    /// Throws Error{usage} for an invalid flag, which no edit of a file can correct.
    SettingsLoader(Flags flags, Environment environment, bool keep_running);

    /// Whether the service outlasts invalid settings and an unusable identity. A tap depends on an
    /// enrolled device's agent, so this is also true if it has an identity file and a journal.
    [[nodiscard]] bool keeps_running() const noexcept { return keeps_running_; }

    /// Throws Error{usage}. If keeps_running(), central's address may be empty.
    [[nodiscard]] Settings load() const;

    /// If keeps_running(), replaces invalid settings by the saved copy or by the valid lines.
    [[nodiscard]] LoadedSettings load_or_fall_back() const;

    /// Copies the file into the state directory, unless it is there already. A failure is logged.
    void save_copy(const Settings& in_use) const;

    /// Changes when the settings or the identity are written or get other permissions.
    [[nodiscard]] std::string change_stamp(const Settings& in_use) const;

  private:
    [[nodiscard]] std::string copy_header() const;
    [[nodiscard]] std::optional<Settings> load_copy(const Settings& readable) const;

    Flags flags_;
    Environment environment_;
    std::string config_;
    bool keeps_running_;
};

}  // namespace tapline::service
