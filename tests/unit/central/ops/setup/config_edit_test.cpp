#include "central/ops/setup/config_edit.hpp"

#include <map>
#include <random>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "common/config_layout.hpp"
#include "common/strings.hpp"
#include "tests/support/seed.hpp"

namespace tapline::setup {

namespace {

using Texts = std::vector<std::string>;
using Values = std::map<std::string, std::optional<ConfigValue>>;

Values values_in(const std::string& text) {
    CHECK_NOTHROW(ConfigFile::parse(text, "central.toml"));
    Values values;
    for (const WrittenSetting& setting : written_settings(text, "central.toml")) {
        values[setting.key] = setting.value;
    }
    return values;
}

/// Each @ becomes a comment with a number of its own.
const Texts layouts{
    "",
    "@",
    "listen = 'a'",
    "page.zone='é#'@\npage . cert\t= \"\\\"\" @\n\n@\nchange.watch.every = 0x10@",
    "@\n[page] @\n  zone = '''\n[change]\n# dir = 1\n''' @\n\n[change.watch]\n\"every\" = true",
    "# listen = \"a\" @\n#page.zone = 'b'@\nchange.dir = 1_000\n\n[page]\n# cert = 'c' @\n[backup]",
    "[change]\ncontacts = [ @\n  'Zoë ]', @\n  @\n  \"#1\"@\n] @\nwatch.every = []\n[page]\n",
    "[change.watch]\n@\n[change]\ndir = \"\"\"a\\\n  b\"\"\"\n[ backup ]\ndir = ['a',]",
};

}  // namespace

TEST_CASE("Any edits leave the expected values and every comment", "[settings]") {
    const unsigned seed = test::choose_seed();
    INFO("TAPLINE_TEST_SEED=" << seed);
    std::mt19937 random(seed);
    const auto any_of = [&random](const auto& list) { return list[random() % list.size()]; };
    const Texts keys = split_at(
        "listen page.zone page.cert change.dir change.contacts change.watch.every backup.dir", ' '
    );
    const std::vector<std::optional<ConfigValue>> values{
        {}, {}, {}, true, std::int64_t{-7}, "", "ß \"#\\\t\n€", Texts{}, Texts{"a # b", "]"}};
    for (std::size_t round = 0; round < 12 * layouts.size(); ++round) {
        const bool is_crlf = random() % 2 == 0;
        std::string text = random() % 2 == 0 ? std::string(toml_byte_order_mark) : "";
        Texts comments;
        for (const char letter : layouts[round % layouts.size()]) {
            text += letter == '@' ? comments.emplace_back(fmt::format("# né <{}>", text.size()))
                    : letter == '\n' && is_crlf ? "\r\n"
                                                : std::string{letter};
        }
        Values expected = values_in(text);
        for (int edit = 0; edit < 8; ++edit) {
            const std::string key = any_of(keys);
            const auto value = any_of(values);
            INFO("before:\n" << text << "\n" << key << " = " << (value ? toml_text(*value) : "-"));
            text = with_setting(text, key, value);
            INFO("after:\n" << text);
            expected[key] = value;
            std::erase_if(expected, [](const auto& entry) { return !entry.second; });
            REQUIRE((values_in(text) == expected));
            for (const std::string& comment : comments) {
                REQUIRE_THAT(text, Catch::Contains(comment));
            }
        }
    }
}

TEST_CASE("An edit touches only its own value or line", "[settings]") {
    const std::string text =
        "\xEF\xBB\xBF"
        "a  = 1  # one\r\n[t]\r\n\tb='x'\r\n\r\n[u]\r\nc = [\r\n 'y', # why\r\n]";
    const auto changed = [&text](const std::string& from, const std::string& to) {
        return std::string(text).replace(text.find(from), from.size(), to);
    };
    CHECK(with_setting(text, "t.b", "x") == text);
    CHECK(with_setting(text, "t.c", {}) == text);
    CHECK(with_setting(text, "a", true) == changed("1", "true"));
    CHECK(with_setting(text, "a", {}) == changed("a  = 1  ", ""));
    CHECK(with_setting(text, "t.b", {}) == changed("\tb='x'\r\n", ""));
    CHECK(with_setting(text, "t.d", "z") == changed("'x'\r\n", "'x'\r\nd = \"z\"\r\n"));
    CHECK(with_setting(text, "v.d", "z") == changed("[t]", "v.d = \"z\"\r\n[t]"));
    CHECK(with_setting(text, "u.d", "z") == text + "\r\nd = \"z\"\r\n");
    CHECK(
        with_setting(text, "u.c", Texts{}) ==
        changed("c = [\r\n 'y', # why\r\n]", "# why\r\nc = []")
    );
}

TEST_CASE("A setting takes the line of its example, and unset restores it", "[settings]") {
    const std::string text = "# t.a = \"x\"\n# t.b = 1\n";
    CHECK(with_setting(text, "t.a", "x") == "t.a = \"x\"\n# t.b = 1\n");
    CHECK(with_setting(text, "t.a", "y") == "t.a = \"y\"  " + text);
    CHECK(with_setting(with_setting(text, "t.a", "y"), "t.a", {}) == text);
}

TEST_CASE("Values that aren't TOML can be replaced one at a time", "[settings]") {
    const std::string text =
        with_setting("[page]\nmask = True # m\nzone = Europe/Köln\n", "page.mask", true);
    CHECK(text == "[page]\nmask = true # m\nzone = Europe/Köln\n");
    CHECK(with_setting(text, "page.zone", {}) == "[page]\nmask = true # m\n");
    CHECK(with_setting("a = 1.5", "a", "x") == "a = \"x\"");
}

TEST_CASE("Inline tables and broken syntax are refused", "[settings]") {
    for (const char* text : {"t = {a = 1}", "t = {b = 1}", "t = 1", "[[t]]\na = 1", "[[t.a]]"}) {
        INFO(text);
        CHECK_THROWS_WITH(with_setting(text, "t.a", "x"), Catch::Contains("t.a can't be changed"));
    }
    CHECK_THROWS_WITH(
        with_setting("t = {u.a = 1}", "t.u.a", {}), Catch::Contains("can't be changed")
    );
    CHECK_THROWS_WITH(with_setting("[t]\n[t]\n", "t.a", "x"), Catch::Contains("central.toml:2"));
    CHECK_THROWS_WITH(with_setting("a = true\na = true\n", "a", {}), Catch::Contains("redefine"));
    CHECK_THROWS_WITH(with_setting("a = 1", "a", "\xFF"), Catch::Contains("UTF-8"));
    CHECK(with_setting("t = {a = 1}\n", "b", true) == "t = {a = 1}\nb = true\n");
}

}  // namespace tapline::setup
