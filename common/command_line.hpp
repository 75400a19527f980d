// The commands and options of a program. CLI11 parses them, but only command_line.cpp includes it:
// it is slow to compile, and most files of agent/cli and central/cli declare a command.
#pragma once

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

/// An option, a flag or a positional argument. It lives as long as its CommandLine. Each function
/// returns this option, so that calls can be chained.
class Option {
  public:
    explicit Option(CLI::Option* option) noexcept : option_(option) {}

    Option* required(bool is_required = true);
    Option* needs(const Option* other);
    Option* excludes(const Option* other);
    /// The other option must be declared already, on the same command.
    Option* excludes(const char* name);

    /// Both ends are allowed.
    Option* in_range(int lowest, int highest);
    Option* in_range(std::int64_t lowest, std::int64_t highest);
    Option* in_range(double lowest, double highest);
    Option* one_of(const std::vector<std::string>& words);
    /// `objection` returns what is wrong with a value, or an empty text.
    Option* check(std::function<std::string(const std::string&)> objection);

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
    /// Replaces all that the help says between the option's name and its description.
    Option* option_text(const std::string& text);
    /// The help shows the variable's present value as the default.
    Option* capture_default_str();
    /// The help leaves the option out.
    Option* hidden();

  private:
    CLI::Option* option_;
};

/// A program, one of its commands, or a subcommand of a command. It lives as long as its
/// CommandLine, and so must the variables that its options write to.
class Command {
  public:
    explicit Command(CLI::App* app) noexcept : app_(app) {}

    Command(const Command&) = delete;
    Command& operator=(const Command&) = delete;

    Command* add_subcommand(const std::string& name, const std::string& help);
    /// Exactly one of this command's subcommands must follow it.
    void require_subcommand();
    /// At most one may follow it.
    void allow_subcommand();
    /// Returns a group under this heading. Exactly one of the options added to it must be given.
    Command* add_alternatives(const std::string& heading);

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

    /// The end of the help. Commands that are added afterwards inherit it.
    Command* footer(const std::string& text);
    /// The heading under which the parent command's help lists this one.
    void group(const std::string& heading);
    /// The work runs after the whole line has been parsed, also when a subcommand of this command
    /// is called.
    void callback(std::function<void()> work);

    [[nodiscard]] const std::string& name() const;

    [[nodiscard]] std::list<Command>& subcommands() noexcept { return commands_; }

    /// Whether one of this command's subcommands was called.
    [[nodiscard]] bool got_subcommand() const;

  private:
    CLI::App* app_;
    std::list<Command> commands_;
    std::list<Command> alternatives_;
    std::list<Option> options_;
};

/// A program that has commands, --help and --version.
class CommandLine {
  public:
    CommandLine(const std::string& name, const std::string& about);
    ~CommandLine();

    [[nodiscard]] Command& program() noexcept { return program_; }

    /// Throws Error{usage, "usage"} with the valid commands if a command is mistyped, at any level.
    /// Call it before run(), which would only say that a command is required.
    void check_subcommands(int argc, char** argv) const;

    /// Runs the command that the arguments name, or prints the help or the version. Returns what is
    /// wrong with the arguments, if anything is. What the command throws passes through.
    [[nodiscard]] std::optional<std::string> run(int argc, char** argv);

    /// The last value of an option of the command that was called; empty if it wasn't given.
    [[nodiscard]] std::string given_option(const std::string& name) const;

  private:
    std::unique_ptr<CLI::App> app_;
    Command program_;
};

}  // namespace tapline
