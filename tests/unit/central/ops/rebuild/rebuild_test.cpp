// How a lost server's settings, files and root are adapted to a new machine.
#include <catch2/catch.hpp>

#include "central/ingest/trust/lost_root.hpp"
#include "central/ops/rebuild/files.hpp"
#include "central/ops/rebuild/settings.hpp"

namespace tapline::rebuild {
namespace {

pg::DatabaseUrl url_of(const std::string& rest) {
    return pg::parse_database_url("postgresql://" + rest, "test");
}

void check_move(const std::string& stored, const std::string& server, const std::string& expected) {
    const auto moved = pg::parse_database_url(moved_url(url_of(stored), url_of(server), "bar"), "");
    CHECK(moved.masked == url_of(expected).masked);
    CHECK(moved.password == url_of(expected).password);
}

TEST_CASE("Rebuild.AUrlKeepsItsLoginAndFollowsTheServer") {
    check_move("gate:a@127.0.0.1/bar", "/postgres", "gate:a@127.0.0.1/bar");
    check_move("gate:a@old:6432/bar", "/postgres", "gate:a@localhost/bar");
    check_move("gate:a%27@old/bar", "admin:b@new:5433/postgres", "gate:a%27@new:5433/bar");
    check_move("gate:a@old/bar", "gate:b@new/postgres", "gate:b@new/bar");
    check_move("gate:a@old/bar", "gate@new/postgres", "gate:a@new/bar");
    check_move("gate@old/bar", "admin@a,b/x", "gate@a,b/bar?target_session_attrs=read-write");
}

TEST_CASE("Rebuild.ReplacingASettingKeepsTheRest") {
    const std::string text = "# dir = 'x'\n[backup]\ndir = 'a'\r\n[change]\n\"dir\"='b' # c\n";
    CHECK(replace_setting(text, "change.dir", "b") == text);
    CHECK(
        replace_setting(text, "change.dir", {}) ==
        "# dir = 'x'\n[backup]\ndir = 'a'\r\n[change]\n# c\n"
    );
    auto changed = ConfigFile::parse(replace_setting(text, "backup.dir", "\"new"), "");
    CHECK(changed.text("backup.dir") == "\"new");
    CHECK(changed.text("change.dir") == "b");
    CHECK_THROWS_AS(replace_setting("backup = {dir = 'a', jobs = 1}", "backup.dir", "b"), Error);
}

TEST_CASE("Rebuild.NoPathOfTheBackupIsWrittenTo") {
    using backup::FileKind;
    const std::filesystem::path home = "/nonexistent/tapline";
    const Layout layout{home / "central.toml", home / "tls", home / "b", home / "c", home / "r"};
    Source source{backup::Store("/"), {}};
    source.bundle.files = {
        {FileKind::config,
         "central.toml",
         "/old",
         "change.dir='/old'\npage.key='/old'\nalerts.webhooks=['x']"},
        {FileKind::config, ".profile", "/old", ""},
        {FileKind::named, ".profile", "/old", ""},
        {FileKind::named, "page.key", "/old", ""},
        {FileKind::changes, "c0001/events", "/old", ""}};
    const FilePlan plan = plan_files(source, layout, url_of("db/bar"), "");
    std::string names;
    for (const auto& [path, file] : plan.files) {
        names += path.lexically_relative(home).string() + " ";
    }
    CHECK(names == "c/c0001/events central.toml database_url page.key ");
    CHECK_THAT(plan.files.at(layout.config).content, !Catch::Contains("/old"));
    CHECK(plan.files.at(layout.config).readers == Readers::service);
}

TEST_CASE("Rebuild.ThePageKeepsUsingTheServersRenewedCertificate") {
    using backup::FileKind;
    const std::filesystem::path home = "/nonexistent/tapline";
    const Layout layout{home / "central.toml", home / "tls", home / "b", home / "c", home / "r"};
    Source source{backup::Store("/"), {}};
    source.bundle.files = {
        {FileKind::config, "central.toml", "/old", "page.key='server.pem'"},
        {FileKind::tls, "server.pem", "/old", "pem"},
        {FileKind::named, "page.key", "/old", "pem"}};
    const FilePlan plan = plan_files(source, layout, url_of("db/bar"), "");
    CHECK_FALSE(plan.files.contains(home / "page.key"));
    auto config = ConfigFile::parse(plan.files.at(layout.config).content, "");
    CHECK(config.text("page.key") == "server.pem");
}

TEST_CASE("Rebuild.ARecreatedRootHasTheNameThatItsDevicesKnow") {
    const UtcTime now = SystemClock().now_utc();
    const auto first = trust::make_authority(pki::Key::generate(), now);
    const auto rotated = trust::make_successor(pki::Key::generate(), first.root, now);
    const auto device = [&](const trust::Authority& authority, const std::string& name) {
        const auto request = pki::Request::from_pem(pki::Request::make(pki::Key::generate()));
        return trust::issue_client(authority, request, name, now, std::chrono::hours(1));
    };
    const auto foreign = device(trust::make_authority(pki::Key::generate(), now), "foreign");
    const std::string name = first.root.common_name();
    const auto mixed = trust::recover_root(rotated.key, {foreign, device(rotated, "a")}, now);
    CHECK(mixed.root.common_name() == name);
    CHECK(mixed.uncovered == std::vector<std::string>{"foreign"});
    CHECK(trust::recover_root(rotated.key, {device(first, "a")}, now).root.common_name() == name);
    CHECK(trust::recover_root(first.key, {}, now).root.common_name() == name);
}

}  // namespace
}  // namespace tapline::rebuild
