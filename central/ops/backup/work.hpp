// Progress monitoring shared by taking and restoring a backup.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <string>

#include "central/db/pg/session.hpp"
#include "central/schema/catalog/cache.hpp"
#include "common/error.hpp"
#include "common/reporter.hpp"
#include "common/system/child.hpp"

namespace tapline::backup {

struct Sources;

/// The server has refused one of the statements of PostgreSQL's program.
class StatementRefused : public Error {
  public:
    using Error::Error;
};

struct Work {
    pg::ConnectOptions connect;  ///< the database; it needs no more than CONNECT
    Reporter reporter;
    const std::atomic<bool>* stop = nullptr;  ///< set: end soon, leaving nothing half done
    /// Tells take() where this server's files are (collect.hpp); may be empty.
    std::function<void(Sources& sources)> find_sources{};
    /// Shared by all copies of this struct, and so by all stages of a command.
    std::shared_ptr<catalog::Cache> catalogs = std::make_shared<catalog::Cache>();
};

/// Ends the program if it must (PostgreSQL's own, on work.connect) and tells how far it is, from
/// what the server says of its COPYs. total: rows to be expected; 0: nobody knows. doing: "dump".
/// Throws Error{refused, "stopped"}; Error{storage_full, "disk_full"}; Error{pg, "program_failed"}
/// with the program's last words.
void run_watched(
    const Work& work, const Child& child, std::int64_t total, const std::string& doing
);

}  // namespace tapline::backup
