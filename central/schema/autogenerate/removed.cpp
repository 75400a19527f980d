// What is gone on the wanted side: never dropped, always asked about.
#include <fmt/format.h>

#include "central/schema/autogenerate/builder.hpp"

namespace tapline::draft {

namespace {

std::string table_drop(const Word& word) {
    return fmt::format(
        "ALTER TABLE {} DROP {} {};",
        word.sql(),
        word.part_kind == "column" ? "COLUMN" : "CONSTRAINT",
        identifier(word.part)
    );
}

std::string advice(const Word& word) {
    if (word.part_kind == "column" || word.kind == "table") {
        return "it isn't in the wanted schema, but dropping it deletes its data. Check that nobody "
               "needs the data or still reads it, then drop it in a later revision with Phase: "
               "contract";
    }
    if (word.part_kind == "constraint" || word.part_kind == "trigger" ||
        word.part_kind == "policy") {
        return "it isn't in the wanted schema: decide whether the rows that it rejects may be "
               "accepted from now on";
    }
    if (word.kind == "index") {
        return "it isn't in the wanted schema: check that no query needs it. DROP INDEX "
               "CONCURRENTLY in a revision with transaction=off blocks no clients";
    }
    return "it isn't in the wanted schema: check that nothing still uses it";
}

}  // namespace

std::string drop_sql(const std::string& object) {
    const Word word = read_word(object);
    if (word.part_kind == "column" || word.part_kind == "constraint") {
        return table_drop(word);
    }
    constexpr std::string_view known =
        " schema extension type domain collation sequence table view materialized view index "
        "function procedure aggregate statistics publication event trigger foreign table server ";
    if (word.part_kind.empty() && known.find(" " + word.kind + " ") == std::string_view::npos) {
        return {};
    }
    return "DROP " + spoken(word) + ";";
}

void Builder::removed(const catalog::Finding& finding) {
    const Word word = read_word(finding.object);
    propose(finding.object, drop_sql(finding.object), "", advice(word));
}

}  // namespace tapline::draft
