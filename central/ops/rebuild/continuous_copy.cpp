#include "central/ops/rebuild/continuous_copy.hpp"

#include <csignal>
#include <cstdlib>

#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/private_server.hpp"
#include "central/db/pg/url.hpp"
#include "central/ops/backup/take.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/system/child.hpp"

namespace tapline::rebuild {

namespace {

constexpr const char* earlier_time_advice =
    "Add --until with a time before the mistake, as in --until '2027-01-09 20:15'";

/// The script may ask for the second machine's password.
void run_restore_script(
    const CopyRequest& request, const Source& backup, const std::vector<std::string>& options
) {
    std::vector<std::string> arguments{"/usr/bin/env"};
    if (!request.zone.empty()) {
        arguments.push_back("TZ=" + request.zone);
    }
    arguments.insert(arguments.end(), {"PGDATA=", "sh", request.script});
    arguments.insert(arguments.end(), options.begin(), options.end());
    if (request.accepts_damage) {
        arguments.emplace_back("--accept-damage");
    }
    arguments.insert(arguments.end(), {request.place, backup.store.directory()});
    ChildSetup setup;
    setup.input = ::isatty(STDIN_FILENO) != 0 ? "/dev/tty" : "/dev/null";
    setup.out = setup.err = STDERR_FILENO;
    setup.death_signal = SIGTERM;
    setup.prepare = [] { return true; };
    const int code = wait_for_child(start_child(arguments, setup));
    if (code != 0) {
        const ErrorKind refusal = code == 2 ? ErrorKind::usage : ErrorKind::refused;
        throw Error(
            code == 5 ? ErrorKind::data : refusal,
            "copy_refused",
            "the continuous copy wasn't recovered",
            "see the cause above. Without --copy and --until, rebuild uses the newest backup"
        );
    }
}

}  // namespace

void recover_server(const CopyRequest& request, const Source& backup) {
    run_restore_script(request, backup, {});
}

backup::Manifest recover_database(
    const CopyRequest& request, const Source& backup, const backup::Store& store, backup::Work work
) {
    const char* temporary = std::getenv("TMPDIR");
    const pg::PrivateDirectory scratch(temporary != nullptr ? temporary : "/var/tmp");
    std::vector<std::string> options{"--scratch", scratch.path() / "data"};
    if (!request.until.empty()) {
        options.insert(options.end(), {"--until", request.until});
    }
    run_restore_script(request, backup, options);
    const pg::EmbeddedServer server(scratch.path(), {"", "tapline_private", true});
    const std::string& name = backup.manifest.database;
    work.connect.url = server.url();
    if (pg::Session(work.connect)
            .query("SELECT FROM pg_database WHERE datname = $1", name)
            .empty()) {
        throw Error(
            ErrorKind::data,
            "tables_missing",
            fmt::format("the continuous copy has no database {} at that time", printable(name)),
            std::string("nothing was changed. ") + earlier_time_advice
        );
    }
    work.connect.url = pg::with_database(server.url(), name);
    backup::Manifest dump = backup::take(store, work, {"rebuild", "", "", true});
    require_same_tables(dump, backup.manifest, earlier_time_advice);
    // The script has recorded the gap from the last commit on.
    dump.taken_at =
        pg::Session(work.connect)
            .text(
                R"sql(SELECT to_char(max(lost_from) AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') FROM tapline.gap)sql"
            );
    return dump;
}

}  // namespace tapline::rebuild
