#include "central/cli/schema/rekey_output.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "central/schema/rekey/contract.hpp"
#include "central/schema/rekey/hazards.hpp"
#include "central/schema/rekey/survey.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"

namespace tapline::cli {

using nlohmann::ordered_json;

namespace {

using Remarks = std::vector<rekey::Remark>;

/// A summary shows this many tables, and this many remarks with one code.
constexpr std::size_t summarized_tables = 12;
constexpr std::size_t summarized_remarks = 5;

/// These notes ask for no action, or repeat the advice for programs.
constexpr std::string_view descriptive_notes[] = {
    "cycle", "composite", "self_reference", "one_to_one", "column_order"};

ordered_json remarks_json(const Remarks& remarks) {
    ordered_json list = ordered_json::array();
    for (const rekey::Remark& remark : remarks) {
        list.push_back(
            {{"code", remark.code}, {"object", remark.table}, {"message", remark.message}}
        );
    }
    return list;
}

std::string remarks_text(const char* heading, const Remarks& remarks, bool in_full) {
    std::string text = remarks.empty() ? "" : fmt::format("{}:\n", heading);
    std::map<std::string, std::size_t> counts;
    for (const rekey::Remark& remark : remarks) {
        if (in_full || ++counts[remark.code] <= summarized_remarks) {
            const std::string prefix = remark.table.empty() ? "" : remark.table + ": ";
            text +=
                fmt::format("  {} ({})\n", printable(prefix + remark.message, 1'000), remark.code);
        }
    }
    for (const auto& [code, count] : counts) {
        if (count > summarized_remarks) {
            text += fmt::format(
                "  and {} more ({}); --all lists them\n", count - summarized_remarks, code
            );
        }
    }
    return text;
}

/// Adds remarks whose messages name their own subject.
void add_sentences(
    RekeyOutput& out, const char* key, const char* heading, Remarks remarks, bool in_full
) {
    out.json[key] = remarks_json(remarks);
    for (rekey::Remark& remark : remarks) {
        remark.table.clear();
    }
    out.text += remarks_text(heading, remarks, in_full);
}

void add_blocker_list(RekeyOutput& out, const Remarks& blockers, rekey::Method method) {
    const char* heading = method == rekey::Method::phased ? "these will block the contract"
                                                          : "these block the conversion";
    add_sentences(out, "blockers", heading, blockers, true);
}

struct HazardLists {
    rekey::Hazards hazards;
    Remarks soft_references;
};

void add_hazard_lists(
    RekeyOutput& out,
    const rekey::Conversion& conversion,
    rekey::Method method,
    const HazardLists& lists,
    bool in_full
) {
    add_blocker_list(out, lists.hazards.blockers, method);
    add_sentences(out, "warnings", "warnings", lists.hazards.warnings, in_full);
    out.json["soft_references"] = remarks_json(lists.soft_references);
    out.text += remarks_text(
        "possible references without a foreign key, which are not converted",
        lists.soft_references,
        in_full
    );
    add_sentences(
        out, "programs", "check your programs", rekey::advice_for_programs(conversion, method), true
    );
}

std::string estimate_text(const std::optional<rekey::Estimate>& cost) {
    if (!cost) {
        return "has no estimate, because a temporary table can't be created";
    }
    return fmt::format(
        "needs {} MiB more disk space and at least {:.1f} s of work",
        (cost->more_bytes >> 20) + 1,
        static_cast<double>(cost->work_ms) / 1'000
    );
}

void add_planned_table(
    RekeyOutput& out,
    const rekey::Conversion& conversion,
    const rekey::Member& member,
    const rekey::Table& table,
    const std::optional<rekey::Estimate>& cost
) {
    ordered_json entry{
        {"table", member.name},
        {"rows", table.rows},
        {"bytes", table.bytes},
        {"group", member.group},
        {"estimate", nullptr}};
    if (cost) {
        entry["estimate"] = {
            {"sampled_rows", cost->sampled_rows},
            {"more_bytes", cost->more_bytes},
            {"work_ms", cost->work_ms}};
    }
    std::string details = estimate_text(cost);
    if (conversion.early_promotion && member.group != 0) {
        details += fmt::format("; promoted in group {}", member.group);
    }
    rekey::Names columns;
    for (const rekey::Pair& pair : member.pairs) {
        const std::string& owner = conversion.member(pair.key).name;
        entry["columns"].push_back(
            {{"old", pair.old_column}, {"new", pair.new_column}, {"key_of", owner}}
        );
        const std::string rename = pair.old_column + " -> " + pair.new_column;
        columns.push_back(conversion.is_uuid() ? rename : pair.old_column);
        details += fmt::format(
            "\n    {} ({})", rename, member.is_key(pair) ? "its key" : "refers to " + owner
        );
    }
    out.json["tables"].push_back(entry);
    if (out.verbose || out.json["tables"].size() <= summarized_tables) {
        out.text += fmt::format(
            "  {}: about {}; {}\n",
            member.name,
            counted(table.rows, "row"),
            out.verbose ? details : joined(columns)
        );
    }
}

void add_planned_tables(
    RekeyOutput& out,
    pg::Session& session,
    const rekey::Schema& schema,
    const rekey::Conversion& conversion
) {
    out.json["tables"] = ordered_json::array();
    if (conversion.members.empty()) {
        out.text += "no key can be converted\n";
        return;
    }
    out.text += "tables, in the order in which they are filled:\n";
    rekey::Estimate total;
    bool is_estimated = true;
    for (const rekey::Member& member : conversion.members) {
        const rekey::Table& table = schema.tables.at(member.name);
        const auto cost = rekey::estimate(session, table, conversion, member);
        add_planned_table(out, conversion, member, table, cost);
        is_estimated = is_estimated && cost;
        if (cost) {
            total.more_bytes += cost->more_bytes;
            total.work_ms += cost->work_ms;
        }
    }
    if (!out.verbose && conversion.members.size() > summarized_tables) {
        out.text += fmt::format(
            "  and {} more; --all lists them\n", conversion.members.size() - summarized_tables
        );
    }
    out.text += fmt::format(
        "the conversion {}\n", estimate_text(is_estimated ? std::optional(total) : std::nullopt)
    );
}

}  // namespace

void RekeyOutput::add_remarks(
    const char* key, const char* heading, const std::vector<rekey::Remark>& remarks
) {
    json[key] = remarks_json(remarks);
    text += remarks_text(heading, remarks, true);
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
    add_planned_tables(*this, session, schema, conversion);
    json["framework_tables"] = plan.framework_tables;
    if (!plan.framework_tables.empty()) {
        text += fmt::format(
            "these keys are left out, because a framework defines them: {}\n",
            printable(
                verbose ? joined(plan.framework_tables)
                        : first_few(plan.framework_tables, summarized_remarks),
                4'000
            )
        );
    }
    json["refused"] = remarks_json(plan.refused);
    text += remarks_text("keys that are not converted", plan.refused, verbose);

    Remarks notes = plan.notes;
    if (!conversion.is_uuid()) {
        std::ranges::copy(rekey::narrow_sequences(session), std::back_inserter(notes));
    }
    json["notes"] = remarks_json(notes);
    std::erase_if(notes, [this](const rekey::Remark& note) {
        return !verbose && std::ranges::contains(descriptive_notes, note.code);
    });
    text += remarks_text("notes", notes, verbose);

    const HazardLists lists{
        rekey::find_hazards(session, conversion, rekey::Method::phased),
        rekey::soft_references(session, schema, conversion)};
    add_hazard_lists(*this, conversion, rekey::Method::phased, lists, verbose);
}

void RekeyOutput::add_hazards(
    pg::Session& session,
    const rekey::Conversion& conversion,
    rekey::Method method,
    const rekey::Names& ignored
) {
    const HazardLists lists{
        rekey::find_hazards(session, conversion, method, ignored),
        rekey::soft_references(session, rekey::read_schema(session), conversion)};
    // Nothing is left out, because `rekey write` can't be repeated to see the rest.
    add_hazard_lists(*this, conversion, method, lists, true);
}

void RekeyOutput::add_blockers(const std::vector<rekey::Remark>& blockers) {
    add_blocker_list(*this, blockers, rekey::Method::phased);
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
