// When alerts are sent and what they say, with the default settings and in virtual time.
#include <catch2/catch.hpp>

#include "central/ops/alerts/messages.hpp"
#include "common/config.hpp"
#include "common/strings.hpp"

namespace tapline::alerts {

namespace {

/// Bars of three devices each, whose heartbeats are spread over the minute.
struct AlertedChain {
    explicit AlertedChain(std::size_t bars = 2) {
        state.now.utc_s = 1'800'000'000;
        state.offsite.newest = state.now;
        for (std::size_t i = 0; i < 3 * bars; ++i) {
            health::Device device;
            device.name = "tap" + std::to_string(i);
            device.bar = "bar" + std::to_string(i / 3);
            device.status = "enrolled";
            device.heard = state.now;
            state.devices.push_back(device);
        }
        run(120);
    }

    /// Returns the number of messages in that time.
    std::size_t run(std::int64_t seconds) {
        sent.clear();
        for (; seconds > 0; --seconds) {
            std::int64_t phase = ++state.now.utc_s;
            for (health::Device& device : state.devices) {
                phase += 23;
                if (phase % 60 == 0 && !off.contains(device.name) && !off.contains(device.bar)) {
                    device.heard = state.now;
                }
            }
            if (state.now.utc_s % settings.check_s == 0) {
                check();
            }
        }
        return sent.size();
    }

    void check() {
        situation.problems = health::find_problems(state);
        for (const auto& message : compose(advance(alerts, situation, settings), state)) {
            sent.push_back(message);
        }
    }

    /// An empty name opens every bar.
    void close(const std::string& bar) {
        for (health::Device& device : state.devices) {
            device.closed_since = device.bar == bar ? state.now : health::When();
        }
    }

    Situation situation;
    health::State& state = situation.state;
    Settings settings;
    Alerts alerts;
    std::set<std::string> off;  ///< devices and bars
    std::vector<webhook::Message> sent;
};

Settings alert_settings_of(const std::string& text) {
    ConfigFile file = ConfigFile::parse("[alerts]\n" + text, "central.toml");
    return read_settings(file, {{webhook::Format::json, "http://127.0.0.1/change"}});
}

}  // namespace

TEST_CASE("The ping's URL is checked without being quoted, and is off with the alerts") {
    const std::string ping = "ping_url = ' http://127.0.0.1/s3cret '\n";
    CHECK(alert_settings_of(ping).ping_url == "http://127.0.0.1/s3cret");
    CHECK(alert_settings_of(ping + "enabled = false").ping_url.empty());
    CHECK_THROWS_WITH(
        alert_settings_of("ping_url = 's3cret'"), "central.toml: alerts.ping_url isn't a URL"
    );
}

TEST_CASE("Alerts: a dark bar is one message within five minutes, whenever it goes dark") {
    for (int second = 0; second < 60; ++second) {
        AlertedChain chain;
        chain.run(second);
        chain.off = {"bar0"};
        REQUIRE(chain.run(280) == 1);
        CHECK_THAT(chain.sent[0].text, Catch::Contains("Problem at bar0: All 3 devices"));
        CHECK(chain.run(600) == 0);
        chain.off = {"tap2"};
        CHECK(chain.run(240) == 0);
        chain.off = {};
        REQUIRE(chain.run(600) == 1);
        CHECK(chain.sent[0].text == "Resolved at bar0: tap0, tap1, tap2 are no longer silent");
    }
}

TEST_CASE("Alerts: a dark chain is one message of bounded size") {
    AlertedChain chain(70);
    for (const health::Device& device : chain.state.devices) {
        chain.off.insert(device.bar);
    }
    REQUIRE(chain.run(400) == 1);
    CHECK_THAT(chain.sent[0].text, Catch::Contains("And 186 other problems"));
    CHECK(split_at(chain.sent[0].json, '{').size() == max_json_problems + 2);
}

TEST_CASE("Alerts: a device that comes and goes doesn't keep sending") {
    AlertedChain chain;
    std::size_t messages = 0;
    for (int i = 0; i < 10; ++i) {
        chain.off = {"tap0"};
        messages += chain.run(400);
        chain.off = {};
        messages += chain.run(400);
    }
    CHECK(messages == 3);
    CHECK(chain.run(6'000) == 1);
    CHECK_FALSE(chain.alerts.contains({"silent", "tap0"}));
}

TEST_CASE("Alerts: a closed bar is quiet, and only what lasts is sent when it opens") {
    AlertedChain chain;
    chain.close("bar0");
    chain.off = {"bar0", "tap4"};
    REQUIRE(chain.run(3'600) == 1);
    CHECK_THAT(chain.sent[0].text, !Catch::Contains("bar0"));
    chain.off = {"tap1", "tap4"};
    CHECK(chain.run(300) == 0);
    chain.close("");
    REQUIRE(chain.run(600) == 1);
    CHECK_THAT(chain.sent[0].text, Catch::Contains("tap1") && !Catch::Contains("tap0"));
}

TEST_CASE("Alerts: what would stop the bar from opening is sent while it is closed") {
    AlertedChain chain(1);
    chain.close("bar0");
    chain.state.quarantine = {{"unknown_card", 1, chain.state.now}};
    chain.state.no_rules = "a column is missing";
    REQUIRE(chain.run(300) == 1);
    CHECK_THAT(chain.sent[0].text, Catch::Contains("a column") && !Catch::Contains("quarantine"));
    chain.state.no_rules.clear();
    REQUIRE(chain.run(300) == 1);
    CHECK_THAT(chain.sent[0].text, Catch::StartsWith("Resolved"));
}

TEST_CASE("Alerts: a problem is announced again when it gets worse, but only once") {
    AlertedChain chain;
    auto& free_bytes = chain.state.devices[0].free_bytes;
    free_bytes = 199 << 20;
    REQUIRE(chain.run(300) == 1);
    CHECK_FALSE(chain.sent[0].urgent);
    free_bytes = 2 << 20;
    REQUIRE(chain.run(20) == 1);
    CHECK(chain.sent[0].urgent);
    for (const std::int64_t mib : {0, 199, 2}) {
        free_bytes = mib << 20;
        CHECK(chain.run(600) == 0);
    }
}

TEST_CASE("Alerts: a healthy week with closing hours and reboots has no problem and no message") {
    using health::hour_s;
    AlertedChain chain(1);
    health::State& state = chain.state;
    const auto stays_quiet = [&](std::int64_t seconds) {
        for (; seconds > 0; seconds -= 60) {
            REQUIRE(chain.run(60) == 0);
            REQUIRE(chain.situation.problems.empty());
        }
    };
    state.backup = state.now;
    for (int day = 0; day < 7; ++day) {
        stays_quiet(4 * hour_s);
        // A reboot takes a minute, and the agent reports as soon as it has started.
        chain.off = {"tap" + std::to_string(day % 3)};
        stays_quiet(60);
        chain.off = {};
        stays_quiet(4 * hour_s - 60);
        chain.close("bar0");
        stays_quiet(600 * day);
        chain.off = {"bar0"};
        stays_quiet(3 * hour_s - 600 * day);
        state.backup = state.offsite.newest = state.now;
        stays_quiet(13 * hour_s - 300);
        // The devices are switched on at opening time, and the bar counts as open five minutes
        // later.
        chain.off = {};
        stays_quiet(300);
        chain.close("");
    }
}

TEST_CASE("Alerts: after central's downtime only the device that stays away is announced") {
    AlertedChain chain;
    chain.situation.resumed_s = chain.state.now.utc_s += 7'200;
    chain.off = {"bar0", "bar1"};
    CHECK(chain.run(240) == 0);
    chain.off = {"tap1"};
    REQUIRE(chain.run(600) == 1);
    CHECK_THAT(chain.sent[0].text, Catch::Contains("tap1") && !Catch::Contains("tap0"));
}

TEST_CASE("Alerts: the report of a dead agent adds no message") {
    AlertedChain chain;
    chain.off = {"tap0"};
    chain.state.devices[0].findings.emplace_back().check = "service_state";
    CHECK(chain.run(1'800) == 1);
    chain.off = {};
    REQUIRE(chain.run(900) == 1);
    CHECK_THAT(chain.sent[0].text, Catch::Contains("Resolved"));
    // A finding that outlasts the next report is a problem of its own.
    CHECK(chain.run(900) == 1);
}

TEST_CASE("Alerts: a problem that can't be seen isn't resolved") {
    AlertedChain chain;
    chain.state.devices[0].stuck_since = chain.state.now;
    CHECK(chain.run(200) == 1);
    SECTION("behind silence") {
        chain.off = {"tap0"};
    }
    SECTION("during a hold") {
        chain.state.hold_since = chain.state.now;
    }
    SECTION("while the devices can't be read") {
        chain.state.devices.clear();
        chain.state.unread["devices"] = {"locked"};
    }
    chain.run(900);
    CHECK(chain.alerts.at({"stuck", "tap0"}).phase == Phase::firing);
}

TEST_CASE("Alerts: a kept chain isn't resolved while the continuous copy is away") {
    AlertedChain chain(0);
    chain.state.replication.copy = {.is_streaming = true, .keeps_older = true};
    REQUIRE(chain.run(health::hour_s) == 1);
    chain.state.replication.copy = health::ContinuousCopy();
    REQUIRE(chain.run(health::hour_s) == 1);
    CHECK_THAT(chain.sent[0].text, !Catch::Contains("Resolved"));
}

TEST_CASE("Alerts: a missing first backup is announced after a day, unless it is ignored") {
    AlertedChain chain(0);
    const bool ignored = GENERATE(false, true);
    chain.settings = alert_settings_of(ignored ? "ignore = ['backup']" : "");
    CHECK(chain.run(3'600) == 0);
    chain.state.now.utc_s += health::day_s;
    CHECK(chain.run(60) == (ignored ? 0U : 1U));
}

TEST_CASE("Alerts: settings fall back to the webhooks of changes, and refuse what can't work") {
    CHECK(alert_settings_of("").receivers.size() == 1);
    CHECK(alert_settings_of("enabled = false").receivers.empty());
    const auto own =
        alert_settings_of("ntfy_webhooks = ['http://u:p@a/b', 'http://u:p@a/b']").receivers;
    REQUIRE(own.size() == 1);
    CHECK(own[0].host() == "a");
    CHECK_THROWS_WITH(alert_settings_of("webhooks = 'secret'"), !Catch::Contains("secret"));
    CHECK_THROWS_WITH(
        alert_settings_of("telegram_webhooks = 'http://a/b'"), Catch::Contains("no chat")
    );
    CHECK_THROWS_WITH(alert_settings_of("ignore = 'bakup'"), Catch::Contains("bakup"));
    std::vector<webhook::Receiver> many(webhook::max_receivers, own[0]);
    CHECK_NOTHROW(webhook::check_receivers(many, "alerts"));
    many.push_back(own[0]);
    CHECK_THROWS_AS(webhook::check_receivers(many, "alerts"), Error);
}

TEST_CASE("Alerts: a shorter message fits whatever its escapes, and JSON keeps its event") {
    const std::string text(3'000, GENERATE('a', '&', '\x01'));
    const webhook::Receiver receiver{GENERATE(webhook::Format::slack, webhook::Format::json), ""};
    const std::string json =
        R"({"event":"problem","text":"","problems":[")" + std::string(3'000, 'b') + "\"]}";
    const auto cut = webhook::shorter(receiver, {text, json});
    REQUIRE(cut.has_value());
    CHECK(webhook::make_request(receiver, *cut).body.size() <= webhook::short_text_bytes);
    CHECK(cut->text.starts_with(text.substr(0, 100)));
    CHECK(cut->json.starts_with(R"({"event":"problem")"));
    CHECK_FALSE(webhook::shorter(receiver, *cut).has_value());
}

TEST_CASE("Alerts: a long text is cut between characters") {
    const std::string start(webhook::max_text_bytes - 1, 'a');
    CHECK(
        webhook::make_request({webhook::Format::ntfy, ""}, {start + "яя", ""}).body == start + "…"
    );
}

}  // namespace tapline::alerts
