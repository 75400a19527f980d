// What the `rekey` verbs print, built as text and JSON together.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "central/schema/rekey/plan.hpp"
#include "central/schema/rekey/status.hpp"

namespace tapline::cli {

struct RekeyOutput {
    nlohmann::ordered_json json = nlohmann::ordered_json::object();
    std::string text;
    bool verbose = false;  ///< the text of a plan has every detail; the JSON always has

    /// The text gets the heading only if the list isn't empty.
    void add_remarks(
        const char* key, const char* heading, const std::vector<rekey::Remark>& remarks
    );
    void add_command(const char* key, const char* purpose, const std::string& words);
    void add_plan(pg::Session& session, const rekey::Schema& schema, const rekey::Plan& plan);
    /// Adds everything that will block the conversion or break because of it.
    void add_hazards(
        pg::Session& session,
        const rekey::Conversion& conversion,
        rekey::Method method,
        const rekey::Names& ignored = {}
    );
    /// Adds only what will block the contract.
    void add_blockers(const std::vector<rekey::Remark>& blockers);
    void add_tables(pg::Session& session, const rekey::Position& position);
    void add_old_uses(pg::Session& session, const rekey::Position& position);
};

}  // namespace tapline::cli
