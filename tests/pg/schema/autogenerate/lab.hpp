// One draft from beginning to end on real databases: two schemas in, files out, run both ways.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/schema/catalog/compare.hpp"
#include "tests/support/long_run.hpp"

namespace tapline::test {

/// A draft of one change and its way back take more than a second: a usual run tries every third of
/// a list, and draft_rich_pgtest.cpp tries an object of each kind at once. ./test --long tries each
/// by itself.
[[nodiscard]] inline std::size_t draft_stride() {
    return stride_of(3U);
}

struct Drafted {
    std::vector<std::string> files;  ///< text of the new files
    std::vector<std::string> written;
    std::vector<std::string> proposed;
    std::vector<std::string> decide;               ///< of each proposal
    std::vector<catalog::Finding> left;            ///< from what the draft makes to what is wanted
    std::vector<catalog::Finding> after_way_back;  ///< from the head to what the downgrade leaves
    std::vector<std::string> blocking;             ///< hazards that lint blocks in the new files
    std::vector<std::string> accepted;             ///< Objects whose proposals were written out.
    bool proven = false;
};

enum class Proposals { leave_open, accept };

/// `head` is the existing revision, and `change` is what the developer did after it. `;;` ends a
/// transaction. The draft is run up and down unless it has open decisions.
[[nodiscard]] Drafted draft_of(
    const std::string& head, const std::string& change, Proposals proposals = Proposals::leave_open
);

/// The same with --from-schema: `schema` is the whole wanted schema.
[[nodiscard]] Drafted draft_from(const std::string& head, const std::string& schema);

/// Checks that nothing is open, lint passes, and both directions reach their schema.
void check_sound(const Drafted& drafted);

struct Outcome {
    int code = 0;
    std::string out;
    std::string err;
};

/// The whole program, with DATABASE_URL as given.
[[nodiscard]] Outcome run_central(std::vector<std::string> arguments, const std::string& url);

}  // namespace tapline::test
