// Changes of central's certificates and address, in its files and on a device.
#include <algorithm>
#include <filesystem>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <catch2/catch.hpp>

#include "agent/identity/renewer.hpp"
#include "central/ingest/trust/address.hpp"
#include "central/ingest/trust/files.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "tests/support/fake_clock.hpp"

namespace tapline::rotation_test {

using std::chrono::days;
using Texts = std::vector<std::string>;

constexpr const char* old_url = "https://old:1";
constexpr const char* new_url = "https://new:1";

struct TlsDirectory {
    ~TlsDirectory() { std::filesystem::remove_all(path); }

    test::FakeClock clock;
    UtcTime now = clock.now_utc();
    std::filesystem::path path =
        std::filesystem::temp_directory_path() / ("tapline-rotation-" + pki::random_code(12));
    trust::Paths paths = trust::paths_in(path);
    trust::Material first = trust::init(path, {"old", "::1"}, now);

    [[nodiscard]] identity::Identity enrol() const {
        const auto key = pki::Key::generate();
        const auto request = pki::Request::from_pem(pki::Request::make(key));
        const auto certificate =
            trust::issue_client(*first.authority, request, "bar-1", now, days(180));
        auto made = identity::assemble(old_url, {key.pem(), certificate.pem(), first.roots, {}});
        identity::save(path / "state", made);
        return made;
    }
};

struct NoCentral final : sync::Transport {
    void abandon() override {}

    boost::asio::awaitable<http::Response>
    send(http::Request /*request*/, std::chrono::milliseconds /*deadline*/) override {
        throw Error(ErrorKind::unreachable, "central_unreachable", "no answer");
    }
};

struct Device : TlsDirectory {
    Device() {
        renewer.follow_address(old_url, [this](std::string url) { return probe(std::move(url)); });
        boost::asio::co_spawn(io, renewer.run(central, "test"), [](std::exception_ptr failure) {
            CHECK(failure == nullptr);
        });
    }

    void stop() {
        renewer.stop();
        pass(std::chrono::minutes(1));
    }

    boost::asio::awaitable<void> probe(std::string url) {
        ++probes;
        if (!std::ranges::contains(working, url)) {
            throw Error(ErrorKind::unreachable, "central_unreachable", "no answer");
        }
        co_return;
    }

    void pass(std::chrono::minutes duration) {
        for (; duration.count() > 0; --duration) {
            clock.advance(std::chrono::minutes(1));
            io.restart();
            io.poll();
        }
    }

    [[nodiscard]] identity::Identity stored() const {
        return identity::load(path / "state").value();
    }

    identity::CentralClock time{clock, [] { return true; }, path / "time"};
    identity::Renewer renewer{path / "state", enrol(), clock, time};
    NoCentral central;
    boost::asio::io_context io;
    Texts working;
    int probes = 0;
};

TEST_CASE("Server certificate: a renewal keeps the names and a copy of the key") {
    const TlsDirectory tls;
    const auto before = read_file_if_exists(tls.paths.key);
    const auto names_after = [&](const trust::NameChanges& changes) {
        return pki::Certificate::from_pem(
                   trust::renew_server(tls.path, changes, tls.now).server_chain
        )
            .names();
    };
    CHECK(names_after({{"new", "OLD"}, {}}) == Texts{"old", "::1", "new"});
    CHECK(read_file_if_exists(list_directory(tls.path / "replaced").at(0)) == before);
    CHECK(names_after({{}, {"old"}}) == Texts{"::1", "new"});
    CHECK_THROWS_WITH(names_after({{}, {"typo"}}), Catch::Contains("no name"));
    CHECK_THROWS_WITH(names_after({{}, {"::1", "new"}}), Catch::Contains("0 names"));
}

TEST_CASE("Server certificate: it is extended when due, but never over a newer file") {
    TlsDirectory tls;
    CHECK_FALSE(trust::extend_if_due(tls.first, tls.now + days(549)));
    const auto extended = trust::extend_if_due(tls.first, tls.now + days(551)).value();
    const auto server = pki::Certificate::from_pem(extended.server_chain);
    CHECK(server.not_after() > tls.now + days(551 + 824));
    CHECK(server.not_before() < tls.now);
    trust::store_extended(tls.paths, tls.first, extended);
    CHECK(trust::load(tls.paths).server_chain == extended.server_chain);
    const auto newer = trust::renew_server(tls.path, {}, tls.now);
    trust::store_extended(tls.paths, tls.first, extended);
    CHECK(trust::load(tls.paths).server_chain == newer.server_chain);

    const UtcTime late = tls.now + trust::root_lifetime - days(9);
    CHECK_FALSE(trust::extend_if_due(trust::extend_if_due(tls.first, late).value(), late));
    tls.first.authority.reset();
    CHECK_FALSE(trust::extend_if_due(tls.first, late));
}

TEST_CASE("Rotation: the chain and the list of roots are limited") {
    const TlsDirectory tls;
    for (std::size_t roots = 1; roots < pki::max_certificates_per_text; ++roots) {
        static_cast<void>(trust::begin_rotation(tls.path, tls.now));
        const auto chain = trust::finish_rotation(tls.path, tls.now).server_chain;
        CHECK(
            pki::Certificate::all_from_pem(chain).size() == 2 + 2 * std::min<std::size_t>(roots, 3)
        );
    }
    CHECK_THROWS_WITH(trust::begin_rotation(tls.path, tls.now), Catch::Contains("16 roots"));
    const auto left = trust::remove_old_roots(tls.path, tls.now);
    CHECK(left.roots == left.authority->root.pem());
    CHECK(pki::Certificate::all_from_pem(left.server_chain).size() == 2);
}

TEST_CASE("Address: spellings of one address are equal, and other URLs are refused") {
    CHECK(
        trust::parse_address("https://Central.Example/").value().url ==
        "https://central.example:443"
    );
    CHECK(trust::parse_address("https://[::1]").value().url == "https://[::1]:443");
    CHECK(trust::parse_address("https://::1:8443").value().url == "https://[::1]:8443");
    for (const char* url :
         {"http://a",
          "https://",
          "https://a:0",
          "https://a:65536",
          "https://a/b",
          "https://u:p@a:1",
          "https://a\nb"}) {
        CHECK_FALSE(trust::parse_address(url));
    }
}

TEST_CASE("Address: a device moves once it works, and falls back only in a long outage") {
    Device device;
    device.renewer.update({"", "", new_url});
    device.pass(days(1));
    CHECK(device.renewer.report().address == old_url);
    CHECK(device.stored().announced == new_url);
    CHECK(device.probes < 36);
    device.working = {old_url, new_url};
    device.pass(std::chrono::hours(1));
    CHECK(device.renewer.report().address == new_url);
    CHECK(identity::address_in_use(device.stored(), old_url) == new_url);
    CHECK(identity::address_in_use(device.stored(), "https://other:1") == "https://other:1");

    device.renewer.note_request(false);
    device.pass(identity::fallback_after);
    CHECK(device.renewer.address() == new_url);
    device.working = {old_url};
    device.renewer.note_request(false);
    device.pass(identity::fallback_after - std::chrono::minutes(1));
    CHECK(device.renewer.address() == new_url);
    device.pass(std::chrono::minutes(2));
    CHECK(device.stored().central == old_url);
    device.stop();
}

TEST_CASE("Address: the configured one stays replaced after any number of moves") {
    identity::Identity moved;
    moved.central = old_url;
    for (int port = 1; port <= 20; ++port) {
        identity::move_to(moved, "https://new:" + std::to_string(port), old_url);
    }
    CHECK(moved.previous.size() == identity::max_previous_addresses);
    CHECK(identity::address_in_use(moved, old_url) == "https://new:20");
}

TEST_CASE("Roots: a device reports only what it has saved, and never overwrites a new key") {
    Device device;
    const std::string both = trust::begin_rotation(device.path, device.now).roots;
    device.renewer.update({"not a certificate", "", ""});
    CHECK(device.renewer.credentials()->roots == device.first.roots);
    const auto obstacle = device.path / "state" / "identity.pem.new";
    std::filesystem::create_directory(obstacle);
    device.renewer.update({both, "", ""});
    CHECK(device.renewer.failure().has_value());
    CHECK(device.renewer.report().roots.size() == 1);
    std::filesystem::remove(obstacle);
    device.renewer.update({both, "", ""});
    CHECK_FALSE(device.renewer.failure().has_value());
    CHECK(device.renewer.report().roots.size() == 2);
    CHECK(device.stored().credentials->roots == both);

    const auto again = device.enrol();
    CHECK(list_directory(device.path / "state").size() == 2);
    device.renewer.update({"", "", new_url});
    CHECK(device.stored().credentials->key == again.credentials->key);
    device.stop();
}

}  // namespace tapline::rotation_test
