#include "common/revision/tap_statements.hpp"

#include "common/revision/syntax.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::revision {

namespace {

constexpr std::string_view tap_line_prefix = "-- tap| ";

}  // namespace

std::string read_tap_statements(const std::filesystem::path& directory) {
    const auto path =
        (is_user_lineage_directory(directory) ? directory / ".." : directory) / tap_statements_file;
    return normalise(
        {path.native()}, read_file_if_exists(path, max_tap_statements_bytes).value_or("")
    );
}

std::string attach_tap_statements(std::string revision_text, std::string_view sql) {
    if (!sql.empty()) {
        for (const std::string& line : split_at(sql, '\n')) {
            revision_text.append("\n").append(tap_line_prefix).append(line);
        }
    }
    return revision_text;
}

std::string without_tap_statements(std::string_view revision_text) {
    const std::size_t first = revision_text.find("\n" + std::string(tap_line_prefix));
    return std::string(revision_text.substr(0, first));
}

std::string attached_tap_statements(std::string_view revision_text) {
    std::string sql;
    for (const std::string& text : split_at(revision_text, '\n')) {
        if (std::string_view line = text; take_prefix(line, tap_line_prefix)) {
            sql.append(line).append("\n");
        }
    }
    return sql;
}

}  // namespace tapline::revision
