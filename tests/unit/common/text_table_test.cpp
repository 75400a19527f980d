#include "common/text_table.hpp"

#include <catch2/catch.hpp>

#include "common/quantity.hpp"
#include "common/system/terminal.hpp"
#include "common/text_layout.hpp"

TEST_CASE("A table pads by characters and never truncates a cell", "[text_table]") {
    using tapline::TextTable;
    const TextTable table({{"ID", 4, TextTable::right, 2}, {"NAME", 5}, {"NOTE"}}, 1);
    CHECK(table.header() == "   ID  NAME  NOTE\n");
    CHECK(table.row(7, "Bär", "{}") == "    7  Bär   {}\n");
    CHECK(table.row(12345, "longest", "x") == " 12345  longest x\n");
}

TEST_CASE("A terminal gets fewer columns in their order, and a pipe gets all", "[text_table]") {
    tapline::TextTable table(
        {{"ID", 8}, {.title = "BAR", .drop_order = 2}, {.title = "CARD", .drop_order = 1}, {"NOTE"}}
    );
    table.add(7, "Süd", "8c5efc0c", "a note of thirty characters ä.");
    const auto row = [&table](std::optional<std::size_t> width) {
        const std::string text = table.text(width);
        return text.substr(text.find('\n') + 1);
    };
    CHECK(row(std::nullopt) == "7        Süd 8c5efc0c a note of thirty characters ä.\n");
    CHECK(row(49) == "7   Süd  8c5efc0c  a note of thirty characters ä.\n");
    CHECK(row(39) == "7   Süd  a note of thirty characters ä.\n");
    CHECK(row(38) == "7   a note of thirty characters ä.\n");
    CHECK(row(28) == "7   a note of thirty charac…\n");
}

TEST_CASE("Lines are wrapped between words, but never within a command", "[text_table]") {
    using tapline::fit_lines;
    CHECK(fit_lines("äää ööö üüü ßßß\nend", 11) == "äää ööö üüü\nßßß\nend");
    CHECK(fit_lines("  ok  one two three four\n", 16) == "  ok  one two\n      three four\n");
    CHECK(fit_lines("run `git commit -m x`, then go", 12) == "run\n`git commit -m x`,\nthen go");
    CHECK(fit_lines("then run: sudo apt install x", 16) == "then run:\nsudo apt install x");
    CHECK(fit_lines("then add --expect 0-12", 18) == "then add\n--expect 0-12");
    CHECK(fit_lines("  psql -c 'ALTER TABLE x'", 10) == "  psql -c 'ALTER TABLE x'");
    CHECK(fit_lines("  sudo apt install x\n", 10) == "  sudo apt install x\n");
    CHECK(fit_lines("\033[1;31mred\033[0m and so", 10) == "\033[1;31mred\033[0m and so");
}

TEST_CASE("Stamps become local times, except in commands and file names", "[text_table]") {
    tapline::local_style().zone = "Asia/Kolkata";
    tapline::local_style().offset = tapline::zone_offset;
    const auto local = [](const char* text) { return tapline::with_local_times(text, false); };
    CHECK(local("since 2026-11-20T19:03:11.5Z, ok") == "since 2026-11-21 00:33, ok");
    for (const char* kept :
         {"run `archive --until 2026-11-20T19:03:11Z`",
          "run: tapline-central archive --until 2026-11-20T19:03:11Z",
          "/tmp/2026-11-20T19:03:11Z",
          "2026-11-20T19:03:11"}) {
        CHECK(local(kept) == kept);
    }
    tapline::local_style().zone = "posix/Europe/Berlin";
    CHECK(local("2026-10-25T00:59:59Z") == "2026-10-25 02:59");
    CHECK(local("2026-10-25T01:00:00Z") == "2026-10-25 02:00");
    tapline::local_style().zone = "Nowhere/Town";
    CHECK(local("2026-11-20T19:03:11Z") == "2026-11-20T19:03:11Z");
    tapline::local_style() = {};
    CHECK(tapline::fit_lines("token = \"0123456789\"", 12) == "token = \"0123456789\"");
}

TEST_CASE("An amount is read as the page and the commands print it", "[text_table]") {
    CHECK(tapline::parse_cents("4\u202F800,50\u00A0€", "€") == 480'050);
    CHECK(tapline::parse_cents("€4 800", "€") == 480'000);
    for (const char* wrong : {"4 80", "4.50 $", "€", "4.800 €"}) {
        CHECK_THROWS(tapline::parse_cents(wrong, "€"));
    }
}
