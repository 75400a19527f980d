#include "central/schema/catalog/replay.hpp"

#include <fmt/format.h>

#include "central/db/pg/sqlstate.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/scratch_server.hpp"
#include "central/schema/revision/execute.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "central/schema/revision/scratch_run.hpp"
#include "common/strings.hpp"

namespace tapline::catalog {

namespace {

using revision::LineageName;

Catalog replay_in(
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    const pg::ConnectOptions& server,
    const std::function<void(const revision::Notice&)>& on_notice,
    Placement placement
) {
    pg::Session live(server);
    const bool own_tables = revision::has_own_tables(live);
    const ScratchDatabase scratch(server, placement);
    const auto beside_own_tables = [&](std::size_t i) {
        return own_tables && set[i].name == LineageName::tapline && !heads[i].empty();
    };
    // First, because one runner at a time works on a database.
    for (std::size_t i = 0; i < set.size(); ++i) {
        if (beside_own_tables(i)) {
            revision::begin_with_own_tables({.connect = scratch.connect()}, heads[i].front());
        }
    }
    if (!own_tables && set.front().name == LineageName::tapline) {
        // Our triggers need the bar's tables, even though those aren't compared.
        const revision::LineageSet app = revision::load_lineages({std::nullopt, LineageName::app});
        revision::Runner(app, {.connect = scratch.connect()}).upgrade("heads");
    }
    revision::Runner runner(
        set, {.connect = scratch.connect(), .on_notice = on_notice, .skips_failing_writes = true}
    );
    for (std::size_t i = 0; i < set.size(); ++i) {
        for (const std::string& id : heads[i]) {
            if (!beside_own_tables(i)) {
                runner.upgrade(id);
            }
        }
    }
    return read_catalog(runner.session());
}

}  // namespace

ReplayError::ReplayError(const revision::StatementError& cause)
    : Error(
          cause.kind(),
          cause.code(),
          fmt::format("the revisions can't be replayed on an empty database: {}", cause.what()),
          "such a database has only the rows and objects that revisions create. `change apply` and "
          "`upgrade` can still run the statement, and record the schema. If this database lacks "
          "that record, downgrade to the last revision that passed `check` and upgrade again, or "
          "make the statement conditional (docs/reference/drift.md)",
          cause.sqlstate()
      ),
      statement_{
          cause.file(),
          cause.line(),
          std::string(revision::failed_write_severity),
          split_at(cause.cause(), '\n').front()} {}

void run_replay(const pg::ConnectOptions& home, const std::function<void(Placement)>& replay) {
    const auto attempt = [&replay](Placement placement) {
        try {
            replay(placement);
        } catch (const revision::StatementError& error) {
            if (revision::depends_on_contents(error)) {
                throw ReplayError(error);
            }
            throw;
        }
    };
    try {
        attempt(Placement::anywhere);
    } catch (const revision::StatementError& error) {
        if (error.sqlstate() != pg::sqlstate::insufficient_privilege || !has_private_server(home) ||
            !why_no_scratch(home).empty()) {
            throw;
        }
        attempt(Placement::private_server);
    }
}

revision::AppliedHeads heads_for_bar_schema(
    const revision::LineageSet& set, revision::AppliedHeads heads, bool own_tables
) {
    if (!own_tables && set.back().name == LineageName::tapline) {
        heads.back().clear();
    }
    return heads;
}

Catalog replay_revisions(
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    const pg::ConnectOptions& server,
    const std::function<void(const revision::Notice&)>& on_notice
) {
    Catalog made;
    run_replay(server, [&](Placement placement) {
        made = replay_in(set, heads, server, on_notice, placement);
    });
    return made;
}

}  // namespace tapline::catalog
