// Which backups may go, and what a manifest says after a round trip.
#include "central/ops/backup/store.hpp"

#include <cstdlib>
#include <fstream>

#include <catch2/catch.hpp>

#include "central/ops/backup/sums.hpp"
#include "common/error.hpp"

namespace {

using namespace tapline;
using namespace std::chrono_literals;
using backup::Manifest;

Manifest at(const std::string& id, bool verified = true, const std::string& change = "") {
    Manifest one;
    one.id = id;
    one.database = "bar";
    one.cluster = "7";
    one.change = change;
    one.verified_at = verified ? "2026-12-01T00:00:00Z" : "";
    return one;
}

const auto now = std::chrono::sys_days(std::chrono::year(2026) / 12 / 18) + 3h;

}  // namespace

TEST_CASE("Backups: the newest verified ones stay, however old") {
    const std::vector<Manifest> all{
        at("20261217T030000-aaaaaaaa", false),
        at("20261001T030000-aaaaaaaa"),
        at("20260901T030000-aaaaaaaa", false),
        at("20260801T030000-aaaaaaaa"),
        at("20260701T030000-aaaaaaaa")};
    CHECK(
        backup::expired(all, {24h * 30, 2}, now) ==
        std::vector<std::string>{"20260901T030000-aaaaaaaa", "20260701T030000-aaaaaaaa"}
    );
    CHECK(backup::expired(all, {24h * 365, 0}, now).empty());
}

TEST_CASE("Backups: what was taken inside a change stays for a year") {
    const std::vector<Manifest> all{
        at("20260901T030000-aaaaaaaa", false, "c1"), at("20251101T030000-aaaaaaaa", false, "c0")};
    CHECK(
        backup::expired(all, {24h, 0}, now) == std::vector<std::string>{"20251101T030000-aaaaaaaa"}
    );
}

TEST_CASE("Backups: an id tells when it was begun, and nothing else is one") {
    CHECK(backup::begun_at("20261218T030000-9f3c2a10") == now);
    for (const char* text :
         {"", "20261218", "20261318T030000-x", "2026121xT030000-x", "../../etc/passwd-xxxxx"}) {
        CHECK_FALSE(backup::begun_at(text));
    }
}

TEST_CASE("Backups: of two begun in one second, the later dump is the newest") {
    std::string place =
        (std::filesystem::temp_directory_path() / "tapline-backups-XXXXXX").string();
    REQUIRE(::mkdtemp(place.data()) != nullptr);
    const backup::Store store(place);
    const auto written = std::filesystem::file_time_type::clock::now();
    // The random part says the opposite of the times.
    for (const auto& [id, age] :
         {std::pair("20261218T030000-00000000", 0ms), {"20261218T030000-ffffffff", 300ms}}) {
        std::ofstream(store.dump(id)) << "x";
        std::ofstream(store.catalog(id)) << "{}";
        std::filesystem::last_write_time(store.dump(id), written - age);
        Manifest one = at(id);
        one.bytes = 1;
        store.write(one);
    }
    CHECK(store.newest_verified("7", "bar").value().id == "20261218T030000-00000000");
    std::filesystem::remove_all(place);
}

TEST_CASE("Backups: a manifest reads back as it was written, and nonsense is refused") {
    Manifest one = at("20261218T030000-9f3c2a10");
    one.server_major = 15;
    one.bytes = std::int64_t{1} << 40;
    one.tables["public.\"odd \"\"name\""] = {7, "-123456789012345678901"};
    const std::string text = backup::manifest_text(one);
    const Manifest back = backup::parse_manifest(text, "x");
    CHECK(backup::manifest_text(back) == text);
    CHECK(back.tables == one.tables);
    for (const std::string& wrong : {std::string("{"), std::string("[]"), text.substr(0, 50)}) {
        CHECK_THROWS_AS(backup::parse_manifest(wrong, "x"), Error);
    }
}

TEST_CASE("Backups: tables that differ are named; checksums count on the same major only") {
    const backup::TableSums left{{"a", {1, "5"}}, {"b", {2, "6"}}, {"c", {0, "0"}}};
    const backup::TableSums right{{"a", {1, "7"}}, {"b", {3, "6"}}, {"d", {0, "0"}}};
    CHECK(backup::differences(left, left, true).empty());
    CHECK(backup::differences(left, right, true).size() == 4);
    CHECK(backup::differences(left, right, false).size() == 3);
}

TEST_CASE("Backups: only a manifest that lacks objects has format 2") {
    Manifest manifest = at("20261217T030000-aaaaaaaa");
    CHECK_THAT(backup::manifest_text(manifest), Catch::Contains("\"format\": 1"));
    CHECK(backup::parse_manifest(backup::manifest_text(manifest), "x").excluded.empty());
    manifest.excluded = {"schema hosting"};
    manifest.skipped_entries = {7};
    CHECK_THAT(backup::manifest_text(manifest), Catch::Contains("\"format\": 2"));
    const Manifest read = backup::parse_manifest(backup::manifest_text(manifest), "x");
    CHECK(read.excluded == manifest.excluded);
    CHECK(read.skipped_entries == manifest.skipped_entries);
}
