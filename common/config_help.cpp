// The part of ConfigFile that keeps each setting's default and meaning beside its reading.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/config.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline {

namespace {

Setting with_default(Setting setting, SettingType type, const std::string& text) {
    setting.type = type;
    if (setting.default_text.empty()) {
        setting.default_text = text.empty() ? "none" : text;
    }
    return setting;
}

}  // namespace

void ConfigFile::load(const Setting& setting, std::string& value) {
    describe(with_default(setting, SettingType::text, value.empty() ? "" : '"' + value + '"'));
    value = text(setting.key).value_or(value);
}

void ConfigFile::load(const Setting& setting, bool& value) {
    describe(with_default(setting, SettingType::boolean, value ? "true" : "false"));
    value = boolean(setting.key).value_or(value);
}

void ConfigFile::load(const Setting& setting, std::vector<std::string>& value) {
    describe(with_default(
        setting, SettingType::list, value.empty() ? "" : "[\"" + joined(value, "\", \"") + "\"]"
    ));
    auto found = texts(setting.key);
    if (has(setting.key)) {
        value = std::move(found);
    }
}

void ConfigFile::load(Setting setting, std::int64_t& value, std::int64_t min, std::int64_t max) {
    setting.meaning += fmt::format(" ({} to {})", min, max);
    describe(with_default(setting, SettingType::integer, std::to_string(value)));
    value = integer(setting.key, min, max).value_or(value);
}

void ConfigFile::describe(Setting setting) {
    const SettingType type = setting.type;
    described_.push_back(with_default(std::move(setting), type, ""));
}

std::string ConfigFile::help_text() const {
    for (const std::string& key : asked_) {
        TAPLINE_CHECK(std::ranges::count(described_, key, &Setting::key) == 1);
    }
    std::string text;
    for (const auto& [key, meaning, default_text, type] : described_) {
        text += fmt::format("{} (default: {})\n    {}\n", key, default_text, meaning);
    }
    return text;
}

}  // namespace tapline
