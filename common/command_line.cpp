#include "common/command_line.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <CLI/Validators.hpp>
#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/version.hpp"

namespace tapline {

Option* Option::required(bool is_required) {
    option_->required(is_required);
    return this;
}

Option* Option::needs(const Option* other) {
    option_->needs(other->option_);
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

Option* Option::in_range(int lowest, int highest) {
    option_->check(CLI::Range(lowest, highest));
    return this;
}

Option* Option::in_range(std::int64_t lowest, std::int64_t highest) {
    option_->check(CLI::Range(lowest, highest));
    return this;
}

Option* Option::in_range(double lowest, double highest) {
    option_->check(CLI::Range(lowest, highest));
    return this;
}

Option* Option::one_of(const std::vector<std::string>& words) {
    option_->check(CLI::IsMember(words));
    return this;
}

Option* Option::check(std::function<std::string(const std::string&)> objection) {
    option_->check(CLI::Validator(std::move(objection), ""));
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
    return this;
}

Option* Option::option_text(const std::string& text) {
    option_->option_text(text);
    return this;
}

Option* Option::capture_default_str() {
    option_->capture_default_str();
    return this;
}

Option* Option::hidden() {
    option_->group("");
    return this;
}

Command* Command::add_subcommand(const std::string& name, const std::string& help) {
    return &commands_.emplace_back(app_->add_subcommand(name, help));
}

void Command::require_subcommand() {
    app_->require_subcommand(1);
}

void Command::allow_subcommand() {
    app_->require_subcommand(0, 1);
}

Command* Command::add_alternatives(const std::string& heading) {
    return &alternatives_.emplace_back(app_->add_option_group(heading)->require_option(1));
}

template <typename Value>
Option* Command::add_option(const std::string& names, Value& value, const std::string& help) {
    return &options_.emplace_back(app_->add_option(names, value, help));
}

using Text = const std::string&;
template Option* Command::add_option(Text, int&, Text);
template Option* Command::add_option(Text, std::int64_t&, Text);
template Option* Command::add_option(Text, double&, Text);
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
    return &options_.emplace_back(app_->add_option_function<std::string>(names, take, help));
}

Option* Command::add_flag(const std::string& names, bool& value, const std::string& help) {
    return &options_.emplace_back(app_->add_flag(names, value, help));
}

void Command::require_option(const std::string& name) {
    app_->get_option(name)->required();
}

Command* Command::footer(const std::string& text) {
    app_->footer(text);
    return this;
}

void Command::group(const std::string& heading) {
    app_->group(heading);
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

CommandLine::CommandLine(const std::string& name, const std::string& about)
    : app_(std::make_unique<CLI::App>(about, name)), program_(app_.get()) {
    app_->set_version_flag("--version", std::string(version));
    program_.require_subcommand();
}

CommandLine::~CommandLine() = default;

void CommandLine::check_subcommands(int argc, char** argv) const {
    const CLI::App* family = app_.get();
    for (int at = 1; at < argc && argv[at][0] != '-'; ++at) {
        const auto commands = family->get_subcommands([](const CLI::App*) { return true; });
        const auto known =
            std::find_if(commands.begin(), commands.end(), [&](const CLI::App* command) {
                return command->check_name(argv[at]);
            });
        if (known != commands.end()) {
            family = *known;
            continue;
        }
        if (family->get_require_subcommand_min() == 0) {
            return;  // it is an argument
        }
        std::vector<std::string> names;
        names.reserve(commands.size());
        for (const CLI::App* command : commands) {
            names.push_back(command->get_name());
        }
        throw Error(
            ErrorKind::usage,
            "usage",
            fmt::format("there is no verb '{}'", printable(argv[at], 40)),
            "one of: " + joined(names)
        );
    }
}

std::optional<std::string> CommandLine::run(int argc, char** argv) {
    try {
        app_->parse(argc, argv);
    } catch (const CLI::Success& success) {
        app_->exit(success);
    } catch (const CLI::ParseError& error) {
        return error.what();
    }
    return std::nullopt;
}

std::string CommandLine::given_option(const std::string& name) const {
    const CLI::App* command = app_.get();
    while (!command->get_subcommands().empty()) {
        command = command->get_subcommands().front();
    }
    const CLI::Option* option = command->get_option_no_throw(name);
    return option == nullptr || option->results().empty() ? "" : option->results().back();
}

}  // namespace tapline
