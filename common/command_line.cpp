#include "common/command_line.hpp"

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <utility>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <CLI/Validators.hpp>
#include <fmt/format.h>

#include "common/command_help.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"
#include "common/system/terminal.hpp"
#include "common/system/test_hook.hpp"
#include "common/version.hpp"

namespace tapline {

Option* Option::required(bool is_required) {
    option_->required(is_required);
    info_.is_required = is_required && !fallback_;
    return this;
}

Option* Option::needs(const Option* other) {
    option_->needs(other->option_);
    info_.notes.push_back("with " + other->info_.names.front());
    return this;
}

Option* Option::excludes(const Option* other) {
    option_->excludes(other->option_);
    return this;
}

Option* Option::excludes(const char* name) {
    option_->excludes(name);
    return this;
}

Option* Option::duration(std::chrono::milliseconds unit) {
    unit_ = unit;
    info_.notes.push_back("a bare 1 means " + duration_text(unit));
    return type_name("DURATION");
}

Option* Option::duration() {
    return type_name("DURATION")->check([](const std::string& text) {
        static_cast<void>(text.empty() ? 0 : parse_duration_in(std::chrono::seconds(1), text));
        return "";
    });
}

Option* Option::money() {
    return type_name("MONEY")->check([](const std::string& text) {
        // The settings, which name the currency, aren't read yet.
        const std::size_t first = text.find_first_of("-.,0123456789");
        const std::size_t last = text.find_last_of("0123456789");
        const std::string currency = first == 0 ? text.substr(last + 1) : text.substr(0, first);
        static_cast<void>(parse_cents(text, currency));
        return "";
    });
}

Option* Option::volume(std::function<Units()> units) {
    volume_units_ = std::move(units);
    return type_name("VOLUME");
}

std::string Option::read_number(std::string& text) const {
    try {
        if (unit_ && !try_whole_number(text)) {
            text = std::to_string(parse_duration_in(*unit_, text));
        } else {
            text = std::to_string(
                volume_units_ && !try_whole_number(text) ? parse_volume_ml(text, volume_units_())
                                                         : parse_whole_number(text)
            );
        }
        return "";
    } catch (const Error& error) {
        return text.empty() ? "" : fmt::format("{}; {}", error.what(), error.hint());
    }
}

std::string Option::number_text(std::int64_t value) const {
    return unit_ ? duration_text(*unit_ * value)
                 : fmt::format("{}{}", value, volume_units_ ? "ml" : "");
}

Option* Option::in_range(std::int64_t lowest, std::int64_t highest) {
    const std::string range = number_text(lowest) + " to " + number_text(highest);
    if (highest < INT32_MAX) {
        info_.notes.push_back(range);
    }
    return check([=](const std::string& text) {
        const auto value = try_whole_number(text);
        return value && *value >= lowest && *value <= highest ? "" : "it must be from " + range;
    });
}

Option* Option::one_of(const std::vector<std::string>& words) {
    check([words](const std::string& text) {
        return std::ranges::contains(words, text)
                   ? ""
                   : fmt::format("'{}' isn't one of {}", printable(text, 40), joined(words));
    });
    return type_name("{" + joined(words, ",") + "}");
}

Option* Option::check(std::function<std::string(const std::string&)> objection) {
    option_->check(CLI::Validator(std::move(objection), ""));
    return this;
}

Option* Option::rewrite(std::function<std::string(std::string)> change) {
    option_->transform(CLI::Validator(
        [change = std::move(change)](std::string& text) {
            text = change(text);
            return std::string();
        },
        ""
    ));
    return this;
}

Option* Option::delimiter(char between) {
    option_->delimiter(between);
    return this;
}

Option* Option::repeatable() {
    option_->expected(1)->take_all();
    return this;
}

Option* Option::one_value_per_use() {
    option_->allow_extra_args(false);
    return this;
}

Option* Option::value_if_bare(const std::string& value) {
    option_->expected(0, 1)->default_str(value);
    return this;
}

Option* Option::type_name(const std::string& name) {
    option_->type_name(name);
    info_.value_name = name;
    return this;
}

Option* Option::show_default(const std::string& text) {
    info_.notes.push_back("default " + text);
    return this;
}

Option* Option::fallback(std::function<std::string()> find) {
    fallback_ = std::move(find);
    return this;
}

Option* Option::capture_default_str() {
    return show_default(option_->capture_default_str()->get_default_str());
}

Option* Option::hidden() {
    info_.is_hidden = true;
    return this;
}

Command* Command::add_subcommand(const std::string& name, const std::string& help) {
    Command& added = commands_.emplace_back(
        app_->add_subcommand(name), CommandInfo{info_.path + ' ' + name, help}
    );
    added.parent_ = this;
    return &added;
}

void Command::require_subcommand() {
    app_->require_subcommand(1);
    info_.needs_subcommand = true;
}

void Command::allow_subcommand() {
    app_->require_subcommand(0, 1);
}

template <typename Value>
Option* Command::add_option(const std::string& names, Value& value, const std::string& help) {
    using std::is_same_v;
    constexpr bool is_numbers = is_same_v<Value, std::vector<std::int64_t>>;
    Option& option = options_.emplace_back(
        app_->add_option(names, value), OptionInfo{split_at(names, ','), help, "TEXT"}
    );
    option.info_.is_list = is_numbers || is_same_v<Value, std::vector<std::string>>;
    if constexpr (is_numbers || std::is_convertible_v<Value, std::optional<std::int64_t>>) {
        // CLI11 would read a leading zero as octal.
        const auto read = [&option](std::string& text) { return option.read_number(text); };
        option.type_name("N")->option_->transform(CLI::Validator(read, ""));
    }
    return &option;
}

using Text = const std::string&;
template Option* Command::add_option(Text, int&, Text);
template Option* Command::add_option(Text, std::int64_t&, Text);
template Option* Command::add_option(Text, std::string&, Text);
template Option* Command::add_option(Text, std::filesystem::path&, Text);
template Option* Command::add_option(Text, std::optional<int>&, Text);
template Option* Command::add_option(Text, std::optional<std::int64_t>&, Text);
template Option* Command::add_option(Text, std::optional<std::string>&, Text);
template Option* Command::add_option(Text, std::vector<std::int64_t>&, Text);
template Option* Command::add_option(Text, std::vector<std::string>&, Text);

Option* Command::add_option_function(
    const std::string& names,
    const std::function<void(const std::string&)>& take,
    const std::string& help
) {
    return &options_.emplace_back(
        app_->add_option_function<std::string>(names, take),
        OptionInfo{split_at(names, ','), help, "TEXT"}
    );
}

Option* Command::add_flag(const std::string& names, bool& value, const std::string& help) {
    return &options_.emplace_back(
        app_->add_flag(names, value), OptionInfo{split_at(names, ','), help, ""}
    );
}

void Command::require_option(const std::string& name) {
    std::ranges::find(options_, app_->get_option(name), &Option::option_)->required();
}

Command* Command::footer(HelpFooter footer) {
    info_.footer = std::move(footer);
    return this;
}

std::vector<std::string> Command::given_values(const std::string& name) const {
    const CLI::Option* option = app_->get_option_no_throw(name);
    return option == nullptr ? std::vector<std::string>() : option->results();
}

void Command::callback(std::function<void()> work) {
    app_->callback(std::move(work));
}

const std::string& Command::name() const {
    return app_->get_name();
}

bool Command::got_subcommand() const {
    return !app_->get_subcommands().empty();
}

const Command* Command::find_subcommand(const std::string& name) const {
    const auto found = std::ranges::find(commands_, name, &Command::name);
    return found == commands_.end() ? nullptr : &*found;
}

CommandLine::CommandLine(const std::string& name, const std::string& about)
    : app_(std::make_unique<CLI::App>(about, name)), program_(app_.get(), {name, about}) {
    app_->set_version_flag("--version", std::string(version));
    program_.require_subcommand();
    before_command([](const Command&) {});
}

CommandLine::~CommandLine() = default;

void CommandLine::before_command(std::function<void(const Command&)> hook) {
    app_->parse_complete_callback([this, call = std::move(hook)] {
        test_stop_at("command.parsed");
        call(parsed_command());
    });
}

bool CommandLine::run(int argc, char** argv) {
    std::vector<std::string> words(argv + std::min(argc, 1), argv + argc);
    const bool wants_help = !words.empty() && words.front() == "help";
    const bool shows_all = wants_help && std::erase(words, "--all") > 0;
    if (!words.empty() && words.front() == "version") {
        words.front() = "--version";
    }
    if (wants_help && words.back() == "settings" && words.size() == 2 &&
        settings_help_ != nullptr) {
        std::cout << fit_to_terminal(settings_help_());
        return true;
    }
    const Command* command = &program_;
    auto rest = words.begin() + (wants_help ? 1 : 0);
    for (; rest != words.end() && !rest->starts_with('-') && !command->commands_.empty(); ++rest) {
        const Command* next = command->find_subcommand(*rest);
        if (next == nullptr) {
            throw unknown_command_error(*command, *rest);
        }
        command = next;
    }
    if (wants_help || (rest == words.end() && command->info_.needs_subcommand)) {
        print_help(*command, shows_all);
        return wants_help;
    }
    for (const Option& option : command->options_) {
        const auto overrides = [&option](const std::string& word) {
            return std::ranges::contains(option.info_.names, word.substr(0, word.find('='))) ||
                   word == "--help" || word == "-h";
        };
        const bool is_missing = option.fallback_ && std::ranges::none_of(words, overrides);
        if (const std::string value = is_missing ? option.fallback_() : ""; !value.empty()) {
            rest = words.insert(rest, option.info_.names.front() + '=' + value);
        }
    }
    parse(std::move(words));
    return true;
}

void CommandLine::parse(std::vector<std::string> words) {
    const bool shows_all = std::ranges::contains(words, "--all");
    std::ranges::reverse(words);  // CLI11 takes them from the back.
    try {
        app_->parse(words);
    } catch (const CLI::CallForHelp&) {
        print_help(parsed_command(), shows_all);
    } catch (const CLI::Success& success) {
        app_->exit(success);
    } catch (const CLI::ParseError& error) {
        throw usage_error(parsed_command(), app_->remaining(true), error.what());
    }
}

const Command& CommandLine::parsed_command() const {
    const Command* command = &program_;
    while (command->got_subcommand()) {
        command = &*std::ranges::find(
            command->commands_, command->app_->get_subcommands().front(), &Command::app_
        );
    }
    return *command;
}

void CommandLine::print_help(const Command& command, bool shows_all) const {
    const bool is_overview = &command == &program_ && !shows_all && !overview_.empty();
    std::cout << (is_overview ? overview_ : help_text(command));
}

std::string CommandLine::given_option(const std::string& name) const {
    const CLI::Option* option = parsed_command().app_->get_option_no_throw(name);
    return option == nullptr || option->results().empty() ? "" : option->results().back();
}

}  // namespace tapline
