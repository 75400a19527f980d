// The pure parts of the page.
#include <catch2/catch.hpp>

#include "central/web/data/exports.hpp"
#include "central/web/text/local_csv.hpp"
#include "central/web/views/views.hpp"
#include "common/natural_order.hpp"

namespace tapline::page {

namespace {

const When noon = when_of("2026-11-20 12:00:00+00");

TEST_CASE("Html.KeepsTextAsText") {
    CHECK(
        html("<b t='{}'>{}</b>", {"'\"", "<i>&{}"}).markup() ==
        "<b t='&#39;&#34;'>&#60;i&#62;&#38;{}</b>"
    );
    CHECK(Html("Пиво\x1b\xE2\x80\xAE!\xE2\x80\xAC").markup() == "Пиво\uFFFD\uFFFD!\uFFFD");
    CHECK(Html("a\xE2").markup() == "a\uFFFD");
    CHECK_THROWS_AS(html("{} {}", {"one"}), Error);
}

TEST_CASE("Fields.RefuseWhatIsAmbiguousOrNoText") {
    CHECK(Fields("a=1+%2b%D1%8F=&b").text("a") == "1 +я=");
    for (const char* wrong : {"a=%", "a=%4", "a=%4g", "a=%-1", "a=%00", "a=%ff", "a=1&a=2"}) {
        CHECK_THROWS_AS(Fields(wrong), Error);
    }
    CHECK(Fields("n=+10+").number("n", 10) == 10);
    for (const char* wrong : {"n=11", "n=-1", "n=1.5", "n=99999999999999999999"}) {
        CHECK_THROWS_AS(Fields(wrong).number("n", 10), Error);
    }
    std::string many;
    for (std::size_t i = 0; i < max_fields; ++i) {
        many += std::to_string(i) + "&";
    }
    CHECK(Fields(many).has("15"));
    CHECK_THROWS_AS(Fields(many + "more"), Error);
}

TEST_CASE("Web.TellsThisSiteFromOthers") {
    for (const char* foreign : {"", "//a", "/\\a", "/\t/a", "https://a", "/\r\n"}) {
        CHECK_FALSE(is_local_target(foreign));
    }
    for (const char* own : {"localhost", "127.0.0.1:80", "[::1]", "[::1]:80"}) {
        CHECK(is_loopback_host(own));
    }
    CHECK_FALSE(is_loopback_host("localhost.invalid:80"));
    CHECK(cookie_in("ab=1; b=2", "b") == "2");
}

TEST_CASE("When.KeepsTheInstantAndTheLocalTime") {
    for (const char* same :
         {"2026-11-20T12:00:00.5Z", "2026-11-20 17:30:00+05:30", "2026-11-20 08:30:00.25-03:30"}) {
        CHECK(when_of(same).utc_s == noon.utc_s);
    }
    CHECK(when_of("2026-12-31 23:59:59-10").local() == "2026-12-31 23:59");
    CHECK_FALSE(when_of("infinity").known());
}

TEST_CASE("Words.HaveTheSameTextsAndValuesInEveryLanguage") {
    const auto values = [](const Translations& translate, std::string_view key) {
        std::string text = translate(key, {"\t", "\n", "\r", "\t\t"}).markup();
        std::erase_if(text, [](unsigned char c) { return c >= ' '; });
        std::ranges::sort(text);
        return text;
    };
    const Translations& english = translations_for("fr");
    CHECK(all_languages().size() == 3);
    for (const Translations& other : all_languages()) {
        CHECK(other.texts().size() == english.texts().size());
        for (const auto& [key, text] : english.texts()) {
            INFO(other.language() << ' ' << key);
            CHECK(values(other, key) == values(english, key));
        }
    }
}

TEST_CASE("Words.NameEveryStateAndReasonOfARollout") {
    const Translations& english = translations_for("en");
    for (int i = 0; i <= static_cast<int>(rollout::Reason::not_in_stage); ++i) {
        CHECK(english.has(std::string("rollout.") + to_string(static_cast<rollout::Reason>(i))));
    }
    for (int i = 0; i <= static_cast<int>(rollout::Progress::done); ++i) {
        CHECK(english.has(std::string("progress.") + to_string(static_cast<rollout::Progress>(i))));
    }
}

TEST_CASE("A word takes the form that its number needs in each language") {
    const auto pours = [](const char* language, std::int64_t count) {
        const Translations& translate = translations_for(language);
        return translate("decide.count", {translate.number(count)}).markup();
    };
    CHECK(pours("en", 1) == "1 pour");
    CHECK(pours("de", 0) == "0 Zapfungen");
    CHECK(pours("en", 1'001) == "1\u202F001 pours");
    CHECK(pours("ru", 21) == "21 налив");
    CHECK(pours("ru", 104) == "104 налива");
    CHECK(pours("ru", 11) == "11 наливов");
    CHECK(pours("ru", 15) == "15 наливов");
}

TEST_CASE("A CSV with decimal commas changes numbers and separators, and keeps text as text") {
    CHECK(
        with_decimal_commas("a,b\r\n-2.080,\"1.5, =x\"\"\r\n\",ab.1.2,7\r\n") ==
        "a;b\r\n\"-2,080\";\"1.5, '=x\"\"\r\n\";ab.1.2;7\r\n"
    );
}

TEST_CASE("Words.NeverShowADifferenceAsZero") {
    CHECK(translations_for("de").number(-123456789, 2).markup() == "−1\u202F234\u202F567,89");
    CHECK(translations_for("en").volume(1).markup() == "0.01\u00A0L");
    CHECK(translations_for("en").volume(0).markup() == "0.00\u00A0L");
}

TEST_CASE("Needs.HaveTextsForEveryKindInEveryLanguage") {
    for (const Translations& language : all_languages()) {
        for (const health::Kind& kind : health::all_kinds()) {
            CHECK_NOTHROW(alert_list(View{language}, {{std::string(kind.name), "", {}, "rules"}}));
        }
        for (const std::string_view kind : health::device_kinds) {
            CHECK(language.has("short." + std::string(kind)));
        }
    }
}

TEST_CASE("Needs.WarnBeforeAKegOrACertificateEnds") {
    DashboardData dashboard;
    dashboard.now = dashboard.backup = dashboard.offsite.newest = noon;
    dashboard.kegs = {{"1", "", "", 1'000, 4'000, {}}, {"2", "", "", 999, 4'000, {}}};
    dashboard.kegs[1].is_low = true;
    dashboard.server_certificate_ends = {noon.utc_s + 29 * day_s};
    dashboard.changes = {{"c0002", "", "failed", "", "", ""}, {"c0001", "", "closed", "", "", ""}};
    dashboard.devices.emplace_back().pending_since = noon;
    const Findings found = evaluate(dashboard);
    CHECK(
        found.counts ==
        decltype(found.counts){
            {"keg_low", 1}, {"server_certificate", 1}, {"change_failed", 1}, {"pending", 1}}
    );
    CHECK_THAT(
        alert_list(View{translations_for("en")}, found.alerts).markup(),
        Catch::Contains("The keg on 2 is nearly empty")
    );
}

TEST_CASE("Needs.RankADeadDeviceFirstAndKeepOneKindFromHidingAnother") {
    const When earlier{noon.utc_s - day_s};
    std::vector<Problem> problems{
        {"change_rehearsed", "notice", earlier},
        {"backup", "warning", earlier},
        {"pending", "critical", earlier},
        {"silent", "ten", noon, "", "", "", "tap-10"},
        {"silent", "two", noon, "", "", "", "tap-2"}};
    rank_problems(problems);
    std::string order;
    for (const Problem& problem : problems) {
        order += problem.key + " ";
    }
    CHECK(order == "two ten critical warning notice ");
    CHECK(choose_featured(problems, 2) == std::vector{true, false, true, false, false});
    CHECK(choose_featured(problems, 3) == std::vector{true, true, true, false, false});
}

TEST_CASE("Names.AreOrderedByTheValuesOfTheirNumbers") {
    const std::vector<std::string_view> names{
        "",
        "0",
        "00",
        "9",
        "a",
        "a-1",
        "A1",
        "a01",
        "a1",
        "a1b2",
        "a1b10",
        "a2",
        "a99999999999999999999",
        "a100000000000000000000",
        "ab",
        "B",
        "я"};
    for (std::size_t i = 0; i < names.size(); ++i) {
        for (std::size_t k = 0; k < names.size(); ++k) {
            CHECK(natural_less(names[i], names[k]) == (i < k));
        }
    }
}

TEST_CASE("Exports.HaveNoFormulaAndABoundedNumberOfSeries") {
    DashboardData dashboard;
    dashboard.takings[" =a;\"@b\n-c-d"] = {};
    CHECK_THAT(takings_csv(dashboard), Catch::Contains("\" '=a;\"\"'@b\n'-c-d\""));
    for (std::size_t i = 0; i < max_labelled_bars; ++i) {
        dashboard.takings[std::to_string(i)] = {};
    }
    CHECK(gauges_of(dashboard, {}).at(3).values.size() == max_labelled_bars);
}

TEST_CASE("Passwords.AreCountedInCharactersAndLimitedInBytes") {
    CHECK_THROWS_AS(hash_password("одиннадцать"), Error);
    CHECK_THROWS_AS(hash_password(std::string(max_password_bytes + 1, 'x')), Error);
    CHECK(is_password(hash_password("одиннадцать!"), "одиннадцать!"));
    CHECK_FALSE(is_password("", ""));
}

}  // namespace

}  // namespace tapline::page
