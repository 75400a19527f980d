// Rebuilds a lost server's roles, database and files from a backup.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/ops/backup/work.hpp"
#include "central/ops/plan/record.hpp"
#include "central/ops/rebuild/files.hpp"
#include "central/ops/rebuild/progress.hpp"
#include "common/system/file_descriptor.hpp"

namespace tapline::rebuild {

struct Request {
    SourceRequest source;
    Layout layout;
    /// The new server, with the role that restores. nullopt: the service's URL.
    std::optional<pg::DatabaseUrl> server;
    backup::Work work;   ///< its URL is ignored
    std::string ca_key;  ///< PEM, for a backup without keys
    std::vector<std::string> names;
    std::string listen;
    int jobs = 2;
    bool keep_database = false;
    bool check_only = false;  ///< the unpacked backup is removed again
};

/// Call check(), and if it finds nothing, restore() and adopt_records(). After a kill, the same
/// calls finish the work.
class Rebuild {
  public:
    explicit Rebuild(Request request) : request_(std::move(request)) {}

    ~Rebuild();

    /// Returns all that is missing. It only unpacks the backup. Throws as open_source(), and
    /// Error{refused, "rebuild_busy" | "stale_rebuild"}.
    [[nodiscard]] setup::Problems check();

    /// Throws as change::restore_backup() and plan_root().
    void restore();

    /// Shares the change records again, and transfers them to the new database.
    void adopt_records(const change::Author& author);

    /// Throws Error{refused, "service_login"} if the service's URL doesn't lead to the database.
    void require_service_login() const;

    [[nodiscard]] const Progress& progress() const noexcept { return progress_; }

    /// To the rebuilt database, with the role that restores.
    [[nodiscard]] pg::ConnectOptions database() const;

  private:
    void warn_of_later_copy(const backup::Bundle& bundle);
    void lock();
    [[nodiscard]] bool resume();
    void connect();
    void check_database(setup::Problems& problems) const;
    void check_needs(setup::Problems& problems) const;
    void install(const pg::ConnectOptions& restored);
    void note(const std::vector<std::string>& lines);

    Request request_;
    FileDescriptor lock_;
    std::filesystem::path temporary_;
    std::optional<Source> source_;  ///< nullopt: an earlier run has restored everything
    FilePlan plan_;
    std::vector<std::string> certificate_names_;
    Progress progress_;
};

}  // namespace tapline::rebuild
