#include "central/cli/support/credentials.hpp"

#include "common/system/files.hpp"

namespace fs = std::filesystem;

namespace tapline::cli {

namespace {

/// nullopt: not given.
std::optional<std::string> read_given(const fs::path& file) {
    auto text = read_file_if_exists(file);
    const bool blank = !text || text->find_first_not_of(" \t\r\n") == std::string::npos;
    return blank ? std::nullopt : std::move(text);
}

}  // namespace

std::optional<pg::DatabaseUrl> credential_database(
    const Environment& environment, const std::string& name
) {
    const auto directory = environment("CREDENTIALS_DIRECTORY");
    const auto url = directory ? read_given(fs::path(*directory) / name) : std::nullopt;
    if (!url) {
        return std::nullopt;
    }
    return pg::parse_database_url(*url, "the credential " + name);
}

std::optional<trust::Paths> credential_tls(const Environment& environment) {
    const auto directory = environment("CREDENTIALS_DIRECTORY");
    auto paths = trust::paths_in(directory.value_or(""));
    if (!directory || !read_given(paths.certificate)) {
        return std::nullopt;
    }
    if (!read_given(paths.ca_key)) {
        paths.ca_key.clear();
    }
    return paths;
}

std::filesystem::path page_file(const Context& context, const std::string& name) {
    if (const auto credentials = context.environment("CREDENTIALS_DIRECTORY")) {
        return std::filesystem::path(*credentials) / name;
    }
    // A command sees no credentials, but it may read the file that the service gets as one.
    const std::filesystem::path original = context.beside_config("tls") / name;
    std::error_code missing;
    const bool is_credential = !std::filesystem::exists(name, missing) &&
                               std::filesystem::is_regular_file(original, missing);
    return is_credential ? original : std::filesystem::path(name);
}

bool runs_as_unit(const Environment& environment, const std::string& unit) {
    return environment("CREDENTIALS_DIRECTORY").value_or("").ends_with("/" + unit);
}

}  // namespace tapline::cli
