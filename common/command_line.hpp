// The commands and options of a program. CLI11 parses them, but only command_line.cpp includes it:
// it is slow to compile, and most files of agent/cli and central/cli declare a command.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace tapline {

enum class Units;

/// What the help says about an option.
struct OptionInfo {
    std::vector<std::string> names;  ///< A short name stands before the long one.
    std::string help;
    std::string value_name;  ///< empty for a flag
    std::vector<std::string> notes{};
    bool is_list = false;
    bool is_required = false;
    bool is_hidden = false;

    [[nodiscard]] bool is_positional() const { return !names.front().starts_with('-'); }
};

/// The end of a command's help.
struct HelpFooter {
    std::vector<std::string> examples{};  ///< whole command lines
    std::string notes{};                  ///< a line break begins another paragraph
};

/// What the help says about a command.
struct CommandInfo {
    std::string path;  ///< "tapline-central pours list"
    std::string about;
    HelpFooter footer{};
    std::string heading = "Subcommands";
    bool needs_subcommand = false;
    std::string pointer{};  ///< a sentence that names the command which most people want instead
    std::string mark{};     ///< follows `about` in its parent's list, such as "rare"
    int place = 0;          ///< in that list; equal places keep the order of declaration
    std::vector<std::string> synonyms{};  ///< a person who types one is told of this command
};

/// An option, a flag or a positional argument. It lives as long as its CommandLine. Each function
/// returns this option, so that calls can be chained.
class Option {
  public:
    Option(CLI::Option* option, OptionInfo info) : option_(option), info_(std::move(info)) {}

    Option* required(bool is_required = true);
    Option* needs(const Option* other);
    Option* excludes(const Option* other);
    /// The other option must be declared already, on the same command.
    Option* excludes(const char* name);

    /// For a whole number of `unit`: it also takes "90s" or "2h". Call it before in_range().
    Option* duration(std::chrono::milliseconds unit);
    /// For a text, which the command reads itself. A wrong one is refused before any work starts.
    Option* duration();
    Option* money();
    /// For a whole number of millilitres: it also takes "50cl" or "0,5l". `units` says which
    /// gallons are meant, and is called only after the options that were declared earlier have been
    /// read.
    Option* volume(std::function<Units()> units);
    /// Both ends are allowed.
    Option* in_range(std::int64_t lowest, std::int64_t highest);
    Option* one_of(const std::vector<std::string>& words);
    /// `objection` returns what is wrong with a value, or an empty text.
    Option* check(std::function<std::string(const std::string&)> objection);
    /// The command gets what `change` makes of the value.
    Option* rewrite(std::function<std::string(std::string)> change);

    /// For a list: one argument may hold several values, as in `a,b`.
    Option* delimiter(char between);
    /// For a list: the help shows one value, and the values of all uses of the option are kept.
    Option* repeatable();
    /// For a list: each use of the option takes one value, and the next word isn't a second one.
    Option* one_value_per_use();
    /// The option may be given without a value, and then has this one.
    Option* value_if_bare(const std::string& value);

    /// What the help calls the value, such as FILE.
    Option* type_name(const std::string& name);
    Option* show_default(const std::string& text);
    /// Called if the option isn't given. Its result, unless empty, counts as given.
    Option* fallback(std::function<std::string()> find);
    /// The help shows the variable's present value as the default.
    Option* capture_default_str();
    /// The help leaves the option out.
    Option* hidden();

    [[nodiscard]] const OptionInfo& info() const noexcept { return info_; }

  private:
    friend class Command;
    friend class CommandLine;

    /// Rewrites a typed number as plain decimal. Returns what is wrong with it, or an empty text.
    [[nodiscard]] std::string read_number(std::string& text) const;
    [[nodiscard]] std::string number_text(std::int64_t value) const;

    CLI::Option* option_;
    OptionInfo info_;
    std::optional<std::chrono::milliseconds> unit_;
    std::function<Units()> volume_units_;
    std::function<std::string()> fallback_;
};

/// A program, one of its commands, or a subcommand of a command. It lives as long as its
/// CommandLine, and so must the variables that its options write to.
class Command {
  public:
    Command(CLI::App* app, CommandInfo info) : app_(app), info_(std::move(info)) {}

    Command(const Command&) = delete;
    Command& operator=(const Command&) = delete;

    Command* add_subcommand(const std::string& name, const std::string& help);
    /// Exactly one of this command's subcommands must follow it.
    void require_subcommand();
    /// At most one may follow it.
    void allow_subcommand();

    /// `names` is "--to", "-n,--count", or "journal" for a positional argument. command_line.cpp
    /// lists the types of Value; the linker reports one that is missing there.
    template <typename Value>
    Option* add_option(const std::string& names, Value& value, const std::string& help = "");
    /// Unlike add_option(), this tells an empty value from an option that wasn't given.
    Option* add_option_function(
        const std::string& names,
        const std::function<void(const std::string&)>& take,
        const std::string& help
    );
    Option* add_flag(const std::string& names, bool& value, const std::string& help);
    /// Makes an option required that was declared as optional.
    void require_option(const std::string& name);

    /// A subcommand without examples of its own shows those of these that name it.
    Command* footer(HelpFooter footer);
    /// The work runs after the whole line has been parsed, also when a subcommand of this command
    /// is called.
    void callback(std::function<void()> work);

    [[nodiscard]] const std::string& name() const;

    [[nodiscard]] std::list<Command>& subcommands() noexcept { return commands_; }

    /// Whether one of this command's subcommands was called.
    [[nodiscard]] bool got_subcommand() const;

    [[nodiscard]] const std::list<Command>& subcommands() const noexcept { return commands_; }

    [[nodiscard]] const std::list<Option>& options() const noexcept { return options_; }

    [[nodiscard]] const CommandInfo& info() const noexcept { return info_; }

    [[nodiscard]] CommandInfo& info() noexcept { return info_; }

    /// What was typed for this option or positional argument; empty if it wasn't given.
    [[nodiscard]] std::vector<std::string> given_values(const std::string& name) const;

    [[nodiscard]] const Command* parent() const noexcept { return parent_; }

    /// Returns nullptr if there is none.
    [[nodiscard]] const Command* find_subcommand(const std::string& name) const;

  private:
    friend class CommandLine;

    CLI::App* app_;
    CommandInfo info_;
    const Command* parent_ = nullptr;
    std::list<Command> commands_;
    std::list<Option> options_;
};

/// A program that has commands, --help and --version.
class CommandLine {
  public:
    CommandLine(const std::string& name, const std::string& about);
    ~CommandLine();

    [[nodiscard]] Command& program() noexcept { return program_; }

    /// Replaces the program's own help, which then takes `help --all`.
    void overview(const std::string& text) { overview_ = text; }

    /// Makes the text of `help settings`.
    void settings_help(std::string (*text)()) { settings_help_ = text; }

    /// Called once the arguments are valid, with the command that is about to run.
    void before_command(std::function<void(const Command&)> hook);

    /// Runs the command that the arguments name, or prints the help or the version. Returns false
    /// if they name none, after listing the commands. Throws Error{usage, "usage"} for wrong
    /// arguments, and whatever the command throws.
    [[nodiscard]] bool run(int argc, char** argv);
    /// The last value of an option of the command that was called; empty if it wasn't given.
    [[nodiscard]] std::string given_option(const std::string& name) const;

  private:
    void parse(std::vector<std::string> words);
    [[nodiscard]] const Command& parsed_command() const;
    void print_help(const Command& command, bool shows_all) const;

    std::string (*settings_help_)() = nullptr;
    std::unique_ptr<CLI::App> app_;
    Command program_;
    std::string overview_;
};

}  // namespace tapline
