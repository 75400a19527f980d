#include "central/schema/alembic_import/scripts.hpp"

#include <algorithm>
#include <regex>

#include <unistd.h>

#include <fmt/format.h>

#include "central/schema/revision/lineages/revision_file.hpp"
#include "common/strings.hpp"

namespace tapline::alembic {

namespace {

namespace fs = std::filesystem;

constexpr std::size_t max_script_bytes = 4U << 20U;

std::vector<fs::path> list_scripts(const fs::path& versions, bool is_recursive) {
    std::vector<fs::path> scripts;
    for (fs::recursive_directory_iterator entry(versions), end; entry != end; ++entry) {
        if (entry->path().extension() == ".py" && entry->path().filename() != "__init__.py") {
            scripts.push_back(entry->path());
        }
        if (!is_recursive) {
            entry.disable_recursion_pending();
        }
    }
    return scripts;
}

bool turns_recursion_on(const fs::path& file) {
    static const std::regex option(
        R"(\n[ \t]{0,20}recursive_version_locations[ \t]{0,20}[=:][ \t"']{0,20}true)"
    );
    std::error_code unreadable;
    return (file.extension() == ".ini" || file.filename() == "pyproject.toml") &&
           ::access(file.c_str(), R_OK) == 0 &&
           fs::file_size(file, unreadable) < max_script_bytes &&
           std::regex_search(revision::read_input(file.string(), max_script_bytes), option);
}

/// The ids that the scripts revise are added to `parents`.
revision::IdSet read_ids(const std::vector<fs::path>& scripts, revision::IdSet* parents) {
    static const std::regex revises(
        R"(\ndown_revision\b[^=\n]{0,200}=\s{0,20}(\([^)]{0,2000}|[^\n#]{0,2000}))"
    );
    static const std::regex quoted(R"(["']([^"']+)["'])");
    static const std::regex assignment(R"(^revision\s*(?::\s*str\s*)?=\s*["']([^"']+)["'])");
    revision::IdSet ids;
    for (const fs::path& file : scripts) {
        const std::string script = revision::read_input(file.string(), max_script_bytes);
        for (const std::string& line : split_at(script, '\n')) {
            std::smatch match;
            if (std::regex_search(line, match, assignment)) {
                ids.insert(match[1]);
            }
        }
        if (std::smatch match; parents != nullptr && std::regex_search(script, match, revises)) {
            parents->insert(
                std::sregex_token_iterator(match[1].first, match[1].second, quoted, 1), {}
            );
        }
    }
    return ids;
}

}  // namespace

std::string python_literal(std::string_view text) {
    std::string literal = "\"";
    for (const char c : text) {
        if (c == '"' || c == '\\') {
            literal.push_back('\\');
        }
        literal.push_back(c == '\n' || c == '\r' ? ' ' : c);
    }
    return literal + "\"";
}

std::string python_tuple(const std::vector<std::string>& values) {
    if (values.empty()) {
        return "None";
    }
    std::vector<std::string> literals;
    literals.reserve(values.size());
    for (const std::string& value : values) {
        literals.push_back(python_literal(value));
    }
    return values.size() == 1 ? literals.front() : fmt::format("({})", joined(literals));
}

revision::IdSet declared_ids(const fs::path& versions) {
    return read_ids(list_scripts(versions, false), nullptr);
}

Versions find_versions(const fs::path& root) {
    constexpr int max_entries = 20'000;
    std::vector<fs::path> found;
    std::error_code unreadable;
    int entries = 0;
    bool is_recursive = false;
    for (fs::recursive_directory_iterator
             entry(root, fs::directory_options::skip_permission_denied, unreadable),
         end;
         !unreadable && entry != end && ++entries < max_entries;
         entry.increment(unreadable)) {
        const std::string name = entry->path().filename();
        if (std::error_code absent;
            name == "versions" && fs::exists(entry->path().parent_path() / "env.py", absent)) {
            found.push_back(entry->path());
        }
        is_recursive = is_recursive || turns_recursion_on(entry->path());
        if (entry.depth() >= 3 || name.starts_with('.') || name == "node_modules") {
            entry.disable_recursion_pending();
        }
    }
    if (found.size() != 1) {
        return {};
    }
    revision::IdSet parents;
    const std::vector<fs::path> scripts = list_scripts(found.front(), is_recursive);
    Versions versions{fs::proximate(found.front()), {}, read_ids(scripts, &parents)};
    // A file whose id couldn't be read may be the real head.
    if (scripts.size() != versions.ids.size()) {
        return versions;
    }
    std::ranges::set_difference(versions.ids, parents, std::back_inserter(versions.heads));
    return versions;
}

revision::SourceFile compose_script(const revision::NewRevision& fresh) {
    const auto body = [](const std::string& sql) {
        std::string text;
        for (const std::string& line : split_at(trimmed(sql, "\n"), '\n')) {
            text += fmt::format("    op.execute({})\n", python_literal(trimmed(line, ";")));
        }
        return text;
    };
    return {
        fmt::format("{}_{}.py", fresh.id, revision::slug_of(fresh.message)),
        fmt::format(
            "\"\"{}\"\"\n\nfrom alembic import op\n\nrevision = {}\ndown_revision = "
            "{}\nbranch_labels = None\ndepends_on = None\n\n\n"
            "def upgrade():\n{}\n\ndef downgrade():\n{}",
            python_literal(fresh.message),
            python_literal(fresh.id),
            python_tuple(fresh.revises),
            body(fresh.sql),
            body(fresh.downgrade_sql)
        )};
}

}  // namespace tapline::alembic
