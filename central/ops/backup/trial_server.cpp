#include "central/ops/backup/trial_server.hpp"

#include <fmt/format.h>

#include "central/db/pg/private_server.hpp"
#include "central/db/pg/settings.hpp"
#include "central/db/pg/texts.hpp"
#include "central/schema/catalog/scratch_server.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::backup {

namespace {

constexpr std::string_view is_member_sql = "SELECT pg_has_role($1::name, 'MEMBER')";

/// The copy will belong to it.
void refuse_stranger(pg::Session& server, const std::string& role) {
    if (!server.query(is_member_sql, role)[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "no_trial_server",
            fmt::format("the role of --scratch-url may not create databases for {}", role),
            fmt::format(
                "as a superuser on that server, run: GRANT {} TO {}",
                role,
                server.run("SELECT quote_ident(current_user)")[0].text(0)
            )
        );
    }
}

[[noreturn]] void no_server(const std::string& problem, const std::string& remedy) {
    throw Error(
        ErrorKind::refused,
        "no_trial_server",
        "a backup is verified by restoring it, but no server can take the copy: " + problem,
        remedy
    );
}

}  // namespace

TrialServer::TrialServer(
    const pg::ConnectOptions& home,
    const std::string& url,
    const std::function<void(const std::string& line)>& say
)
    : home_(home), place_{home} {
    const std::filesystem::path directory = catalog::private_server_parent();
    pg::sweep_private_directories(directory);
    const std::string why = url.empty() ? catalog::why_no_scratch(home) : "";
    if (url.empty() && why.empty()) {
        return;
    }
    pg::Session session(home);
    place_.owner = session.run("SELECT current_user")[0].text(0);
    const int major = session.server_version() / 10'000;
    place_.purpose = Purpose::elsewhere;
    if (url.empty() && say) {
        say(fmt::format(
            "the copy goes to a private PostgreSQL in {}. The bar's server can't hold it: {}",
            directory.string(),
            why
        ));
    }
    try {
        place_.server.url = url.empty() ? catalog::private_server_url(major, why) : url;
    } catch (const Error& error) {
        no_server(error.what(), error.hint() + "; or name another server with --scratch-url");
    }
    pg::Session server(place_.server);
    // Between versions only rows could be counted, and a step may use what the other doesn't know.
    if (const int there = server.server_version() / 10'000; there != major) {
        no_server(
            fmt::format(
                "the scratch server has version {}, but the bar's database has version {}",
                there,
                major
            ),
            "name another server with --scratch-url or scratch_url"
        );
    }
    catalog::copy_roles(session, server);
    refuse_stranger(server, place_.owner);
}

pg::ConnectOptions TrialServer::as_at_home(const catalog::ScratchDatabase& copy) const {
    pg::ConnectOptions options = pg::copy_settings(home_, copy.connect());
    if (!place_.owner.empty()) {
        options.role = place_.owner;
    }
    return options;
}

}  // namespace tapline::backup
