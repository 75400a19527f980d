#include "central/cli/schema/rekey_in_place.hpp"

#include <fmt/format.h>

#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/rekey/generate.hpp"
#include "central/schema/rekey/hazards.hpp"
#include "central/schema/rekey/in_place.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

void add_name_list(
    RekeyOutput& out, const char* key, const char* label, const rekey::Names& names
) {
    constexpr std::size_t max_shown = 4;
    out.json[key] = names;
    if (!names.empty()) {
        const std::string list = first_few(names, out.verbose ? names.size() : max_shown, ", ");
        out.text += fmt::format("  {}: {}\n", label, printable(list, list.size()));
    }
}

void add_in_place_summary(
    RekeyOutput& out,
    pg::Session& session,
    const rekey::InPlaceConversion& conversion,
    const rekey::Names& ignored
) {
    const rekey::InPlacePlan& plan = conversion.plan;
    rekey::Names columns;
    for (const rekey::Member& member : plan.conversion.members) {
        for (const std::string& column : member.old_columns()) {
            columns.push_back(member.name + "." + column);
        }
    }
    rekey::Names sequences;
    for (const catalog::ObjectId& object : plan.objects) {
        if (object.kind() == "sequence") {
            sequences.push_back(object.sql());
        }
    }
    out.json["to"] = "bigint";
    out.json["keys"] = plan.keys;
    out.json["bytes"] = plan.bytes;
    out.text += plan.keys.empty() ? "no key is left that can be converted"
                                  : counted(plan.keys.size(), "key becomes", "keys become") +
                                        " bigint in one transaction";
    if (!columns.empty()) {
        out.text += fmt::format(
            ", which locks and rewrites {} ({:.1f} MiB)",
            counted(plan.conversion.members.size(), "table"),
            static_cast<double>(plan.bytes) / (1 << 20)
        );
    }
    out.text += "\n";
    add_name_list(out, "columns", "columns", columns);
    add_name_list(out, "sequences", "sequences", sequences);
    add_name_list(
        out,
        "recreated",
        "dropped and recreated",
        rekey::Names(conversion.recreated.begin(), conversion.recreated.end())
    );
    out.add_hazards(session, plan.conversion, rekey::Method::in_place, ignored);
}

void refuse_remarks(const std::vector<rekey::Remark>& remarks, const char* code, const char* hint) {
    rekey::Names reasons;
    for (const rekey::Remark& remark : remarks) {
        reasons.push_back(remark.table + ": " + remark.message);
    }
    if (!reasons.empty()) {
        throw Error(
            ErrorKind::refused,
            code,
            "the keys can't be converted: " + first_few(reasons, 5, "; "),
            fmt::format("nothing was written; {}", hint)
        );
    }
}

}  // namespace

bool add_in_place_plan(RekeyOutput& out, pg::Session& session, const InPlaceOptions& options) {
    const rekey::InPlaceConversion conversion = rekey::read_in_place(session, options.tables);
    const rekey::InPlacePlan& plan = conversion.plan;
    add_in_place_summary(out, session, conversion, options.ignored);
    out.add_remarks("refused", "keys that are not converted", plan.refused);
    if (plan.bytes > rekey::max_recommended_bytes) {
        out.text +=
            "this may exceed the lock limit; `rekey plan --type bigint` plans phases instead\n";
    }
    if (!plan.keys.empty()) {
        const std::string keys = in_shell_quotes(joined(plan.keys, ","));
        out.add_command("next", "next", "rekey write " + keys + " --in-place --dir DIR");
    }
    return plan.refused.empty();
}

void recommend_in_place(RekeyOutput& out, pg::Session& session, const rekey::Names& tables) {
    const rekey::InPlacePlan plan = rekey::read_in_place(session, tables).plan;
    if (!plan.keys.empty() && plan.bytes <= rekey::max_recommended_bytes) {
        out.add_command(
            "recommended",
            "there is little to rewrite, so one reversible revision is simpler",
            "rekey plan --in-place" +
                (tables.empty() ? "" : " --table " + in_shell_quotes(joined(tables, ",")))
        );
    }
}

std::string write_in_place(
    RekeyOutput& out,
    pg::Session& session,
    const pg::ConnectOptions& server,
    const InPlaceOptions& options
) {
    if (options.tables.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_tables",
            "no table is named",
            "name the tables whose keys to convert, as `rekey plan --in-place` lists them"
        );
    }
    const revision::Destination destination =
        revision::find_destination({"app", options.directory});
    rekey::require_at_head(session, destination.lineage);
    const rekey::InPlaceConversion conversion = rekey::read_in_place(session, options.tables);
    const rekey::InPlacePlan& plan = conversion.plan;
    refuse_remarks(plan.refused, "key_refused", "remove the cause or leave this table out");
    refuse_remarks(
        rekey::find_hazards(session, plan.conversion, rekey::Method::in_place, options.ignored)
            .blockers,
        "old_key_in_use",
        "correct these in an earlier revision, or pass --ignore NAME for a function that works "
        "with a bigint"
    );
    add_in_place_summary(out, session, conversion, options.ignored);
    const rekey::InPlaceRevision drafted =
        rekey::draft_in_place(conversion, destination, server, options.allow_locks);
    revision::write_revisions(destination, {drafted.file});
    const std::string path = (destination.directory / drafted.file.name).string();
    out.json["revisions"].push_back({{"id", drafted.id}, {"file", path}});
    out.text += path + "\n";
    return drafted.id;
}

}  // namespace tapline::cli
