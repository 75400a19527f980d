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

/// why: the bar's server can't hold the copy.
TrialPlace other_server(const Work& work, const std::string& url, const std::string& why) {
    const pg::ConnectOptions& home = work.connect;
    TrialPlace place{home};
    pg::Session session(home);
    place.owner = session.text("SELECT current_user");
    const int major = session.server_version() / 10'000;
    place.purpose = Purpose::elsewhere;
    if (url.empty()) {
        work.reporter.say(fmt::format(
            "the copy goes to a private PostgreSQL in {}. The bar's server can't hold it: {}",
            catalog::private_server_parent().string(),
            why
        ));
    }
    try {
        place.server.url = url.empty() ? catalog::private_server_url(major, why) : url;
    } catch (const Error& error) {
        no_server(error.what(), error.hint() + "; or name another server with --scratch-url");
    }
    pg::Session server(place.server);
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
    refuse_stranger(server, place.owner);
    return place;
}

}  // namespace

TrialPlace choose_trial_place(const Work& work, const std::string& url) {
    pg::sweep_private_directories(catalog::private_server_parent());
    const std::string why = url.empty() ? catalog::why_no_scratch(work.connect) : "";
    if (!url.empty() || !why.empty()) {
        return other_server(work, url, why);
    }
    return {.server = work.connect, .fallback = [work](const std::string& lack) {
                return other_server(work, "", lack);
            }};
}

pg::ConnectOptions as_at_home(const pg::ConnectOptions& home, const TrialCopy& copy) {
    pg::ConnectOptions options = pg::copy_settings(home, copy.database->connect());
    if (!copy.place.owner.empty()) {
        options.role = copy.place.owner;
    }
    return options;
}

}  // namespace tapline::backup
