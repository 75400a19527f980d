#include "central/schema/rekey/rollback.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/sqlstate.hpp"
#include "central/schema/rekey/files.hpp"
#include "central/schema/rekey/verify.hpp"
#include "central/schema/revision/alone.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::rekey {

namespace {

using revision::Direction;
using revision::LineageName;

constexpr std::string_view chosen_sql =
    "SELECT count(*) FROM {0} WHERE new_key <> {1}.derive{2}((SELECT namespace FROM "
    "{1}.conversion), old_id)";

/// A half-done upgrade becomes a downgrade that has just begun, in one transaction.
void turn_around(
    revision::Runner& runner, const revision::Lineage& lineage, const std::string& id
) {
    // This waits for the runner's lock and keeps it, and checks the applied files.
    const Names heads = runner.preview(Direction::upgrade, id).heads.front();
    pg::Transaction transaction(runner.session());
    revision::HalfDoneLedger progress(runner.session());
    const auto half = progress.find(LineageName::app, id);
    if (!half) {
        return;
    }
    const revision::Revision& file = lineage.at(id);
    revision::LogEntry entry;
    entry.id = id;
    entry.action = "stamp";
    entry.digest = revision::digest(file);
    if (!is_generated_phase(file) || !half->digest.starts_with(entry.digest)) {
        throw Error(
            ErrorKind::refused,
            "edited_phase",
            fmt::format(
                "{} is half done and was edited, so its downgrade may not work from here", file.file
            ),
            "nothing was changed; restore the file, or finish the upgrade first and then downgrade"
        );
    }
    revision::IdSet applied = lineage.with_ancestors(heads);
    applied.insert(id);
    entry.heads_after = lineage.heads_of(applied);
    revision::Ledger ledger(runner.session());
    ledger.lock_heads(LineageName::app, heads);
    ledger.record(entry);
    revision::HalfDone back;
    back.id = id;
    back.direction = Direction::downgrade;
    back.digest = entry.digest;
    back.rows = 1;  // otherwise a failure of its first piece would leave it counted as applied
    progress.remove(*half);
    progress.write(back);
    transaction.commit();
    test_stop_at("rekey.turned");
}

/// A promotion's downgrade ends by validating the new foreign keys. Broken rows, which may be the
/// reason for going back, must not stop it where these keys are about to be dropped.
bool pass_over_validation(pg::Session& session, const revision::Lineage& lineage) {
    auto half = position_of(session).half;
    if (!half || half->direction != Direction::downgrade) {
        return false;
    }
    const auto pieces = revision::pieces_of(lineage.at(half->id), Direction::downgrade);
    const revision::AloneStatement& failed =
        pieces.at(static_cast<std::size_t>(half->pieces)).alone;
    if (failed.kind != revision::AloneKind::validate_constraint ||
        !failed.name.starts_with(read_step_name(half->id)->conversion + "_")) {
        return false;
    }
    ++half->pieces;
    half->started = false;
    revision::HalfDoneLedger(session).write(*half);
    return true;
}

void go_down(
    revision::Runner& runner,
    const revision::Lineage& lineage,
    const Conversion& conversion,
    const std::string& target
) {
    // Each further round has passed over one statement, so the files bound this loop.
    for (;;) {
        try {
            runner.downgrade(target);
            return;
        } catch (const Error& error) {
            if (error.sqlstate() != pg::sqlstate::foreign_key_violation ||
                lineage.with_ancestors({target}).contains(conversion.name + "_dual") ||
                !pass_over_validation(runner.session(), lineage)) {
                throw;
            }
        }
    }
}

}  // namespace

std::string step_before(const Position& position, std::size_t phases) {
    const std::size_t begun = position.whole + (position.half ? 1 : 0);
    return position.conversion.steps().at(begun - 1 - std::min(phases, begun - 1));
}

void roll_back_phases(
    const revision::LineageSet& set, const revision::RunOptions& options, const std::string& target
) {
    const revision::LineageSet app{set.front()};
    const revision::Lineage& lineage = app.front().lineage;
    revision::Runner runner(app, options);
    const Position position = position_of(runner.session());
    if (!lineage.with_ancestors({target}).contains(position.conversion.name + "_indexes") &&
        !untranslated_receipts(runner.session(), position).empty()) {
        throw Error(
            ErrorKind::refused,
            "receipts_untranslated",
            "tapline's receipts still hold uuids, which couldn't be translated back after this "
            "downgrade",
            "nothing was changed; run `tapline-central rekey repair --rows` first"
        );
    }
    if (position.half && position.half->direction == Direction::upgrade) {
        turn_around(runner, lineage, position.half->id);
    }
    const std::string expand = position.conversion.name + "_expand";
    if (!lineage.with_ancestors({target}).contains(expand) && step_before(position, 0) != target) {
        // A uuid that was written with triggers off is only in its row, and that column is about
        // to be dropped. Finding those reads every table, so the later phases go back first.
        if (lineage.with_ancestors({step_before(position, 1)}).contains(expand)) {
            go_down(runner, lineage, position.conversion, expand);
        }
        repair_maps(runner.session(), position.conversion);
    }
    go_down(runner, lineage, position.conversion, target);
}

std::int64_t chosen_keys(pg::Session& session, const Conversion& conversion) {
    std::int64_t count = 0;
    for (const Member& member : conversion.members) {
        if (conversion.is_uuid() && member.has_key) {
            const auto sql = fmt::format(
                chosen_sql, conversion.map(member.number), conversion.schema(), member.number
            );
            count += session.integer(sql);
        }
    }
    return count;
}

}  // namespace tapline::rekey
