// The commonest shape of a query's result: a list of names or lines.
#pragma once

#include "central/db/pg/session.hpp"

namespace tapline::pg {

[[nodiscard]] inline std::vector<std::string> first_column(const Result& rows) {
    std::vector<std::string> texts;
    for (const Row row : rows) {
        texts.emplace_back(row.text(0));
    }
    return texts;
}

}  // namespace tapline::pg
