#include "central/schema/alembic_import/project.hpp"

#include <algorithm>
#include <set>
#include <span>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/schema/alembic_import/traceback.hpp"
#include "central/schema/revision/lineages/revision_file.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/net/url.hpp"
#include "common/revision/embedded.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::alembic {

std::span<const revision::EmbeddedFile> embedded_python();

namespace {

namespace fs = std::filesystem;
using revision::Direction;

constexpr std::size_t max_project_file_bytes = std::size_t{64} * 1024 * 1024;
constexpr int exit_other_database = 78;  // as in python/tapline_main.py

/// Settings classes want a host in the URL. This name never resolves, and drivers use the socket.
constexpr const char* placeholder_host = "tapline.invalid";

constexpr std::string_view launcher_ini = R"([alembic]
script_location = %(here)s
version_locations = %(here)s/versions
path_separator = os
version_path_separator = os
)";
constexpr std::string_view launcher_revision = R"(import os, sys
sys.path.append(os.path.dirname(os.path.dirname(__file__)))
import tapline_main
tapline_main.main()
)";

std::string read_text(const fs::path& path) {
    std::string text = try_read_file(path, max_project_file_bytes).value_or("");
    if (text.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_alembic_project",
            fmt::format("{} can't be read, or is empty or larger than 64 MiB", path.string()),
            "name the directory where `alembic` is run, and the ini file with --alembic-ini FILE"
        );
    }
    return text;
}

fs::path find_config(const fs::path& directory) {
    for (const char* name : {"alembic.ini", "migrations/alembic.ini", "alembic/alembic.ini"}) {
        if (fs::exists(directory / name)) {
            return directory / name;
        }
    }
    const fs::path toml = directory / "pyproject.toml";
    const std::string text = try_read_file(toml, max_project_file_bytes).value_or("");
    return text.find("[tool.alembic]") == std::string::npos ? directory / "alembic.ini" : toml;
}

/// "postgresql+psycopg" of a URL for PostgreSQL, else nothing.
std::string scheme_of(std::string_view url) {
    url = trimmed(url, " \t\"'");
    const std::size_t end = url.find("://");
    return url.starts_with("postgresql") && end != std::string_view::npos
               ? std::string(url.substr(0, end))
               : std::string();
}

bool is_url_line(std::string_view line) {
    constexpr std::string_view key = "sqlalchemy.url";
    if (!line.starts_with(key)) {
        return false;
    }
    const std::size_t sign = line.find_first_not_of(" \t", key.size());
    return sign != std::string_view::npos && (line[sign] == '=' || line[sign] == ':');
}

/// A `%` is kept away where it can be: many an env.py hands the URL to a parser that stumbles over
/// it.
std::string url_part(const std::string& text) {
    return percent_encoded(text, "-_./");
}

std::map<std::string, std::string> own_environment() {
    std::map<std::string, std::string> result;
    for (char** each = environ; *each != nullptr; ++each) {
        const std::string_view pair = *each;
        const std::size_t sign = pair.find('=');
        const std::string_view name = pair.substr(0, sign);
        const bool database = name.starts_with("PG") || name.starts_with("POSTGRES_");
        if (sign != std::string_view::npos && !database) {
            result.insert_or_assign(std::string(name), std::string(pair.substr(sign + 1)));
        }
    }
    result["PYTHONDONTWRITEBYTECODE"] = "1";
    result["PYTHONIOENCODING"] = "utf-8";
    return result;
}

revision::IdSet ids_of(const std::vector<AlembicRevision>& revisions) {
    revision::IdSet ids;
    for (const AlembicRevision& facts : revisions) {
        ids.insert(facts.id);
    }
    return ids;
}

[[noreturn]] void refuse_elsewhere(const std::string& message) {
    throw Error(
        ErrorKind::refused,
        "alembic_elsewhere",
        message,
        "the project must use PostgreSQL through psycopg2, psycopg or asyncpg, and keep its "
        "version "
        "in public.alembic_version. If it reads its URL from another variable than DATABASE_URL, "
        "give --url-variable NAME"
    );
}

}  // namespace

Project::Project(ProjectOptions options)
    : options_(std::move(options)), program_(find_program(options_.program)) {
    if (!fs::is_directory(options_.directory)) {
        throw Error(
            ErrorKind::usage,
            "no_alembic_project",
            fmt::format("there is no directory {}", options_.directory.string()),
            "name the directory where `alembic` is run"
        );
    }
    options_.directory = fs::absolute(options_.directory);
    const fs::path config =
        options_.config.empty() ? find_config(options_.directory) : fs::path(options_.config);
    const std::string ini = read_text(config);
    options_.config = fs::absolute(config).string();
    environment_ = own_environment();
    std::string scheme = scheme_of(environment_[options_.url_variable]);
    for (const std::string& line : lines_of(ini)) {
        if (is_url_line(line)) {
            const std::string there = scheme_of(line.substr(line.find_first_of("=:") + 1));
            scheme = there.empty() ? scheme : there;
        }
    }
    scheme_ = scheme.empty() ? scheme_ : scheme;
    std::string name = (fs::temp_directory_path() / "tapline-import-XXXXXX").string();
    if (mkdtemp(name.data()) == nullptr) {
        throw Error(
            ErrorKind::storage,
            "file_write",
            fmt::format("the temporary directory {} can't be created", name),
            "check the free space and the permissions of its parent directory"
        );
    }
    scratch_ = name;
    fs::create_directory(scratch_ / "versions");
    revision::write_new_file(scratch_, "alembic.ini", launcher_ini);
    revision::write_new_file(scratch_ / "versions", "launcher.py", launcher_revision);
    for (const revision::EmbeddedFile& file : embedded_python()) {
        revision::write_new_file(scratch_, std::string(file.name), file.body);
    }
}

Project::~Project() {
    std::error_code ignored;
    fs::remove_all(scratch_, ignored);
}

void Project::connect(const Target& target, const std::string& probe) {
    target_ = target;
    for (const std::string prefix : {"PG", "POSTGRES_"}) {
        environment_[prefix + "PORT"] = target.port;
        environment_[prefix + "USER"] = target.user;
        environment_[prefix + "PASSWORD"] = "none";
    }
    environment_["PGHOST"] = target.host;
    environment_["POSTGRES_HOST"] = environment_["POSTGRES_SERVER"] = placeholder_host;
    environment_["PGDATABASE"] = environment_["POSTGRES_DB"] = target.database;
    // Our URL hides the one in the project's .env file, so its driver is found by trying.
    std::vector<std::string> schemes{scheme_};
    for (const char* scheme : {"postgresql+asyncpg", "postgresql+psycopg", "postgresql+psycopg2"}) {
        if (scheme != scheme_) {
            schemes.emplace_back(scheme);
        }
    }
    std::set<std::string> reasons;
    std::string report;
    for (const std::string& scheme : schemes) {
        scheme_ = scheme;
        const ChildEnd end =
            probe.empty() ? run({"upgrade", "base:base", "--sql"}, "render") : run({"current"});
        saw_probe_ = !probe.empty() && (end.out + end.err).find(probe) != std::string::npos;
        if (saw_probe_ || end.exit_code == 0) {
            return;
        }
        const std::string reason = reason_of(end, {});
        if (reasons.insert(reason).second) {
            report += report.empty() ? reason : fmt::format("; with {}: {}", scheme, reason);
        }
    }
    // A project whose history can't be listed either is a usage error, which this throws.
    scheme_ = schemes.front();
    (void)revisions();
    fail(ErrorKind::refused, "loading the project", report);
}

void Project::require_target() const {
    if (!saw_probe_) {
        refuse_elsewhere(
            "this project's env.py doesn't connect to tapline's test database, so no migration is "
            "run with Alembic"
        );
    }
}

void Project::fail(ErrorKind kind, const std::string& what, const std::string& reason) const {
    throw Error(
        kind,
        kind == ErrorKind::refused ? "not_rendered" : "alembic_failed",
        fmt::format("{} failed: {}", what, reason),
        fmt::format(
            "name the project's own Alembic with --alembic, and set the variables that it needs in "
            "{}, such as FLASK_APP. Variables that begin with PG or POSTGRES_ are withheld, so if "
            "one holds its URL, name it with --url-variable",
            options_.directory.string()
        )
    );
}

ChildEnd Project::run(const std::vector<std::string>& arguments, const char* mode) const {
    const std::string url = fmt::format(
        "{}://{}:none@{}:{}/{}?host={}",
        scheme_,
        url_part(target_.user),
        placeholder_host,
        target_.port,
        url_part(target_.database),
        url_part(target_.host)
    );
    const nlohmann::json request{
        {"mode", mode},
        {"arguments", arguments},
        {"config", options_.config},
        {"url", url},
        {"server", {{"host", target_.host}, {"port", target_.port}, {"user", target_.user}}},
        {"database", target_.database},
        {"startup_database", target_.startup_database}};
    Child child{
        {program_.string(), "-c", (scratch_ / "alembic.ini").string(), "heads"},
        environment_,
        options_.directory};
    child.environment[options_.url_variable] = url;
    child.environment["TAPLINE_IMPORT_REQUEST"] = ascii_json_text(request);
    ChildEnd end = run_child(child, options_.limits);
    // Ctrl-C reaches the child as well; what it says then is no finding.
    if (options_.stop != nullptr && *options_.stop) {
        throw Error(ErrorKind::refused, "stopped", "stopped", "nothing was written");
    }
    if (end.exit_code == exit_other_database) {
        refuse_elsewhere(fmt::format(
            "this project uses {}, which can't be redirected to tapline's test database",
            reason_of(end, {})
        ));
    }
    return end;
}

std::vector<AlembicRevision> Project::revisions() const {
    const auto listed = [&](std::vector<std::string> arguments) {
        const ChildEnd end = run(arguments);
        if (end.exit_code != 0) {
            fail(
                ErrorKind::usage, fmt::format("`alembic {}`", arguments.front()), reason_of(end, {})
            );
        }
        return read_history(end.out);
    };
    std::vector<AlembicRevision> revisions = listed({"history", "-v"});
    std::set<std::string> labels;
    for (const AlembicRevision& each : revisions) {
        labels.insert(each.labels_here.begin(), each.labels_here.end());
    }
    // The history says which revisions have a label, and `show` whose it is.
    for (const std::string& label : labels) {
        const std::vector<AlembicRevision> carrier = listed({"show", label});
        for (AlembicRevision& each : revisions) {
            if (!carrier.empty() && each.id == carrier.front().id) {
                each.labels.push_back(label);
            }
        }
    }
    if (revisions.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_revisions",
            fmt::format("Alembic finds no revisions in {}", options_.directory.string()),
            "check that script_location in the ini file names the directory with env.py and "
            "versions/"
        );
    }
    return in_order(std::move(revisions));
}

Rendered Project::render(const std::vector<AlembicRevision>& revisions) const {
    const revision::IdSet ids = ids_of(revisions);
    const auto rendered = [&](const std::string& command, const std::string& range) {
        const ChildEnd end = run({command, range, "--sql"}, "render");
        if (end.exit_code != 0) {
            fail(
                ErrorKind::refused,
                fmt::format("`alembic {} {} --sql`", command, range),
                reason_of(end, {})
            );
        }
        return read_rendered(end.out, ids);
    };
    Rendered all = rendered("upgrade", "base:heads");
    if (!all.steps.empty() && !all.versioned) {
        throw Error(
            ErrorKind::refused,
            "version_table",
            "this project's Alembic doesn't keep its version in public.alembic_version",
            "remove version_table and version_table_schema from env.py, and rename the version "
            "table to public.alembic_version"
        );
    }
    // Offline, a downgrade can start from only one head.
    for (auto facts = revisions.rbegin(); facts != revisions.rend(); ++facts) {
        if (!all.steps.contains({Direction::downgrade, facts->id})) {
            all.steps.merge(rendered("downgrade", facts->id + ":base").steps);
        }
    }
    return all;
}

Rendered Project::record(const std::vector<AlembicRevision>& revisions) const {
    require_target();
    return read_rendered(run({"upgrade", "heads"}, "record").out, ids_of(revisions));
}

std::string Project::upgrade(const AlembicRevision& revision) const {
    require_target();
    const ChildEnd end = run({"upgrade", revision.id});
    return end.exit_code == 0 ? std::string() : reason_of(end, revision.path);
}

std::string Project::downgrade(const AlembicRevision& revision) const {
    require_target();
    const bool merge = revision.revises.size() > 1;
    const ChildEnd end = run({"downgrade", merge ? revision.revises.front() : "-1"});
    return end.exit_code == 0 ? std::string() : reason_of(end, revision.path);
}

std::filesystem::path find_program(const std::string& text) {
    const auto runs = [](const fs::path& file) {
        return ::access(file.c_str(), X_OK) == 0 && !fs::is_directory(file);
    };
    if (text.find('/') != std::string::npos) {
        if (runs(text)) {
            return fs::absolute(text);
        }
    } else {
        const char* path = std::getenv("PATH");
        for (const std::string& directory : split_at(path == nullptr ? "" : path, ':')) {
            fs::path candidate = fs::path(directory) / text;
            if (candidate.is_absolute() && runs(candidate)) {
                return candidate;
            }
        }
    }
    throw Error(
        ErrorKind::usage,
        "no_program",
        fmt::format("the program {} wasn't found or isn't executable", text),
        "name the project's own Alembic: --alembic VENV/bin/alembic"
    );
}

}  // namespace tapline::alembic
