#include "common/command_help.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "common/log.hpp"
#include "common/similar.hpp"
#include "common/strings.hpp"
#include "common/system/terminal.hpp"

namespace tapline {

namespace {

constexpr std::size_t help_column = 30;

using Lines = std::vector<std::string>;

std::string help_row(const std::string& name, const std::string& text) {
    if (name.size() + 4 > help_column) {
        return "  " + name + '\n' + wrapped(text, std::string(help_column, ' '));
    }
    return wrapped(text, fmt::format("  {:<{}}", name, help_column - 2));
}

std::string option_row(const OptionInfo& option) {
    std::string name = joined(option.names, ",");
    name += option.value_name.empty() ? "" : ' ' + option.value_name;
    name += option.is_list ? " ..." : "";
    name += option.is_required ? " REQUIRED" : "";
    const Lines& notes = option.notes;
    return help_row(name, option.help + (notes.empty() ? "" : " (" + joined(notes, "; ") + ")"));
}

/// Breaks outside quotes, with a backslash, so that the command can be pasted.
std::string example_lines(std::string line) {
    std::string text;
    while (line.size() > screen_columns) {
        std::size_t space = 0;
        std::size_t before_option = 0;
        char quote = 0;
        for (std::size_t at = 6; at + 2 <= screen_columns; ++at) {
            if (quote != 0 || line[at] == '\'' || line[at] == '"') {
                quote = quote == 0 ? line[at] : (line[at] == quote ? '\0' : quote);
            } else if (line[at] == ' ') {
                space = at;
                before_option = line[at + 1] == '-' ? at : before_option;
            }
        }
        space = before_option > 0 ? before_option : space;
        if (space == 0) {
            break;
        }
        text += line.substr(0, space) + " \\\n";
        line.replace(0, space, 5, ' ');
    }
    return text + line + '\n';
}

/// Its own, or else those that a group gives for it, or else the first of each subcommand.
Lines examples_of(const Command& command) {
    Lines examples;
    for (const Command* at = &command; at != nullptr && examples.empty(); at = at->parent()) {
        for (const std::string& line : at->info().footer.examples) {
            if (at == &command ||
                (line + ' ').find(command.info().path + ' ') != std::string::npos) {
                examples.push_back(line);
            }
        }
    }
    if (!examples.empty()) {
        return examples;
    }
    const auto is_required = [](const Option& option) { return option.info().is_required; };
    if (!command.info().needs_subcommand && std::ranges::none_of(command.options(), is_required)) {
        return {command.info().path};
    }
    for (const Command& below : command.subcommands()) {
        if (const Lines own = examples_of(below); !own.empty() && examples.size() < 3) {
            examples.push_back(own.front());
        }
    }
    return examples;
}

std::string footer_text(const Command& command) {
    const Lines examples = examples_of(command);
    std::string text = examples.size() == 1 ? "\nExample:\n" : "\nExamples:\n";
    for (const std::string& line : examples) {
        text += example_lines("  " + line);
    }
    for (const std::string& paragraph : split_at(command.info().footer.notes, '\n')) {
        text += paragraph.empty() ? "" : '\n' + wrapped(paragraph);
    }
    return text;
}

std::string subcommand_tables(const Command& command) {
    std::vector<const Command*> commands;
    for (const Command& below : command.subcommands()) {
        commands.push_back(&below);
    }
    std::ranges::stable_sort(commands, {}, [](const Command* below) {
        return below->info().place;
    });
    std::map<std::string, std::string> rows;
    for (const Command* below : commands) {
        const CommandInfo& info = below->info();
        rows[info.heading] +=
            help_row(below->name(), info.about + (info.mark.empty() ? "" : " [" + info.mark + "]"));
    }
    std::string text;
    for (const Command* below : commands) {
        if (const auto table = rows.extract(below->info().heading)) {
            text += fmt::format("\n{}:\n{}", table.key(), table.mapped());
        }
    }
    return text;
}

/// The lowest rank is the best.
void find_similar(
    const Command& group, const std::string& word, int depth, std::map<int, Lines>& by_rank
) {
    for (const Command& command : group.subcommands()) {
        const CommandInfo& info = command.info();
        if (std::ranges::contains(info.synonyms, word)) {
            by_rank[-1].push_back('`' + info.path + '`');
        } else if (depth == 0 && lower_case(info.about).starts_with(word + ' ')) {
            by_rank[0].push_back('`' + info.path + '`');
        } else if (is_similar(word, command.name())) {
            by_rank[command.name() == word ? 0 : 1 + 2 * depth].push_back('`' + info.path + '`');
        } else if (word.size() > 2 && (' ' + lower_case(info.about)).find(' ' + word) != std::string::npos) {
            by_rank[2].push_back('`' + info.path + '`');
        }
        find_similar(command, word, depth + 1, by_rank);
    }
}

std::string suggestion(Lines names) {
    names.resize(std::min<std::size_t>(names.size(), 3));
    return names.empty() ? "" : fmt::format("did you mean {}? ", joined(names, " or "));
}

}  // namespace

std::string help_text(const Command& command) {
    const CommandInfo& info = command.info();
    std::string usage = info.path + " [OPTIONS]";
    std::string positionals;
    std::string options;
    std::string common_options;
    for (const Option& each : command.options()) {
        const OptionInfo& option = each.info();
        const std::string& name = option.names.front();
        if (option.is_hidden) {
            continue;
        }
        if (option.is_positional()) {
            const std::string place = name + (option.is_list ? "..." : "");
            usage += option.is_required ? ' ' + place : " [" + place + ']';
            positionals += option_row(option);
        } else {
            const bool is_common =
                name == "--json" || name == "--config" || name == "--database-url";
            (is_common ? common_options : options) += option_row(option);
        }
    }
    common_options += help_row("-h,--help", "print this help");
    common_options += command.parent() == nullptr ? help_row("--version", "print the version") : "";
    if (!command.subcommands().empty()) {
        usage += info.needs_subcommand ? " SUBCOMMAND" : " [SUBCOMMAND]";
    }
    return fmt::format(
        "{}Usage: {}\n{}{}\nOptions:\n{}{}{}",
        wrapped(info.about) + (info.pointer.empty() ? "" : wrapped(info.pointer)),
        usage,
        subcommand_tables(command),
        positionals.empty() ? "" : "\nPositionals:\n" + positionals,
        options,
        common_options,
        footer_text(command)
    );
}

Error unknown_command_error(const Command& group, const std::string& word) {
    std::map<int, Lines> by_rank;
    find_similar(group, lower_case(word.substr(0, 40)), 0, by_rank);
    return {
        ErrorKind::usage,
        "usage",
        fmt::format("there is no command '{}'", printable(word, 40)),
        fmt::format(
            "{}`{} --help` lists the commands",
            by_rank.empty() ? "" : suggestion(by_rank.begin()->second),
            group.info().path
        )};
}

Error usage_error(const Command& command, const Lines& unused, const std::string& message) {
    const std::string hint = fmt::format("`{} --help` has examples", command.info().path);
    const auto unknown = std::ranges::find_if(unused, [](const std::string& word) {
        return word.starts_with("--") && word.size() > 2;
    });
    if (unknown == unused.end()) {
        return {ErrorKind::usage, "usage", message, hint};
    }
    const std::string typed = printable(unknown->substr(0, unknown->find('=')), 40);
    Lines similar;
    for (const Option& option : command.options()) {
        const std::string& name = option.info().names.back();
        if (!option.info().is_hidden && name.starts_with("--") &&
            is_similar(typed.substr(2), name.substr(2))) {
            similar.push_back(name);
        }
    }
    if (std::ranges::contains(similar, typed)) {
        return {
            ErrorKind::usage,
            "usage",
            typed + " stands before the command",
            "put it behind. " + hint};
    }
    return {ErrorKind::usage, "usage", "there is no option " + typed, suggestion(similar) + hint};
}

}  // namespace tapline
