#include "agent/handover/texts.hpp"

#include <algorithm>
#include <sstream>

#include <fmt/format.h>

#include "common/config.hpp"
#include "common/strings.hpp"

namespace tapline::handover {

namespace {

constexpr std::string_view marker = "# By `tapline-agent journal handover`; one line per journal.";

constexpr std::string_view writable = "ReadWritePaths=";

std::vector<std::string> lines_of(const std::string& text) {
    std::vector<std::string> lines;
    std::istringstream in(text);
    for (std::string line; std::getline(in, line);) {
        lines.push_back(line.substr(0, line.find_last_not_of(" \t\r") + 1));
    }
    return lines;
}

/// Neither file can hold it in a line that a person would recognise.
bool has_control(const std::string& text) {
    return std::any_of(text.begin(), text.end(), [](char c) {
        return static_cast<unsigned char>(c) < 0x20 || c == 0x7f;
    });
}

NewText refuse(const std::string& why, const std::string& to_write) {
    NewText refused;
    refused.refusal = why;
    refused.to_write = to_write;
    refused.what_to_do =
        to_write.empty() ? "Move the journal to another place."
                         : "Add this to the file by hand, then run the command again:\n" + to_write;
    return refused;
}

NewText refuse_other_user(const std::string& line, const std::string& user) {
    NewText refused;
    refused.refusal = fmt::format(
        "it sets {} for other journals, but this journal belongs to {}, and one service runs as "
        "one user",
        line,
        user
    );
    refused.what_to_do =
        "Run both taps' programs as one user who owns both journals; or run a separate agent for "
        "this journal.";
    return refused;
}

/// The lines that open the directory for the service.
std::vector<std::string> opening(const std::string& directory) {
    if (directory == "/") {
        return {"ProtectSystem=full"};
    }
    std::vector<std::string> lines;
    if (directory == "/root" || directory == "/home") {
        lines.emplace_back("ProtectHome=no");
    }
    // With the minus systemd starts the service without a directory that is gone; one stick that
    // was pulled out would keep the agent from every other journal.
    lines.push_back(std::string(writable) + systemd_path("-" + directory));
    return lines;
}

}  // namespace

std::string in_quotes(const std::string& text) {
    std::string quoted = "\"";
    for (const char c : text) {
        if (c == '"' || c == '\\') {
            quoted += '\\';
        }
        quoted += c;
    }
    return quoted + "\"";
}

bool is_generated_drop_in(const std::string& text) {
    return text.starts_with(marker);
}

std::string systemd_path(const std::string& path) {
    std::string doubled;
    for (const char c : path) {
        doubled += c;
        if (c == '%') {
            doubled += '%';
        }
    }
    const bool plain = doubled.find_first_of(" \"'\\") == std::string::npos;
    return plain ? doubled : in_quotes(doubled);
}

NewText drop_in_text(const DropIn& wanted, const std::optional<std::string>& old) {
    const auto user = "User=" + wanted.user;
    const auto group = "Group=" + wanted.group;
    const auto open = opening(wanted.directory);
    const auto persons_path = std::string(writable) + systemd_path(wanted.directory);
    const auto body = fmt::format("[Service]\n{}\n{}\n{}\n", user, group, joined(open, "\n"));
    if (has_control(wanted.directory)) {
        return refuse("the directory's name has a control character", "");
    }
    if (!old) {
        return {fmt::format("{}\n{}", marker, body), true, "", "", ""};
    }
    auto lines = lines_of(*old);
    if (wanted.owns_all && is_generated_drop_in(*old)) {
        for (std::string& line : lines) {
            line = line.starts_with("User=") ? user : line.starts_with("Group=") ? group : line;
        }
        if (lines != lines_of(*old)) {
            NewText renamed = drop_in_text(wanted, joined(lines, "\n") + "\n");
            renamed.changed = renamed.refusal.empty();
            return renamed;
        }
    }
    for (const auto& line : lines) {
        if (line.starts_with("User=") && line != user) {
            return refuse_other_user(line, wanted.user);
        }
    }
    const bool same_owner =
        std::ranges::contains(lines, user) && std::ranges::contains(lines, group);
    const bool ours = !lines.empty() && lines.front() == marker;
    const bool opened = std::all_of(open.begin(), open.end(), [&](const auto& line) {
        return std::ranges::contains(lines, line);
    });
    if (same_owner && (opened || (!ours && std::ranges::contains(lines, persons_path)))) {
        return {*old, false, "", "", ""};
    }
    if (!ours || !same_owner) {
        return refuse(
            ours ? "it names another group"
                 : "it was written by hand, and lacks the required lines",
            body
        );
    }
    lines.insert(lines.end(), open.begin(), open.end());
    return {fmt::format("{}\n", joined(lines, "\n")), true, "", "", ""};
}

NewText settings_text(
    const std::optional<std::string>& old, const std::string& journal, const SameFile& same
) {
    if (has_control(journal)) {
        return refuse("the journal's name has a control character", "");
    }
    const std::string text = old.value_or("");
    auto now = ConfigFile::parse(text, "agent.toml");
    const auto named = now.texts("journal");
    const bool named_there = std::any_of(named.begin(), named.end(), [&](const auto& one) {
        return same(one, journal);
    });
    if (named_there) {
        return {text, false, "", "", ""};
    }
    if (now.has("journal")) {
        std::string list;
        for (const auto& one : named) {
            list += in_quotes(one) + ", ";
        }
        return refuse(
            named.empty() ? "its list of journals is empty" : "it names another journal",
            fmt::format("journal = [{}{}]\n", list, in_quotes(journal))
        );
    }
    const auto line = fmt::format("journal = {}\n", in_quotes(journal));
    const bool whole_lines = text.empty() || text.ends_with('\n');
    const auto longer = text + (whole_lines ? "" : "\n") + line;
    auto then = ConfigFile::parse(longer, "agent.toml");
    if (then.texts("journal") != std::vector{journal}) {
        return refuse(
            "it contains a [section], so an appended line would become part of that section", line
        );
    }
    return {longer, true, "", "", ""};
}

}  // namespace tapline::handover
