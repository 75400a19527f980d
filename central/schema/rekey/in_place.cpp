#include "central/schema/rekey/in_place.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/dependencies.hpp"
#include "central/schema/autogenerate/proof.hpp"
#include "central/schema/catalog/compare.hpp"
#include "central/schema/catalog/maintenance.hpp"
#include "central/schema/rekey/generate.hpp"
#include "central/schema/rekey/in_place_steps.hpp"
#include "common/error.hpp"
#include "common/revision/errors.hpp"
#include "common/revision/retirement.hpp"
#include "common/system/clock.hpp"

namespace tapline::rekey {

namespace {

[[noreturn]] void refuse_dependent(const std::string& object, const std::string& why) {
    throw Error(
        ErrorKind::refused,
        "key_refused",
        fmt::format("{} can't be converted in place: {}", object, why),
        "nothing was written; remove the cause in an earlier revision, or leave its key out"
    );
}

/// A materialized view that the files create empty may be filled where the revision runs.
draft::Schema with_populated_views(draft::Schema head) {
    for (auto& [name, object] : head.objects) {
        object.attributes.erase("populated");
    }
    return head;
}

/// The revision recreates objects as the files define them, which would undo changes made by hand.
void refuse_drifted_objects(const InPlaceConversion& conversion, draft::Schema head) {
    draft::ObjectIds touched =
        recreated_objects(in_place_steps(head, widened(head, conversion.plan.objects)));
    touched.insert(conversion.recreated.begin(), conversion.recreated.end());
    for (const catalog::ObjectId& object : conversion.plan.objects) {
        touched.insert(object);
        if (!head.has(object)) {
            touched.insert(conversion.live.at(object).of);  // a new table is reported as a whole
        }
    }
    draft::Schema live = with_populated_views(conversion.live);
    catalog::ignore_maintenance(head, live);
    Names drifted;
    for (const catalog::Finding& finding : catalog::compare(head, live)) {
        const bool is_harmless =
            catalog::is_comment_only(finding) && !conversion.recreated.contains(finding.object);
        if (touched.contains(finding.object) && !is_harmless) {
            drifted.push_back(finding.object);
        }
    }
    if (!drifted.empty()) {
        throw Error(
            ErrorKind::refused,
            "drift",
            fmt::format("the database and the revisions differ in {}", joined(drifted)),
            "nothing was written; `tapline-central check` shows the differences. Undo them, or "
            "record them with `revision --autogenerate` and `stamp`"
        );
    }
}

/// Only PostgreSQL can tell which casts and view columns result from the new types.
void copy_definitions(const draft::Schema& reached, draft::Schema& target) {
    for (auto& [name, object] : target.objects) {
        for (const auto& [attribute, value] : reached.at(name).attributes) {
            if (attribute == "columns" || catalog::is_sql_attribute(attribute)) {
                object.attributes[attribute] = value;
            }
        }
    }
}

revision::NewRevision in_place_headers(const revision::Lineage& lineage) {
    revision::NewRevision headers;
    for (int number = 1; headers.id.empty() || lineage.find(headers.id) != nullptr; ++number) {
        headers.id = fmt::format("bigint{}", number);
    }
    headers.message = "widen keys to bigint";
    headers.revises = revision::main_heads(lineage, lineage.heads());
    headers.create_date = format_utc(system_clock().now_utc()).substr(0, 10);
    return headers;
}

/// Throws if a step has a problem, because the file would lack that step.
draft::DraftFile compose_in_place(const draft::Chain& chain, const revision::NewRevision& headers) {
    for (const draft::Section* section : {&chain.front().upgrade, &chain.front().downgrade}) {
        for (const draft::Step& step : section->steps) {
            if (!step.problem.empty()) {
                refuse_dependent(step.object, step.problem);
            }
        }
    }
    const draft::OpenSteps open(chain, draft::Consent::answer);
    return draft::compose_files(chain, open, draft::FileForm::trial, headers, {headers.id}).front();
}

void try_upgrade(draft::Trial& trial, const draft::DraftFile& file, const draft::Steps& steps) {
    trial.start({file});
    try {
        trial.run(file, revision::Direction::upgrade);
    } catch (const revision::StatementError& error) {
        const auto next = file.lines.upper_bound(error.line());
        if (next == file.lines.begin() || error.kind() == ErrorKind::unreachable) {
            throw;
        }
        refuse_dependent(steps.at(std::prev(next)->second).object, error.cause());
    }
}

std::string_view in_place_allowance(const lint::Finding& finding, bool allow_locks) {
    using lint::Hazard;
    constexpr Hazard locks[] = {
        Hazard::table_rewrite,
        Hazard::full_scan_under_lock,
        Hazard::index_build_under_lock,
        Hazard::blocks_writes,
        Hazard::blocks_reads_and_writes,
        Hazard::slow_work_under_lock};
    if (finding.hazard == Hazard::many_tables_locked) {
        return "a key and its references change together";
    }
    if (finding.hazard == Hazard::access_change) {
        return "the recreated object gets its former privileges";
    }
    if (!std::ranges::contains(locks, finding.hazard)) {
        return {};
    }
    if (finding.direction == revision::Direction::downgrade) {
        return "needed to restore the previous types";
    }
    return allow_locks ? "accepted with --allow-locks" : "";
}

revision::SourceFile with_allowances(
    const draft::DraftFile& drafted, const revision::Lineage& lineage, bool allow_locks
) {
    lint::Catalog known;
    for (const revision::Revision& earlier : lineage.revisions()) {
        lint::apply(known, earlier.upgrade, earlier.file);
        known.mark_in_use();
    }
    Names lines = split_at(drafted.file.bytes, '\n');
    for (const lint::Finding& finding : lint::lint_revision(known, drafted.read).findings) {
        if (const auto why = in_place_allowance(finding, allow_locks); !why.empty()) {
            const auto hazard = lint::to_string(finding.hazard);
            lines.at(static_cast<std::size_t>(finding.line - 1))
                .insert(0, fmt::format("-- tapline: allow {}: {}\n", hazard, why));
        }
    }
    return {drafted.file.name, joined(lines, "\n")};
}

}  // namespace

InPlaceConversion read_in_place(pg::Session& session, const Names& tables) {
    require_no_open_conversion(session);
    const Schema schema = read_schema(session);
    Names wanted;
    for (const std::string& typed : tables) {
        wanted.push_back(find_table(schema, typed));
    }
    draft::Schema live = draft::read_lineage_schema(session, revision::LineageName::app, {});
    draft::read_dependencies(session, live);
    InPlacePlan plan = plan_in_place(schema, live, wanted);
    auto recreated = recreated_objects(in_place_steps(live, widened(live, plan.objects)));
    return {std::move(live), std::move(plan), std::move(recreated)};
}

InPlaceRevision draft_in_place(
    const InPlaceConversion& conversion,
    const revision::Destination& destination,
    const pg::ConnectOptions& server,
    bool allow_locks
) {
    const revision::NewRevision headers = in_place_headers(destination.lineage);
    draft::Trial trial(destination, headers.revises, server, std::nullopt);
    const auto narrow = with_populated_views(trial.with_dependencies(trial.read()));
    refuse_drifted_objects(conversion, narrow);
    const draft::Schema wide = widened(narrow, conversion.plan.objects);

    draft::Chain chain(1);
    draft::StagePlan& stage = chain.front();
    stage.upgrade = {wide, true, in_place_steps(narrow, wide)};
    stage.downgrade = {narrow, true, in_place_steps(wide, narrow)};
    try_upgrade(trial, compose_in_place(chain, headers), stage.upgrade.steps);
    copy_definitions(trial.read(), stage.upgrade.target);

    const draft::Proof proof =
        draft::prove(chain, trial, [&] { return std::vector{compose_in_place(chain, headers)}; });
    if (!proof.differences.empty()) {
        refuse_dependent(proof.differences.front().object, proof.differences.front().text);
    }
    const draft::DraftFile drafted = compose_in_place(chain, headers);
    return {headers.id, with_allowances(drafted, destination.lineage, allow_locks)};
}

}  // namespace tapline::rekey
