// Settings from a TOML file, the environment and flags. Flags override the environment, which
// overrides the file.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "common/error.hpp"

namespace tapline {

/// Reads a variable of the environment; tests pass their own.
using Environment = std::function<std::optional<std::string>(const std::string& name)>;
[[nodiscard]] Environment process_environment();

using ConfigValue = std::variant<std::string, std::int64_t, bool, std::vector<std::string>>;

enum class SettingType { text, integer, boolean, list };

/// A key with what `help settings` says about it.
struct Setting {
    std::string key;
    std::string meaning;
    std::string default_text{};  ///< only if the variable's own value doesn't show the default
    SettingType type = SettingType::text;  ///< load() fills it in
};

/// One TOML file whose every key must be asked for. Wrong type, unknown key, bad syntax:
/// Error{usage, "config"} with file, line and what was expected.
class ConfigFile {
  public:
    /// A file that doesn't exist is an empty one unless `required`. At most 1 MiB is read.
    static ConfigFile read(const std::filesystem::path& path, bool required);
    static ConfigFile parse(std::string_view text, const std::string& name);
    /// What is wrong isn't thrown but put into `troubles`, which outlives this, and counts as not
    /// written: for verbs that look at a machine where something is wrong. At most 32 lines that
    /// aren't TOML are left out; with more of them the file counts as empty.
    static ConfigFile read_around(
        const std::filesystem::path& path, bool required, std::vector<Error>& troubles
    );

    /// key: "section.name" or "name". Each call marks the key as known.
    [[nodiscard]] std::optional<std::string> text(const std::string& key);
    [[nodiscard]] std::optional<std::int64_t> integer(
        const std::string& key, std::int64_t min, std::int64_t max
    );
    [[nodiscard]] std::optional<bool> boolean(const std::string& key);
    /// A string or an array of strings.
    [[nodiscard]] std::vector<std::string> texts(const std::string& key);

    /// These leave `value` alone if the key is absent, and so describe it as the default.
    void load(const Setting& setting, std::string& value);
    void load(const Setting& setting, bool& value);
    void load(const Setting& setting, std::vector<std::string>& value);
    void load(Setting setting, std::int64_t& value, std::int64_t min, std::int64_t max);
    /// For a key that is read in another way.
    void describe(Setting setting);
    /// Two lines for each key, in the order of reading. Every key that was asked for must have been
    /// described.
    [[nodiscard]] std::string help_text() const;

    [[nodiscard]] const std::vector<Setting>& described() const { return described_; }

    /// Whether it stands in the file, whatever its value; doesn't mark it as known.
    [[nodiscard]] bool has(const std::string& key) const { return entries_.contains(key); }

    /// For a value that the caller finds wrong. Adds the file's name to the message, and throws or
    /// keeps the error like the others.
    void refuse(const std::string& what, const std::string& hint) {
        tell(name_ + ": " + what, hint);
    }

    /// Throws when the file holds a key that nobody asked for.
    void finish();

  private:
    struct Entry {
        ConfigValue value;
        int line = 0;
        bool used = false;
    };

    static std::string text_of(const std::filesystem::path& path, bool required);
    void take(std::string_view text);
    [[nodiscard]] Entry* find(const std::string& key);
    /// What may stand where `key` does.
    [[nodiscard]] std::string hint_for(const std::string& key) const;
    void mistyped(const std::string& key, const Entry& entry, const std::string& expected);
    /// Throws it, or keeps it.
    void tell(const std::string& what, const std::string& hint);

    std::string name_;
    std::vector<Error>* troubles_ = nullptr;
    std::map<std::string, Entry> entries_;
    std::set<std::string> asked_;
    std::vector<Setting> described_;
};

}  // namespace tapline
