// Queries an Alembic project through its own `alembic` command.
//
// That command is given a configuration of ours, whose only revision file starts the code in
// python/. So our code runs in the project's Python, also behind a wrapper script, and before any
// of the project's. It redirects the database drivers to the target and then runs the real command.
#pragma once

#include <atomic>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "central/schema/alembic_import/history.hpp"
#include "central/schema/alembic_import/rendered.hpp"
#include "common/error.hpp"
#include "common/system/child.hpp"

namespace tapline::alembic {

struct ProjectOptions {
    std::filesystem::path directory;  ///< where alembic is run
    std::string config;               ///< the ini file; empty: it is looked for there
    std::string program = "alembic";
    std::string url_variable = "DATABASE_URL";
    ChildLimits limits;
    const std::atomic<bool>* stop = nullptr;  ///< set: throw Error{refused, "stopped"} soon
};

/// Where Alembic is to work. No database answers at the default one.
struct Target {
    std::string host = "/nonexistent";  ///< directory of a Unix socket, plain enough for a URL
    std::string port = "5432";
    std::string user = "tapline_import";
    std::string database = "tapline_import";
    std::string startup_database = "tapline_import";  ///< for connections outside online commands
};

class Project {
  public:
    /// Writes our Python into a temporary directory. Throws Error{usage, "no_alembic_project"},
    /// Error{usage, "no_program"}.
    explicit Project(ProjectOptions options);
    ~Project();
    Project(const Project&) = delete;
    Project& operator=(const Project&) = delete;

    /// Finds the driver that the project expects in its URL; call it first. `probe` is a random id
    /// in the target's version table, or empty without a server. Nothing is migrated online unless
    /// Alembic has seen it. Throws Error{refused, "not_rendered"} if env.py fails, and
    /// Error{refused, "alembic_elsewhere"} if its connection can't be redirected.
    void connect(const Target& target, const std::string& probe);

    /// With labels, in order. Throws Error{usage}: "alembic_failed", "alembic_history",
    /// "no_revisions".
    [[nodiscard]] std::vector<AlembicRevision> revisions() const;

    /// Returns the offline SQL of all steps. Throws Error{refused, "not_rendered"}, and
    /// Error{refused, "version_table"} where Alembic keeps its version in another table.
    [[nodiscard]] Rendered render(const std::vector<AlembicRevision>& revisions) const;

    /// Upgrades the target to the heads, and returns what each step ran until one failed.
    [[nodiscard]] Rendered record(const std::vector<AlembicRevision>& revisions) const;

    /// Online, on the target. Empty, or the reason of Alembic's failure.
    [[nodiscard]] std::string upgrade(const AlembicRevision& revision) const;
    /// That one alone, which must be the only version row.
    [[nodiscard]] std::string downgrade(const AlembicRevision& revision) const;

  private:
    /// `mode` is "plain", "render" or "record"; see python/tapline_main.py.
    [[nodiscard]] ChildEnd run(
        const std::vector<std::string>& arguments, const char* mode = "plain"
    ) const;
    void require_target() const;
    [[noreturn]] void fail(ErrorKind kind, const std::string& what, const std::string& reason)
        const;

    ProjectOptions options_;
    std::filesystem::path program_;
    std::filesystem::path scratch_;
    std::map<std::string, std::string> environment_;
    Target target_;
    std::string scheme_ = "postgresql";
    bool saw_probe_ = false;
};

/// text itself when it has a slash, made absolute; else where PATH has it. Throws
/// Error{usage, "no_program"}.
[[nodiscard]] std::filesystem::path find_program(const std::string& text);

}  // namespace tapline::alembic
