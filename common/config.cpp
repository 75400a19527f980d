#include "common/config.hpp"

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <sstream>
#include <utility>

#include <fmt/format.h>
#include <toml++/toml.h>

#include "common/config_filter.hpp"
#include "common/config_layout.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline {

namespace {

constexpr std::uintmax_t max_config_bytes = std::uintmax_t{1024} * 1024;
constexpr std::size_t max_lines_left_out = 32;
/// toml++ limits nested values, but recurses without a limit for each dot of a key.
constexpr std::ptrdiff_t max_config_dots = 4'096;

Error config_error(const std::string& what, const std::string& hint) {
    return Error(ErrorKind::usage, "config", what, hint);
}

toml::table parse_toml(std::string_view text, const std::string& name) {
    if (std::count(text.begin(), text.end(), '.') > max_config_dots) {
        throw config_error(
            fmt::format("{} may be nested too deep: it has over {} dots", name, max_config_dots),
            "shorten its keys and comments"
        );
    }
    return toml::parse(text, name);
}

/// One key of the file; without a value: why it can't have this one, and what to write.
struct Found {
    std::string path;
    int line = 0;
    std::optional<ConfigValue> value;
    std::string wrong;
    std::string hint;
    const toml::node* node = nullptr;
    bool has_own_line = true;
};

Found read_list(Found found, const toml::array& array) {
    std::vector<std::string> items;
    for (const auto& item : array) {
        const auto* text = item.as_string();
        if (text == nullptr) {
            found.wrong = "must be a list of texts";
            found.hint = "put each item in quotes";
            return found;
        }
        items.push_back(text->get());
    }
    found.value = std::move(items);
    return found;
}

Found read_value(Found found, const toml::node& node) {
    if (const auto* text = node.as_string()) {
        found.value = text->get();
    } else if (const auto* number = node.as_integer()) {
        found.value = number->get();
    } else if (const auto* flag = node.as_boolean()) {
        found.value = flag->get();
    } else if (const auto* array = node.as_array()) {
        return read_list(std::move(found), *array);
    } else {
        found.wrong = "has an unsupported type";
        found.hint = "use a string, a whole number, true or false, or a list of texts";
    }
    return found;
}

void gather(const toml::table& level, const std::string& prefix, std::vector<Found>& all) {
    for (const auto& [key, node] : level) {
        Found found;
        found.path = prefix + std::string(key.str());
        found.line = static_cast<int>(node.source().begin.line);
        found.node = &node;
        found.has_own_line = !level.is_inline() && !node.is_array_of_tables();
        if (const auto* inner = node.as_table()) {
            const std::size_t first = all.size();
            gather(*inner, found.path + ".", all);
            for (std::size_t i = first; i < all.size(); ++i) {
                all[i].has_own_line = all[i].has_own_line && found.has_own_line;
            }
        } else {
            all.push_back(read_value(std::move(found), node));
        }
    }
}

std::string_view line_of(std::string_view text, std::size_t line) {
    for (; line > 1 && !text.empty(); --line) {
        text.remove_prefix(std::min(text.find('\n'), text.size() - 1) + 1);
    }
    return text.substr(0, text.find('\n'));
}

/// How the line `name = bar-1` is to be written; empty for any other kind of line. The text itself
/// may be a password and stays where it is.
std::string with_quotes(std::string_view line) {
    const auto equals = line.find('=');
    const auto key = trimmed(line.substr(0, equals));
    const bool is_key = std::all_of(key.begin(), key.end(), [](unsigned char c) {
        return std::isalnum(c) != 0 || c == '_' || c == '-' || c == '.';
    });
    if (equals == std::string_view::npos || key.empty() || !is_key ||
        line.find_first_of("\"'{") != std::string_view::npos) {
        return {};
    }
    auto value = trimmed(line.substr(equals + 1));
    const bool list = value.starts_with('[');
    value = trimmed(value.substr(list ? 1 : 0));
    const auto first = value.empty() ? '0' : value.front();
    const bool text = std::isalpha(static_cast<unsigned char>(first)) != 0 || first == '/' ||
                      first == '~' || first == '.';
    if (!text) {
        return {};
    }
    return list ? fmt::format("{} = [\"…\", \"…\"]", key) : fmt::format("{} = \"…\"", key);
}

/// Returns what is wrong with the line, and the hint.
std::pair<std::string, std::string> explain(
    const toml::parse_error& failure, std::string_view line
) {
    const std::string what(failure.description());
    // toml++ has no codes for its errors.
    if (what.find("redefine") != std::string::npos) {
        return {what, "the file has this table or key already, so remove the lines that repeat it"};
    }
    if (const std::string meant = printable(with_quotes(line), 100); !meant.empty()) {
        const std::string_view value = line.substr(line.find('=') + 1);
        if (const auto flag = parse_boolean(trimmed(value.substr(0, value.find('#'))))) {
            return {
                "TOML knows only true and false",
                fmt::format("write it as {}= {}", meant.substr(0, meant.find('=')), *flag)};
        }
        return {"a string needs quotes", "write it as " + meant};
    }
    const bool open_quote = std::count(line.begin(), line.end(), '"') % 2 != 0;
    return {
        what,
        open_quote ? "a quote is missing: texts are written as \"…\""
                   : "correct the line; the file is TOML 1.0"};
}

/// Empties this line (from 1), or the next one above that isn't empty: the end of the file is where
/// an open quote is noticed.
void leave_out(std::string& text, std::size_t line) {
    std::size_t last_begin = 0;
    std::size_t begin = 0;
    for (std::size_t number = 1; number <= line && begin < text.size(); ++number) {
        const auto end = std::min(text.find('\n', begin), text.size());
        if (end > begin) {
            last_begin = begin;
        }
        begin = end + 1;
    }
    text.erase(last_begin, std::min(text.find('\n', last_begin), text.size()) - last_begin);
}

void filter_table(
    toml::table& level,
    const std::string& prefix,
    const std::function<bool(const std::string&)>& keep
) {
    for (auto entry = level.begin(); entry != level.end();) {
        const std::string path = prefix + std::string(entry->first.str());
        if (auto* inner = entry->second.as_table()) {
            filter_table(*inner, path + ".", keep);
        } else if (!keep(path)) {
            entry = level.erase(entry);
            continue;
        }
        ++entry;
    }
}

/// toml++ counts characters from 1, and leaves out a byte order mark.
std::size_t offset_of(std::string_view text, const toml::source_position& position) {
    std::size_t offset = text.starts_with(toml_byte_order_mark) ? toml_byte_order_mark.size() : 0;
    for (std::size_t line = 1; line < position.line; ++line) {
        offset = std::min(text.find('\n', offset), text.size() - 1) + 1;
    }
    return offset + utf8_offset(text.substr(offset), position.column);
}

WrittenSetting locate(std::string_view text, const Found& found) {
    const toml::source_region& source = found.node->source();
    WrittenSetting setting{
        found.path,
        found.value,
        offset_of(text, source.begin),
        offset_of(text, source.end),
        found.has_own_line};
    const toml::array* items = found.has_own_line ? found.node->as_array() : nullptr;
    std::size_t gap = setting.begin;
    for (std::size_t i = 0; items != nullptr && i <= items->size(); ++i) {
        const bool is_last = i == items->size();
        const std::size_t end = is_last ? setting.end : offset_of(text, (*items)[i].source().begin);
        for (const std::string& line : split_at(text.substr(gap, end - gap), '\n')) {
            if (const std::size_t hash = line.find('#'); hash != std::string::npos) {
                setting.comments.emplace_back(trimmed(line.substr(hash)));
            }
        }
        gap = is_last ? end : offset_of(text, (*items)[i].source().end);
    }
    return setting;
}

/// Overwrites what follows `=` in this line with TOML of the same length that no setting takes.
/// Returns false if there is nothing to overwrite, or if that has been tried.
bool mask_value(std::string& text, const toml::source_position& position) {
    const std::size_t begin = offset_of(text, {position.line, 1});
    const std::string_view line = line_of(std::string_view(text).substr(begin), 1);
    const std::string_view rest = line.substr(std::min(line.find('='), line.size() - 1) + 1);
    const std::string_view value = trimmed(rest.substr(0, rest.find(" #")));
    if (value.size() < 3) {
        return false;
    }
    const std::string mask = "[0" + std::string(value.size() - 3, ' ') + "]";
    const bool is_new = value != mask;
    text.replace(static_cast<std::size_t>(value.data() - text.data()), value.size(), mask);
    return is_new;
}

}  // namespace

std::vector<WrittenSetting> written_settings(const std::string& text, const std::string& name) {
    std::string masked = text;
    for (std::size_t masks = 0; masks <= max_lines_left_out; ++masks) {
        try {
            const toml::table table = parse_toml(masked, name);
            std::vector<Found> all;
            gather(table, "", all);
            std::vector<WrittenSetting> settings;
            settings.reserve(all.size());
            for (const Found& found : all) {
                settings.push_back(locate(masked, found));
            }
            std::ranges::sort(settings, {}, &WrittenSetting::begin);
            return settings;
        } catch (const toml::parse_error& failure) {
            if (!mask_value(masked, failure.source().begin)) {
                break;
            }
        }
    }
    // This throws the error that every command reports for the file.
    static_cast<void>(ConfigFile::parse(text, name));
    return {};
}

std::optional<bool> parse_boolean(std::string_view word) {
    const std::string lower = lower_case(word);
    const bool is_true = lower == "true" || lower == "yes" || lower == "on";
    const bool is_false = lower == "false" || lower == "no" || lower == "off";
    return is_true || is_false ? std::optional(is_true) : std::nullopt;
}

std::string filtered_config(
    std::string_view text, const std::function<bool(const std::string&)>& keep
) {
    try {
        toml::table table = parse_toml(text, "the configuration");
        filter_table(table, "", keep);
        std::ostringstream out;
        out << table << '\n';
        return out.str();
    } catch (const toml::parse_error& failure) {
        throw config_error(
            fmt::format("line {} isn't valid TOML", failure.source().begin.line), "correct the file"
        );
    }
}

Environment process_environment() {
    return [](const std::string& name) -> std::optional<std::string> {
        const char* value = std::getenv(name.c_str());
        if (value == nullptr) {
            return std::nullopt;
        }
        return std::string(value);
    };
}

std::string ConfigFile::text_of(const std::filesystem::path& path, bool required) {
    std::error_code failure;
    const auto bytes = std::filesystem::file_size(path, failure);
    if (failure) {
        if (!required && failure == std::errc::no_such_file_or_directory) {
            return "";
        }
        throw config_error(
            fmt::format("cannot read the configuration {}: {}", path.string(), failure.message()),
            "check the path and its read permissions"
        );
    }
    if (bytes > max_config_bytes) {
        throw config_error(
            fmt::format("{} is {} bytes; a configuration has at most 1 MiB", path.string(), bytes),
            "check that this is the right file"
        );
    }
    auto text = try_read_file(path, max_config_bytes);
    if (!text) {
        throw config_error(
            fmt::format("cannot read the configuration {}", path.string()),
            "run this command with sudo, or as a user who may read that file"
        );
    }
    return std::move(*text);
}

ConfigFile ConfigFile::read(const std::filesystem::path& path, bool required) {
    return parse(text_of(path, required), path.string());
}

ConfigFile ConfigFile::parse(std::string_view text, const std::string& name) {
    ConfigFile config;
    config.name_ = name;
    config.take(text);
    return config;
}

ConfigFile ConfigFile::read_around(
    const std::filesystem::path& path, bool required, std::vector<Error>& troubles
) {
    ConfigFile config;
    config.name_ = path.string();
    config.troubles_ = &troubles;
    try {
        config.take(text_of(path, required));
    } catch (const Error& unreadable) {
        troubles.push_back(unreadable);
    }
    return config;
}

void ConfigFile::tell(const std::string& what, const std::string& hint) {
    const auto trouble = config_error(what, hint);
    if (troubles_ == nullptr) {
        throw trouble;
    }
    troubles_->push_back(trouble);
}

void ConfigFile::take(std::string_view text) {
    std::string rest(text);
    std::optional<std::vector<Found>> all;
    for (std::size_t left_out = 0; !all && left_out <= max_lines_left_out; ++left_out) {
        try {
            const toml::table table = parse_toml(rest, name_);
            gather(table, "", all.emplace());
        } catch (const toml::parse_error& failure) {
            const std::size_t line = failure.source().begin.line;
            const auto [what, hint] = explain(failure, line_of(rest, line));
            tell(fmt::format("{}:{}: {}", name_, line, what), hint);
            leave_out(rest, line);
        }
    }
    for (auto& found : all.value_or(std::vector<Found>{})) {
        if (!found.value) {
            tell(
                fmt::format("{}:{}: {} {}", name_, found.line, found.path, found.wrong), found.hint
            );
            continue;
        }
        Entry entry;
        entry.line = found.line;
        entry.value = *std::move(found.value);
        entries_.emplace(std::move(found.path), std::move(entry));
    }
}

ConfigFile::Entry* ConfigFile::find(const std::string& key) {
    asked_.insert(key);
    const auto found = entries_.find(key);
    if (found == entries_.end()) {
        return nullptr;
    }
    found->second.used = true;
    return &found->second;
}

void ConfigFile::mistyped(const std::string& key, const Entry& entry, const std::string& expected) {
    tell(
        fmt::format("{}:{}: {} must be {}", name_, entry.line, key, expected), "correct the value"
    );
}

std::optional<std::string> ConfigFile::text(const std::string& key) {
    const auto* entry = find(key);
    if (entry == nullptr) {
        return std::nullopt;
    }
    const auto* value = std::get_if<std::string>(&entry->value);
    if (value == nullptr) {
        mistyped(key, *entry, "a string in quotes");
        return std::nullopt;
    }
    return *value;
}

std::optional<std::int64_t> ConfigFile::integer(
    const std::string& key, std::int64_t min, std::int64_t max
) {
    const auto* entry = find(key);
    if (entry == nullptr) {
        return std::nullopt;
    }
    std::optional<std::int64_t> value;
    if (const auto* number = std::get_if<std::int64_t>(&entry->value)) {
        value = *number;
    } else if (const auto* duration = std::get_if<std::string>(&entry->value)) {
        value = parse_duration_setting(key, *duration);
    }
    if (!value || *value < min || *value > max) {
        mistyped(key, *entry, fmt::format("a whole number from {} to {}", min, max));
        return std::nullopt;
    }
    return *value;
}

std::optional<bool> ConfigFile::boolean(const std::string& key) {
    const auto* entry = find(key);
    if (entry == nullptr) {
        return std::nullopt;
    }
    const auto* value = std::get_if<bool>(&entry->value);
    if (value == nullptr) {
        mistyped(key, *entry, "true or false");
        return std::nullopt;
    }
    return *value;
}

std::vector<std::string> ConfigFile::texts(const std::string& key) {
    const auto* entry = find(key);
    if (entry == nullptr) {
        return {};
    }
    if (const auto* one = std::get_if<std::string>(&entry->value)) {
        return {*one};
    }
    const auto* many = std::get_if<std::vector<std::string>>(&entry->value);
    if (many == nullptr) {
        mistyped(key, *entry, "a text or a list of texts");
        return {};
    }
    return *many;
}

std::string ConfigFile::hint_for(const std::string& key) const {
    const std::string table = key.substr(0, key.find('.') + 1);  // with its dot; empty at the top
    std::set<std::string> here;
    std::set<std::string> top;
    for (const std::string& each : asked_) {
        const std::size_t dot = each.find('.');
        if (!table.empty() && each.starts_with(table)) {
            here.insert(each.substr(table.size()));
        }
        top.insert(dot == std::string::npos ? each : fmt::format("[{}]", each.substr(0, dot)));
    }
    return here.empty()
               ? fmt::format(
                     "remove it or correct the spelling; the known names are {}", joined(top)
                 )
               : fmt::format(
                     "remove it or correct the spelling; [{}] has {}",
                     table.substr(0, table.size() - 1),
                     joined(here)
                 );
}

void ConfigFile::finish() {
    for (const auto& [key, entry] : entries_) {
        if (!entry.used) {
            tell(
                fmt::format("{}:{}: there is no setting named {}", name_, entry.line, key),
                hint_for(key)
            );
        }
    }
}

}  // namespace tapline
