#include "central/cli/schema/rekey_output.hpp"

#include <fmt/format.h>

#include "central/schema/rekey/contract.hpp"
#include "central/schema/rekey/survey.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"

namespace tapline::cli {

using nlohmann::ordered_json;

void RekeyOutput::add_remarks(
    const char* key, const char* heading, const std::vector<rekey::Remark>& remarks
) {
    json[key] = ordered_json::array();
    text += remarks.empty() ? "" : fmt::format("{}:\n", heading);
    for (const rekey::Remark& each : remarks) {
        json[key].push_back({{"code", each.code}, {"object", each.table}, {"message", each.message}}
        );
        text += fmt::format(
            "  {} ({})\n", printable(each.table + ": " + each.message, 1'000), each.code
        );
    }
}

void RekeyOutput::add_command(const char* key, const char* purpose, const std::string& words) {
    json[key] = "tapline-central " + words;
    text += fmt::format("{}: tapline-central {}\n", purpose, words);
}

void RekeyOutput::add_plan(
    pg::Session& session, const rekey::Schema& schema, const rekey::Plan& plan
) {
    const rekey::Conversion& conversion = plan.conversion;
    json["to"] = conversion.type;
    json["tables"] = ordered_json::array();
    text += conversion.members.empty() ? "no key can be converted\n"
                                       : "tables, in the order in which they are filled:\n";
    for (const rekey::Member& member : conversion.members) {
        const rekey::Table& table = schema.tables.at(member.name);
        ordered_json one{
            {"table", member.name},
            {"rows", table.rows},
            {"bytes", table.bytes},
            {"group", member.group},
            {"estimate", nullptr}};
        text += fmt::format("  {}: about {}", member.name, counted(table.rows, "row"));
        if (const auto cost = rekey::estimate(session, table, conversion, member)) {
            one["estimate"] = {
                {"sampled_rows", cost->sampled_rows},
                {"more_bytes", cost->more_bytes},
                {"work_ms", cost->work_ms}};
            text += fmt::format(
                ", needs {} MiB more disk space and at least {:.1f} s of work",
                (cost->more_bytes >> 20) + 1,
                static_cast<double>(cost->work_ms) / 1'000
            );
        } else {
            text += ", no estimate because a temporary table can't be created";
        }
        text += member.group == 0 ? "\n" : fmt::format("; promoted in group {}\n", member.group);
        for (const rekey::Pair& pair : member.pairs) {
            const std::string& owner = conversion.member(pair.key).name;
            one["columns"].push_back(
                {{"old", pair.old_column}, {"new", pair.new_column}, {"key_of", owner}}
            );
            text += fmt::format(
                "    {} -> {} ({})\n",
                pair.old_column,
                pair.new_column,
                member.is_key(pair) ? "its key" : "refers to " + owner
            );
        }
        json["tables"].push_back(one);
    }
    add_remarks("notes", "notes", plan.notes);
    add_remarks(
        "soft_references",
        "possible references without a foreign key, which are not converted",
        rekey::soft_references(session, schema, conversion)
    );
    add_remarks("refused", "keys that are not converted", plan.refused);
}

void RekeyOutput::add_tables(pg::Session& session, const rekey::Position& position) {
    const auto rate = rekey::fill_rate(session, position);
    json.update(
        {{"conversion", position.conversion.name},
         {"to", position.conversion.type},
         {"revision", position.last_whole()},
         {"running", position.running},
         {"half_done", nullptr},
         {"rows_per_s", nullptr}}
    );
    text += fmt::format(
        "the conversion to {} is at {}\n", position.conversion.type, position.last_whole()
    );
    if (position.half) {
        const auto direction = revision::to_string(position.half->direction);
        json["half_done"] = {{"revision", position.half->id}, {"direction", direction}};
        text += fmt::format(
            "the {} of {} {}\n",
            direction,
            position.half->id,
            position.running ? "is running" : "was interrupted"
        );
    }
    std::int64_t queued = 0;  // a table waits for those before it
    for (const rekey::TableStatus& table : rekey::table_statuses(session, position)) {
        ordered_json one{
            {"table", table.table},
            {"phase", table.phase},
            {"rows_left", table.rows_left},
            {"seconds_left", nullptr}};
        text += fmt::format("  {:<10} {}", table.phase, table.table);
        text +=
            table.rows_left > 0 ? fmt::format(": {} left", counted(table.rows_left, "row")) : "";
        queued += table.rows_left;
        if (rate && table.rows_left > 0) {
            json["rows_per_s"] = *rate;
            one["seconds_left"] = queued / *rate;
            text += fmt::format(", done in about {} s at {} rows/s", queued / *rate, *rate);
        }
        text += "\n";
        json["tables"].push_back(one);
    }
}

void RekeyOutput::add_old_uses(pg::Session& session, const rekey::Position& position) {
    json["old_key_users"] = ordered_json::array();
    for (const rekey::OldUse& use : rekey::old_uses(session, position)) {
        text += json["old_key_users"].empty() ? "programs that used an old column:\n" : "";
        json["old_key_users"].push_back(
            {{"table", use.table},
             {"program", use.program},
             {"how", use.how},
             {"seconds_ago", use.seconds_ago}}
        );
        text += fmt::format(
            "  '{}': {} of {}, {} min ago\n",
            printable(use.program),
            use.how,
            use.table,
            use.seconds_ago / 60
        );
    }
    rekey::Names blockers;
    if (position.has_done(rekey::Stage::dual) && !position.has_done(rekey::Stage::contract)) {
        blockers = rekey::contract_blockers(session, position.conversion, {});
    }
    json["contract_blockers"] = blockers;
    text += blockers.empty() ? "" : "the contract would be refused, because:\n";
    for (const std::string& why : blockers) {
        text += fmt::format("  {}\n", printable(why, 1'000));
    }
}

}  // namespace tapline::cli
