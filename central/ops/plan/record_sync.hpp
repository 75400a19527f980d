// Keeps a directory of change records and the shared records (record_database.hpp) in step. Each
// side gets the lines that only the other has. Readers then use the directory alone.
//
//   DIR/origins/ORIGIN/   the records that began in another directory, with their own c0001
//   DIR/replaced/TIME/    the losing side of a conflict
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/db/pg/connect_options.hpp"
#include "common/error.hpp"

namespace tapline::change {

class RecordDatabase;
struct Event;

/// Which side wins where a record differs.
enum class Keep { both, shared, local };

struct SyncResult {
    std::string origin;  ///< of the directory's records; empty if it has none
    std::int64_t fetched_lines = 0;
    std::int64_t sent_lines = 0;
    std::set<std::string> damaged;           ///< these changes are neither repaired nor sent
    std::set<std::string> diverged;          ///< intact, but different from the shared record
    std::string replaced;                    ///< the directory that got the losing side, if any
    std::vector<std::string> other_origins;  ///< their directories
    std::optional<Error> failure;            ///< why the directory may be out of date
};

/// Needs no lock, and reports failures only in the result. It creates the shared records if the
/// directory has a change of this database. Afterwards Lock::holder() also knows a holder on
/// another machine.
SyncResult sync_records(
    const std::function<pg::ConnectOptions()>& connect, const std::filesystem::path& directory
);

/// For SharedLock, which keeps other writers out of the directory. Throws on failure.
SyncResult sync_locked_records(
    RecordDatabase& database, const std::filesystem::path& directory, Keep keep
);

/// Sends what the shared records lack, and leaves the directory as it is. Returns its origin.
std::string send_records(RecordDatabase& database, const std::filesystem::path& directory);

/// The file whose existence says that the directory has been synced with that database's records.
[[nodiscard]] std::filesystem::path shared_marker(
    const std::filesystem::path& directory, const std::string& database
);

/// The origin of the chain that begins with this line.
[[nodiscard]] std::string origin_of_line(const std::string& first_line);

/// True if the event only tells of a failure or a message. Without it, a record is at worst that of
/// a killed command, so it may be written unshared, and yields to a shared line.
[[nodiscard]] bool is_report(const Event& event);

/// What a person should know about the result, in whole lines; usually nothing.
[[nodiscard]] std::string sync_warnings(const SyncResult& result);

/// Error{data, "record_diverged"}
[[nodiscard]] Error diverged_error(const std::string& id);

}  // namespace tapline::change
