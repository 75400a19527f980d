// `settings get`, `set` and `unset`: show and change central.toml.
#include <algorithm>
#include <iostream>
#include <map>
#include <memory>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/check_settings.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/read_settings.hpp"
#include "central/ops/setup/config_edit.hpp"
#include "common/config_filter.hpp"
#include "common/config_layout.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/similar.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_input.hpp"

namespace tapline::cli {

namespace {

/// nullopt removes the key.
using SettingChanges = std::map<std::string, std::optional<ConfigValue>>;

const std::vector<Setting>& known_settings() {
    static const std::vector<Setting> settings = [] {
        ConfigFile empty = ConfigFile::parse("", "");
        static_cast<void>(load_settings(empty));
        return empty.described();
    }();
    return settings;
}

const Setting& require_setting(const std::string& key) {
    std::vector<std::string> similar;
    for (const Setting& setting : known_settings()) {
        if (setting.key == key) {
            return setting;
        }
        if (is_similar(lower_case(key), setting.key) || setting.key.ends_with('.' + key)) {
            similar.push_back(setting.key);
        }
    }
    // What can't be a name may be a misplaced secret.
    const bool is_name = key.find_first_of(":/@ =") == std::string::npos;
    throw Error(
        ErrorKind::usage,
        "unknown_setting",
        is_name ? "there is no setting named " + printable(key, 60) : "a setting's name is missing",
        (similar.empty() ? "" : "did you mean " + first_few(similar, 6) + "? ") +
            "`tapline-central help settings` lists them all"
    );
}

/// A word that doesn't fit the type stays a text, and the check of the file says what is expected.
ConfigValue typed_value(const Setting& setting, std::vector<std::string> words) {
    if (setting.type == SettingType::list) {
        if (words.size() == 1 && words[0].starts_with("[") && words[0].ends_with("]")) {
            // Somebody who writes a TOML list doesn't mean an item with brackets.
            return written_settings("x = " + words[0], setting.key).front().value.value_or(words);
        }
        std::erase(words, "");
        return words;
    }
    if (words.size() != 1) {
        throw Error(
            ErrorKind::usage,
            "usage",
            fmt::format("{} takes one value, but got {}", setting.key, words.size()),
            "put quotes around a value with spaces, and write several settings as KEY=VALUE"
        );
    }
    if (const auto flag = parse_boolean(words[0]); flag && setting.type == SettingType::boolean) {
        return *flag;
    }
    const auto number = try_whole_number(words[0]);
    return number && setting.type == SettingType::integer ? ConfigValue(*number) : words[0];
}

/// Reads one line. The last `-` of a command also takes the rest of a pipe, so that none is lost.
std::vector<std::string> read_setting_input(const std::string& key, bool is_last) {
    constexpr std::size_t max_bytes = 65'536;
    constexpr std::size_t max_lines = 1'000;
    std::vector<std::string> lines;
    bool is_too_long = false;
    std::size_t count = 0;
    do {
        const std::string line = read_secret_line((key + " (not shown): ").c_str(), max_bytes);
        std::string_view value = trimmed(line);
        take_prefix(value, toml_byte_order_mark);
        if (!value.empty()) {
            lines.emplace_back(value);
        }
        is_too_long = line.size() >= max_bytes || ++count > max_lines;
    } while (is_last && !is_too_long && ::isatty(STDIN_FILENO) == 0 && std::feof(stdin) == 0);
    if (lines.empty() || is_too_long) {
        throw Error(
            ErrorKind::usage,
            "usage",
            fmt::format("the input for {} is {}", key, is_too_long ? "too long" : "empty"),
            "give one value on each line, or remove the setting with `settings unset`"
        );
    }
    return lines;
}

/// Reads `KEY VALUE...` or `KEY=VALUE...`, where a list's key may be repeated.
SettingChanges read_assignments(const std::vector<std::string>& words) {
    const bool has_pairs = words.front().find('=') != std::string::npos;
    std::vector<std::pair<std::string, std::string>> pairs;
    for (auto word = words.begin() + (has_pairs ? 0 : 1); word != words.end(); ++word) {
        const std::size_t equals = word->find('=');
        if (has_pairs && equals == std::string::npos) {
            pairs.clear();
            break;
        }
        pairs.emplace_back(
            require_setting(has_pairs ? word->substr(0, equals) : words.front()).key,
            word->substr(has_pairs ? equals + 1 : 0)
        );
    }
    if (pairs.empty() || (!has_pairs && words[1] == "=")) {
        throw Error(
            ErrorKind::usage,
            "usage",
            "write either KEY VALUE, or KEY=VALUE for each setting",
            "`tapline-central settings set --help` has examples"
        );
    }
    auto inputs = std::ranges::count_if(pairs, [](const auto& pair) { return pair.second == "-"; });
    std::map<std::string, std::vector<std::string>> values;
    for (const auto& [key, word] : pairs) {
        const auto given = word == "-" ? read_setting_input(key, --inputs == 0) : std::vector{word};
        values[key].insert(values[key].end(), given.begin(), given.end());
    }
    SettingChanges changes;
    for (const auto& [key, given] : values) {
        changes[key] = typed_value(require_setting(key), given);
    }
    return changes;
}

struct SettingsResult {
    std::vector<std::string> changed;
    bool needs_restart = false;
    bool has_secret_url = false;
    std::optional<Error> mistake;  ///< one that the file had before, and still has
};

/// Throws if the changes are wrong. Older mistakes may stay, or two could never be corrected.
std::string apply_setting_changes(
    const Context& context,
    const std::string& before,
    const SettingChanges& changes,
    SettingsResult& result
) {
    const auto present = written_settings(before, context.config_file());
    std::string text = before;
    std::string only_changes;
    for (const auto& [key, value] : changes) {
        if (std::ranges::count(present, key, &WrittenSetting::key) == 0) {
            require_setting(key);
        }
        only_changes = setup::with_setting(only_changes, key, value);
        if (std::string next = setup::with_setting(text, key, value); next != text) {
            text = std::move(next);
            result.changed.push_back(key);
            result.needs_restart |= is_read_by_serve(key);
            result.has_secret_url |= value && !is_public_setting(key) &&
                                     setup::toml_text(*value).find("://") != std::string::npos;
        }
    }
    result.mistake = find_settings_mistake(context, text);
    const auto refusal = result.mistake && find_settings_mistake(context, before)
                             ? find_settings_mistake(context, only_changes)
                             : result.mistake;
    if (refusal) {
        const std::string what = fmt::format("nothing was changed: {}", refusal->what());
        throw Error(refusal->kind(), refusal->code(), what, refusal->hint());
    }
    return text;
}

void change_settings(Context& context, const SettingChanges& changes) {
    namespace fs = std::filesystem;
    const std::string file = context.config_file();
    SettingsResult result;
    setup::edit_config_file(file, [&](const std::string& before) {
        return apply_setting_changes(context, before, changes, result);
    });
    // A value may be a secret, and so may an unknown key.
    for (const std::string& key : result.changed) {
        if (std::ranges::count(known_settings(), key, &Setting::key) > 0) {
            context.audit_result += (context.audit_result.empty() ? "" : ", ") + key;
        }
    }
    // The mode stays, because the commands of ordinary users read the file too.
    if (result.has_secret_url &&
        (fs::status(file).permissions() & fs::perms::others_read) != fs::perms::none) {
        std::cerr << fmt::format(
            "note: every user of this machine can read {0}, with the URL. On a shared server, run "
            "`sudo chgrp tapline-central {0} && sudo chmod 640 {0}`; all commands then need "
            "sudo.\n",
            file
        );
    }
    const bool advises_restart = result.needs_restart && !result.mistake;
    if (context.json) {
        const nlohmann::ordered_json body{
            {"file", file},
            {"changed", result.changed},
            {"needs_restart", result.needs_restart},
            {"mistake", result.mistake ? nlohmann::ordered_json(result.mistake->what()) : nullptr}};
        std::cout << json_text(body) << '\n';
    } else if (result.changed.empty()) {
        std::cout << "Nothing to change in " << file << ".\n";
    } else {
        std::cout << fmt::format(
                         "Changed {} in {}.\n", printable(joined(result.changed), 1'000), file
                     )
                  << (advises_restart ? "To apply it, run: sudo systemctl restart tapline-central\n"
                                      : "");
    }
    if (result.mistake) {
        std::cerr << "The file has another mistake. Correct it, and then restart central:\n"
                  << render_error(program_name, with_settings_advice(*result.mistake));
        context.exit_code = 1;
    }
}

nlohmann::ordered_json setting_json(const std::optional<ConfigValue>& value) {
    const auto convert = [](const auto& held) { return nlohmann::ordered_json(held); };
    return value ? std::visit(convert, *value) : nlohmann::ordered_json();
}

std::vector<WrittenSetting> read_written_settings(const Context& context) {
    const std::string file = context.config_file();
    const auto text = try_read_file(file);
    if (!text) {
        // This throws what other commands say, unless the file is the default one and missing.
        static_cast<void>(context.settings());
    }
    return written_settings(text.value_or(""), file);
}

void list_settings(const Context& context) {
    auto rows = nlohmann::ordered_json::array();
    std::string text;
    for (const WrittenSetting& setting : read_written_settings(context)) {
        // An unknown key may be a secret's with a typo.
        const bool is_known = std::ranges::count(known_settings(), setting.key, &Setting::key) > 0;
        const bool is_hidden = !is_known || !is_public_setting(setting.key);
        const auto value = is_hidden ? std::nullopt : setting.value;
        rows.push_back({{"key", setting.key}, {"value", setting_json(value)}, {"hidden", is_hidden}}
        );
        const char* remark = !is_known ? "(no such setting)" : is_hidden ? "(hidden)" : "(invalid)";
        text += fmt::format(
            "{} = {}\n", printable(setting.key), value ? setup::toml_text(*value) : remark
        );
    }
    if (context.json) {
        std::cout << json_text(nlohmann::ordered_json{{"settings", rows}}) << '\n';
    } else {
        std::cout
            << (text.empty()
                    ? "Every setting has its default; see `tapline-central help settings`.\n"
                    : text);
    }
}

void show_setting(const Context& context, const Setting& setting) {
    auto written = read_written_settings(context);
    std::erase_if(written, [&](const WrittenSetting& other) { return other.key != setting.key; });
    const bool is_set = !written.empty();
    if (is_set && !written.front().value) {
        static_cast<void>(context.settings());  // This throws what is wrong with the file.
    }
    // A default in words, such as "none", has no value.
    const auto value =
        (is_set ? written : written_settings("x = " + setting.default_text, "")).front().value;
    const nlohmann::ordered_json json = setting_json(value);
    if (context.json) {
        std::cout << json_text(nlohmann::ordered_json{
                         {"key", setting.key}, {"value", json}, {"is_set", is_set}})
                  << '\n';
        return;
    }
    for (const auto& item : json) {
        std::cout << (item.is_string() ? item.get<std::string>() : json_text(item)) << '\n';
    }
    if (!is_set) {
        std::cerr << fmt::format("{} isn't set (default: {})\n", setting.key, setting.default_text);
    }
}

}  // namespace

void add_settings_commands(Command& app, Context& context) {
    Command* family =
        app.add_subcommand("settings", "show and change the settings in central.toml");
    family->require_subcommand();
    family->footer(
        {.examples =
             {"tapline-central settings get",
              "tapline-central settings get page.zone",
              "sudo tapline-central settings set page.zone Europe/Berlin",
              "sudo tapline-central settings set page.currency=EUR page.mask_cards=true",
              "sudo tapline-central settings set change.contacts 'on call' 'the owner'",
              "sudo tapline-central settings set alerts.ntfy_webhooks -",
              "sudo tapline-central settings unset alerts.ignore"},
         .notes =
             "`tapline-central help settings` explains each key. A change is checked before it is "
             "written. Exit code 1 means that it was written, but the file has another mistake."}
    );
    const auto add = [&](const char* name, const char* help) {
        Command* command = family->add_subcommand(name, help);
        add_json_option(*command, context);
        command->add_option("--config", context.config_path, "configuration file")
            ->type_name("FILE")
            ->show_default(default_config_path);
        return command;
    };
    const auto key = std::make_shared<std::string>();
    const auto words = std::make_shared<std::vector<std::string>>();

    Command* get = add("get", "list the settings without secrets, or show one value");
    get->add_option("key", *key, "such as page.zone; its value is shown even if it is secret");
    get->callback([&context, key] {
        key->empty() ? list_settings(context) : show_setting(context, require_setting(*key));
    });

    Command* set = add("set", "check and write a setting, or several together");
    set->add_option("key", *key, "such as page.zone, or KEY=VALUE in each argument")->required();
    // CLI11 would split a value in brackets if it were an item of a list.
    const auto first = std::make_shared<std::vector<std::string>>();
    set->add_option_function(
        "value",
        [first](const std::string& value) { *first = {value}; },
        "without TOML's quotes; - reads a secret from standard input"
    );
    set->add_option("more", *words, "further items of a list");
    set->callback([&context, key, first, words] {
        first->insert(first->begin(), *key);
        first->insert(first->end(), words->begin(), words->end());
        change_settings(context, read_assignments(*first));
    });

    Command* unset = add("unset", "remove settings, so that their defaults apply");
    unset->add_option("key", *words, "a setting, or an unknown key in the file")->required();
    unset->callback([&context, words] {
        SettingChanges changes;
        for (const std::string& word : *words) {
            changes[word] = std::nullopt;
        }
        change_settings(context, changes);
    });
}

}  // namespace tapline::cli
