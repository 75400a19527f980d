// Rebuilds a server's roles, database and files from a backup or the continuous copy.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/ops/backup/work.hpp"
#include "central/ops/plan/record.hpp"
#include "central/ops/rebuild/continuous_copy.hpp"
#include "central/ops/rebuild/files.hpp"
#include "central/ops/rebuild/progress.hpp"
#include "common/system/file_descriptor.hpp"

namespace tapline::rebuild {

struct Request {
    SourceRequest source;
    CopyRequest copy;
    Layout layout;
    /// The new server, with the role that restores. nullopt: the service's URL.
    std::optional<pg::DatabaseUrl> server;
    backup::Work work;   ///< its URL is ignored
    std::string ca_key;  ///< PEM, for a backup without keys
    std::vector<std::string> names;
    std::string listen;
    int jobs = 2;
    bool keep_database = false;
    bool keeps_files = false;     ///< the machine has survived, and only its database is restored
    bool may_administer = false;  ///< as in reach_server()
    bool check_only = false;      ///< the unpacked backup is removed again
};

/// Call check(), and if it finds nothing, restore() and adopt_records(). After a kill, the same
/// calls finish the work.
class Rebuild {
  public:
    explicit Rebuild(Request request) : request_(std::move(request)) {}

    ~Rebuild();

    /// Returns all that is missing. It only unpacks the backup, and recovers the continuous copy
    /// into a scratch cluster or an empty server. Throws as those, and Error{refused,
    /// "rebuild_busy"}.
    [[nodiscard]] setup::Problems check();

    /// The name that restore() gives the existing database, or "" if it replaces none.
    [[nodiscard]] const std::string& set_aside_as() const noexcept { return set_aside_as_; }

    /// Throws as change::restore_backup() and plan_root(), and Error{data, "tables_missing"}.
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
    [[nodiscard]] bool is_recovering(const Progress& earlier) const;
    [[nodiscard]] std::string name_of_copy() const;
    void connect();
    void check_files(setup::Problems& problems);
    void recover_copy();
    void check_database(setup::Problems& problems);
    void check_needs(setup::Problems& problems) const;
    void install(const pg::ConnectOptions& restored);
    void note(const std::vector<std::string>& lines);

    Request request_;
    FileDescriptor lock_;
    std::filesystem::path temporary_;
    std::optional<Source> source_;  ///< nullopt: an earlier run has restored everything
    std::optional<Source>
        recovered_;  ///< the dump from the continuous copy, which is restored instead
    std::string set_aside_as_;
    FilePlan plan_;
    std::vector<std::string> certificate_names_;
    Progress progress_;
};

}  // namespace tapline::rebuild
