// The recovery key, and the bundles and archives that it protects.
#include <cstdlib>

#include <catch2/catch.hpp>

#include "central/ops/backup/archive.hpp"
#include "central/ops/backup/collect.hpp"
#include "common/config.hpp"
#include "common/error.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline {
namespace {

namespace fs = std::filesystem;
using backup::FileKind;
using backup::RecoveryKey;

constexpr const char* sealed_id = "20261218T030000-aaaaaaaa";
constexpr std::size_t large_file_bytes = std::size_t{8} << 20U;

template <typename Call>
std::string recovery_error(const Call& call) {
    try {
        static_cast<void>(call());
    } catch (const Error& error) {
        return error.code();
    }
    return "none";
}

fs::path make_server_directory() {
    std::string place = (fs::temp_directory_path() / "tapline-recovery-XXXXXX").string();
    REQUIRE(::mkdtemp(place.data()) != nullptr);
    return place;
}

struct BackedUpServer {
    ~BackedUpServer() {
        std::error_code ignored;
        fs::remove_all(home, ignored);
    }

    void put(const fs::path& name, const std::string& text) const {
        fs::create_directories((home / name).parent_path());
        write_secret_file(home / name, text);
    }

    void archive_dump(const std::string& dump) const {
        backup::Manifest manifest;
        manifest.id = sealed_id;
        manifest.sha256 = to_hex(sha256(dump));
        manifest.settings = {{"TimeZone", "Europe/Berlin"}};
        put(store.dump(sealed_id), dump);
        put(store.catalog(sealed_id), "{}");
        store.write(manifest);
        backup::write_archive(store, sealed_id, key.public_key(), archive);
    }

    fs::path home = make_server_directory();
    fs::path archive = home / "copy.sealed";
    backup::Store store{home / "backups"};
    backup::Store fresh{home / "fresh"};
    RecoveryKey key = RecoveryKey::generate();
};

}  // namespace

TEST_CASE("Recovery key: it can be typed from paper, and every mistyped character is noticed") {
    const RecoveryKey key = RecoveryKey::generate();
    const std::string line = split_at(trimmed(key.file_text()), '\n').back();
    const std::string typed = "\xEF\xBB\xBF" + upper_case(joined(split_at(line, '-'), " \r\n"));
    CHECK(backup::parse_recovery_key(typed, "key").bytes == key.bytes);
    const auto error_of = [](const std::string& text) {
        return recovery_error([&] { return backup::parse_recovery_key(text, "key"); });
    };
    for (std::size_t index = 0; index < line.size(); ++index) {
        std::string wrong = line;
        wrong[index] = wrong[index] == '0' ? '1' : '0';
        CHECK(error_of(wrong) == "recovery_key");
        CHECK(error_of(line.substr(0, index)) == "recovery_key");
    }
    CHECK_THROWS_WITH(
        backup::parse_recovery_key(key.public_key().file_text(), "key"),
        Catch::Contains("public half")
    );
}

TEST_CASE_METHOD(BackedUpServer, "Recovery key: an installed one is replaced only on request") {
    const auto install = [&](const char* name, bool replace) {
        return backup::install_recovery_key(home / name, home / "recovery.pub", replace);
    };
    CHECK(recovery_error([&] { return install("recovery.pub", false); }) == "recovery_key");
    const auto first = install("a", false);
    CHECK(install("a", false) == first);
    CHECK(recovery_error([&] { return install("b", false); }) == "recovery_key_exists");
    CHECK_FALSE(fs::exists(home / "b"));
    CHECK(install("b", true) != first);
    CHECK(
        backup::read_public_key(home / "recovery.pub") ==
        backup::read_recovery_key(home / "b").public_key()
    );
}

TEST_CASE_METHOD(BackedUpServer, "Bundle: secrets come back only with the right key") {
    const std::string config =
        "database_url = 'SECRET' # SECRET\nalerts = {ntfy_webhooks = ['SECRET'], delay_s = 7}\n"
        "[change]\nsmoke = [\n'SECRET']\n[backup]\ncopy_command = 'SECRET'\n";
    put("central.toml", config);
    put("page.pem", "-----BEGIN EC PRIVATE KEY-----");
    backup::Sources sources;
    sources.config = home / "central.toml";
    sources.files = {{FileKind::named, "page.cert", home / "page.pem", false}};
    backup::Bundle bundle = backup::collect_files(sources);
    bundle.roles.push_back({.name = "till", .password_hash = "SECRET"});
    backup::write_bundle(store, sealed_id, bundle, key.public_key());

    const auto open = backup::read_bundle(store, sealed_id).value();
    REQUIRE(open.files.size() == 1);
    CHECK_THAT(open.files[0].content + open.roles.at(0).password_hash, !Catch::Contains("SECRET"));
    CHECK(ConfigFile::parse(open.files[0].content, "").integer("alerts.delay_s", 0, 9) == 7);

    const auto whole = backup::read_bundle(store, sealed_id, key).value();
    REQUIRE(whole.files.size() == 2);
    CHECK(whole.files[0].content == config);
    CHECK(whole.roles.at(0).password_hash == "SECRET");
    CHECK(recovery_error([&] {
              return backup::read_bundle(store, sealed_id, RecoveryKey::generate());
          }) == "wrong_recovery_key");
}

TEST_CASE_METHOD(
    BackedUpServer, "Bundle: a changed value or a name that leads outside is refused"
) {
    const auto read = [&] { return backup::read_bundle(store, sealed_id); };
    CHECK_FALSE(read());
    for (const std::string name : {"../x", "/x", "a/../../x", "", "fine"}) {
        backup::Bundle bundle;
        bundle.files.push_back({FileKind::changes, name, "b\xE4r", "text"});
        backup::write_bundle(store, sealed_id, bundle, std::nullopt);
        CHECK(recovery_error(read) == (name == "fine" ? "none" : "backup_damaged"));
    }
    const fs::path file = store.parts(sealed_id).back();
    std::string text = read_file(file);
    put(file, text.replace(text.find("fine"), 1, "w"));
    CHECK(recovery_error(read) == "backup_damaged");
}

TEST_CASE_METHOD(BackedUpServer, "Bundle: it takes all records up to its limit, and no links") {
    for (const char* name :
         {"c0001/events", "c0001/x.new", "lock", ".incoming/events", "origins/b/c0001/events"}) {
        put(fs::path("changes") / name, "12345");
    }
    fs::create_symlink(home / "changes/lock", home / "changes/c0001/link");
    backup::Sources sources;
    sources.changes = home / "changes";
    const auto bundle = backup::collect_files(sources, 10);
    CHECK(bundle.missing.empty());
    REQUIRE(bundle.files.size() == 2);
    CHECK(bundle.files[0].name == "c0001/events");
    CHECK(bundle.files[1].name == "origins/b/c0001/events");
    CHECK(backup::collect_files(sources, 9).missing.size() == 1);
}

TEST_CASE_METHOD(BackedUpServer, "Archive: a dump of any size comes back with its other files") {
    for (const std::size_t bytes : {0U, 1U << 20U, (2U << 20U) + 1}) {
        const std::string dump(bytes, 'd');
        archive_dump(dump);
        CHECK(backup::extract_archive(archive, key, fresh).settings.size() == 1);
        CHECK(sha256(read_file(fresh.dump(sealed_id), large_file_bytes)) == sha256(dump));
    }
    CHECK(recovery_error([&] {
              return backup::read_archive_manifest(archive, RecoveryKey::generate());
          }) == "wrong_recovery_key");
}

TEST_CASE_METHOD(BackedUpServer, "Archive: one that is changed or cut short yields no backup") {
    archive_dump("guests");
    const std::string whole = read_file(archive);
    const auto extract = [&] { return backup::extract_archive(archive, key, fresh); };
    const auto read_manifest = [&] { return backup::read_archive_manifest(archive, key); };
    for (std::size_t back = 1; back < whole.size(); back += 37) {
        std::string changed = whole;
        ++changed[whole.size() - back];
        put(archive, changed);
        CHECK(recovery_error(extract) != "none");
        put(archive, whole.substr(0, whole.size() - back));
        CHECK(recovery_error(read_manifest) == "backup_damaged");
    }
    CHECK(fresh.list().empty());
}

TEST_CASE_METHOD(BackedUpServer, "Archive: a damaged dump isn't archived") {
    archive_dump("guests");
    fs::remove(archive);
    put(store.dump(sealed_id), "ghosts");
    CHECK(recovery_error([&] {
              return backup::write_archive(store, sealed_id, key.public_key(), archive);
          }) == "backup_damaged");
    CHECK_FALSE(fs::exists(archive));
}

TEST_CASE_METHOD(BackedUpServer, "Backups: one stays until it has been copied as it is now") {
    archive_dump("guests");
    const auto expires = [&] {
        const auto later = backup::begun_at(sealed_id).value() + std::chrono::hours(2);
        return !backup::expired(store.list(), {std::chrono::hours(1), 0, true}, later).empty();
    };
    CHECK_FALSE(expires());
    backup::Manifest manifest = store.read(sealed_id);
    store.mark_copied(manifest, false);
    CHECK(expires());
    manifest.verified_at = "2026-12-18T04:00:00Z";
    store.write(manifest);
    CHECK_FALSE(expires());
    store.remove(sealed_id);
    CHECK(fs::is_empty(store.directory()));
}

}  // namespace tapline
