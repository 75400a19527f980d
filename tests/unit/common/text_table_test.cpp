#include "common/text_table.hpp"

#include <catch2/catch.hpp>

TEST_CASE("A table pads by characters and never truncates a cell", "[text_table]") {
    using tapline::TextTable;
    const TextTable table({{"ID", 4, TextTable::right, 2}, {"NAME", 5}, {"NOTE"}}, 1);
    CHECK(table.header() == "   ID  NAME  NOTE\n");
    CHECK(table.row(7, "Bär", "{}") == "    7  Bär   {}\n");
    CHECK(table.row(12345, "longest", "x") == " 12345  longest x\n");
}
