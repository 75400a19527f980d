#include "central/schema/rekey/generate.hpp"

#include <fmt/format.h>

#include "central/schema/rekey/status.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/revision_file.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"

namespace tapline::rekey {

void require_no_open_conversion(pg::Session& session) {
    const auto last = find_position(session);
    if (last && !last->has_done(Stage::contract)) {
        throw Error(
            ErrorKind::refused,
            "conversion_open",
            fmt::format("the conversion {} is under way in this database", last->conversion.name),
            "finish it or roll it back first; `tapline-central rekey status` shows its progress"
        );
    }
}

Plan plan_conversion(pg::Session& session, const Schema& schema, const ConversionRequest& request) {
    if (request.early_promotion && request.type != "uuid") {
        throw Error(
            ErrorKind::usage,
            "early_promotion",
            "only a uuid can become the primary key before the contract",
            "leave out --early-promotion: programs use a bigint under the old column's name"
        );
    }
    require_no_open_conversion(session);
    const auto last = find_position(session);
    Names wanted;
    for (const std::string& typed : request.tables) {
        wanted.push_back(find_table(schema, typed));
    }
    const std::string prefix = "rekey";
    const int number = last ? std::stoi(last->conversion.name.substr(prefix.size())) + 1 : 1;
    Plan plan = make_plan(schema, wanted, request.type, prefix + std::to_string(number));
    plan.conversion.early_promotion = request.early_promotion;
    for (const Member& member : plan.conversion.members) {
        const Names& views = schema.tables.at(member.name).grouped_by;
        if (request.early_promotion && member.group != 0 && !views.empty()) {
            plan.refused.push_back(
                {"unsupported",
                 member.name,
                 "the GROUP BY of " + joined(views) +
                     " relies on its primary key; group by all selected columns, or leave out "
                     "--early-promotion"}
            );
        }
    }
    return plan;
}

std::vector<revision::NewRevision> first_phases(
    pg::Session& session, const ConversionRequest& request, const Paging& paging
) {
    if (request.tables.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_tables",
            "no table is named",
            "name the tables whose keys to convert, as `rekey plan` lists them, or pass "
            "--contract"
        );
    }
    const Schema schema = read_schema(session);
    const Plan plan = plan_conversion(session, schema, request);
    if (!plan.refused.empty()) {
        const Remark& first = plan.refused.front();
        throw Error(
            ErrorKind::refused,
            "key_refused",
            fmt::format("the key of {} can't be converted: {}", first.table, first.message),
            "nothing was written; remove the cause or leave this table out"
        );
    }
    return phases_of(plan, schema, paging);
}

/// The SQL comes from the live schema, so that has to be the schema that the new files revise.
void require_at_head(pg::Session& session, const revision::Lineage& lineage) {
    const auto heads = revision::Ledger(session).heads(revision::LineageName::app);
    if (heads.size() != 1 || heads != lineage.heads()) {
        throw Error(
            ErrorKind::refused,
            "not_at_head",
            fmt::format(
                "the database is at revision {}, but the newest revision in the files is {}",
                heads.empty() ? "base" : joined(heads),
                joined(lineage.heads())
            ),
            "nothing was written; the files must have a single head, and the database must be "
            "at it. Run `upgrade` or `stamp`, join heads with `merge ID ID`, or delete the "
            "unapplied files of an earlier `rekey write`"
        );
    }
}

std::vector<revision::SourceFile> write_phases(
    const std::vector<revision::NewRevision>& phases,
    const revision::Lineage& lineage,
    const std::filesystem::path& directory
) {
    const std::string today = format_utc(system_clock().now_utc()).substr(0, 10);
    auto files = files_of(phases, lineage, today);
    // The first file comes last: what a kill leaves lacks its parent, and so can't be applied.
    for (auto file = files.rbegin(); file != files.rend(); ++file) {
        revision::write_new_file(directory, file->name, file->bytes);
    }
    return files;
}

}  // namespace tapline::rekey
