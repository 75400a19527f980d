#include "central/ops/setup/config_edit.hpp"

#include <algorithm>
#include <thread>
#include <vector>

#include <fcntl.h>
#include <sys/file.h>

#include <fmt/format.h>

#include "common/config_layout.hpp"
#include "common/strings.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::setup {

namespace {

constexpr const char* config_name = "central.toml";

std::string toml_string(const std::string& text) {
    std::string quoted = "\"";
    for (const char letter : text) {
        const auto byte = static_cast<unsigned char>(letter);
        if (byte < 0x20 || byte == 0x7F) {
            quoted += fmt::format("\\u{:04X}", byte);
        } else {
            quoted +=
                letter == '"' || letter == '\\' ? std::string{'\\', letter} : std::string{letter};
        }
    }
    return quoted + '"';
}

/// Each function returns a changed copy of the text.
class ConfigEditor {
  public:
    explicit ConfigEditor(const std::string& text)
        : text_(text),
          settings_(written_settings(text, config_name)),
          newline_(text.find("\r\n") == std::string::npos ? "\n" : "\r\n"),
          first_line_(text.starts_with(toml_byte_order_mark) ? toml_byte_order_mark.size() : 0) {}

    [[nodiscard]] const WrittenSetting* find(const std::string& key) const {
        const auto found = std::ranges::find(settings_, key, &WrittenSetting::key);
        return found == settings_.end() ? nullptr : &*found;
    }

    [[nodiscard]] std::string replace(
        const WrittenSetting& setting, const std::optional<ConfigValue>& value
    ) const {
        const std::size_t line = std::max(text_.rfind('\n', setting.begin) + 1, first_line_);
        std::string text = text_.substr(0, line);
        for (const std::string& comment : setting.comments) {
            text += comment + newline_;
        }
        if (value) {
            return text + text_.substr(line, setting.begin - line) + toml_text(*value) +
                   text_.substr(setting.end);
        }
        return text + text_.substr(std::min(text_.find('#', setting.end), next_line(setting.end)));
    }

    /// What a line means depends on the tables around it, so the parser decides on each position.
    [[nodiscard]] std::optional<std::string> add(const std::string& key, const ConfigValue& value)
        const {
        std::vector<std::string> spellings{key};
        for (auto dot = key.find('.'); dot != std::string::npos; dot = key.find('.', dot + 1)) {
            spellings.push_back(key.substr(dot + 1));
        }
        for (const std::string& name : spellings) {
            for (std::size_t line = first_line_; line < text_.size(); line = next_line(line)) {
                auto text = over_example(line, name, value);
                if (text && has_value(*text, key, value)) {
                    return text;
                }
            }
        }
        for (const std::size_t line : free_positions(key)) {
            for (const std::string& name : spellings) {
                std::string text = text_.substr(0, line);
                text += line == first_line_ || text.ends_with('\n') ? "" : newline_;
                text += name + " = " + toml_text(value) + newline_ + text_.substr(line);
                if (has_value(text, key, value)) {
                    return text;
                }
            }
        }
        return std::nullopt;
    }

  private:
    static bool has_value(
        const std::string& text, const std::string& key, const ConfigValue& value
    ) {
        try {
            return std::ranges::any_of(
                written_settings(text, config_name),
                [&](const auto& setting) { return setting.key == key && setting.value == value; }
            );
        } catch (const Error&) {
            return false;
        }
    }

    [[nodiscard]] std::size_t next_line(std::size_t offset) const {
        return std::min(text_.find('\n', offset), text_.size() - 1) + 1;
    }

    /// An example such as `# listen = "…"` would repeat the key once somebody removes its `#`. So
    /// the setting takes its line, and the example stays behind it unless they are the same.
    [[nodiscard]] std::optional<std::string> over_example(
        std::size_t line, const std::string& name, const ConfigValue& value
    ) const {
        const std::string whole = text_.substr(line, next_line(line) - line);
        const std::string_view example = trimmed(whole, "# \t\r\n");
        if (!trimmed(whole).starts_with('#') || example.find('=') == std::string_view::npos ||
            trimmed(example.substr(0, example.find('='))) != name) {
            return std::nullopt;
        }
        const std::string setting = name + " = " + toml_text(value);
        return text_.substr(0, line) + (example == setting ? text_.substr(text_.find(name, line))
                                                           : setting + "  " + text_.substr(line));
    }

    /// Where a new line could begin, the best first: below the rest of its table, at the end,
    /// below any other setting or header, and at the top.
    [[nodiscard]] std::vector<std::size_t> free_positions(const std::string& key) const {
        const std::string table = key.substr(0, key.find('.')) + '.';
        std::vector<std::size_t> positions;
        std::vector<std::size_t> others{text_.size()};
        for (auto setting = settings_.rbegin(); setting != settings_.rend(); ++setting) {
            (setting->key.starts_with(table) ? positions : others)
                .push_back(next_line(setting->end));
        }
        positions.insert(positions.end(), others.begin(), others.end());
        for (std::size_t line = first_line_; line < text_.size(); line = next_line(line)) {
            if (trimmed(std::string_view(text_).substr(line)).starts_with('[')) {
                positions.push_back(next_line(line));
            }
        }
        positions.push_back(first_line_);
        return positions;
    }

    std::string text_;
    std::vector<WrittenSetting> settings_;
    std::string newline_;
    std::size_t first_line_;
};

/// The file itself can't hold the lock, because each edit replaces it.
FileDescriptor lock_config_directory(const std::filesystem::path& file) {
    constexpr int most_attempts = 1'000;
    FileDescriptor directory(::open(file.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    );
    if (!directory || ::access(file.parent_path().c_str(), W_OK) != 0) {
        throw Error(
            ErrorKind::refused,
            "not_writable",
            fmt::format("the directory of {} can't be written", file.string()),
            "check the path, and run the command with sudo"
        );
    }
    for (int attempt = 1; ::flock(directory.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
         ++attempt) {
        if (attempt == most_attempts) {
            throw Error(
                ErrorKind::refused,
                "settings_busy",
                fmt::format("another command is changing {}", file.string()),
                "run this one again when it has ended"
            );
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return directory;
}

}  // namespace

std::string with_setting(
    const std::string& text, const std::string& key, const std::optional<ConfigValue>& value
) {
    if (value && !written_settings("x = " + toml_text(*value), config_name).front().value) {
        throw Error(
            ErrorKind::usage,
            "config",
            "the value for " + key + " isn't UTF-8",
            "use a terminal or a file in UTF-8"
        );
    }
    const ConfigEditor editor(text);
    const WrittenSetting* present = editor.find(key);
    if (value ? present != nullptr && present->value == value : present == nullptr) {
        return text;
    }
    if (present != nullptr && present->has_own_line) {
        return editor.replace(*present, value);
    }
    if (auto added = value && present == nullptr ? editor.add(key, *value) : std::nullopt) {
        return std::move(*added);
    }
    throw Error(
        ErrorKind::usage,
        "config",
        fmt::format("{} can't be changed, because its table is written as a value or a list", key),
        "in central.toml, replace `table = {name = …}` by lines such as `table.name = …`"
    );
}

std::string toml_text(const ConfigValue& value) {
    if (const auto* text = std::get_if<std::string>(&value)) {
        return toml_string(*text);
    }
    if (const auto* number = std::get_if<std::int64_t>(&value)) {
        return std::to_string(*number);
    }
    if (const auto* flag = std::get_if<bool>(&value)) {
        return *flag ? "true" : "false";
    }
    auto items = std::get<std::vector<std::string>>(value);
    std::ranges::transform(items, items.begin(), toml_string);
    return "[" + joined(items) + "]";
}

void edit_config_file(
    const std::filesystem::path& path, const std::function<std::string(const std::string&)>& edit
) {
    std::error_code unreachable;
    const auto target = std::filesystem::weakly_canonical(absolute(path), unreachable);
    const FileDescriptor lock = lock_config_directory(unreachable ? path : target);
    const std::string before = read_file_if_exists(target).value_or("");
    if (const std::string after = edit(before); after != before) {
        replace_file(target, after);
    }
}

}  // namespace tapline::setup
