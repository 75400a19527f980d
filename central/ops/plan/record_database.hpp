// The shared change records in PostgreSQL: the lines and files of each record, byte for byte, and
// the lease of the one process that may append. Blocking, for one thread at a time.
//
// An origin names one chain of changes, by the hash of its first line. There are several only if
// directories were used apart before they were shared.
#pragma once

#include <chrono>

#include "central/db/pg/session.hpp"
#include "central/ops/plan/record_replica.hpp"

namespace tapline::change {

/// The SHA-256 of each line, by change.
using RecordIndex = std::map<std::string, std::vector<std::string>>;

struct SharedOrigin {
    std::string name;
    RecordIndex changes{};
};

struct RecordLines {
    std::string id;
    std::int64_t first = 1;            ///< the number of lines[0]
    std::vector<std::string> lines{};  ///< without their line ends
    RecordFiles files{};
};

/// A holder renews its lease ten times in this period.
[[nodiscard]] std::chrono::milliseconds lease_period();

class RecordDatabase {
  public:
    /// Arguments and errors as for open_record_database().
    RecordDatabase(pg::Session& live, const pg::ConnectOptions& connect, bool create);

    /// The name of the bar's database.
    [[nodiscard]] const std::string& database() const noexcept { return database_; }

    void reconnect();

    /// The one with the newest event comes first.
    [[nodiscard]] std::vector<SharedOrigin> origins();
    [[nodiscard]] std::string read_events(const std::string& origin, const std::string& id);
    /// Returns "" if it is missing.
    [[nodiscard]] std::string read_file(
        const std::string& origin, const std::string& id, const std::string& digest
    );
    /// Durable, and safe to repeat. Returns false and writes nothing if another process has the
    /// lease, or if the lines don't continue the shared ones.
    [[nodiscard]] bool append(const std::string& origin, const RecordLines& record);
    /// Needs the lease and the owner's rights.
    void remove(const std::string& origin, const std::string& id);

    /// The caller has the flock of `directory`, which proves that a holder from there is dead.
    [[nodiscard]] std::optional<Holder> holder(const std::filesystem::path& directory);
    /// Returns false if there is a holder.
    [[nodiscard]] bool acquire(const std::filesystem::path& directory, const Holder& me);
    /// Returns false if another process has acquired the lease since, even if it has finished.
    [[nodiscard]] bool renew(const std::string& change_id);
    void release();

  private:
    [[nodiscard]] bool lock_for_writing();
    [[nodiscard]] std::optional<int> own_backend() const;

    pg::ConnectOptions connect_;
    std::string database_;
    pg::Session session_;
    std::optional<std::string> token_;
};

}  // namespace tapline::change
