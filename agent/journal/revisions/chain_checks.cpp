#include "agent/journal/revisions/chain_checks.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/journal/schema/schema_run.hpp"
#include "common/revision/digest.hpp"

namespace tapline::journal {

namespace {

[[noreturn]] void refuse_other_chain(const std::string& what) {
    throw Error(
        ErrorKind::refused,
        "revision_changed",
        what,
        "Use the files that were applied, or first run `tapline-agent journal downgrade`, which "
        "uses the SQL stored in the journal."
    );
}

}  // namespace

void require_adopted(Database& database) {
    const auto shape = recognise(database);
    if (shape.kind == Recognised::Kind::unknown) {
        refuse_unknown(database, shape);
    }
    if (!journal_lineage()
             .with_descendants({std::string(first_journal_revision)})
             .contains(shape.name)) {
        throw Error(
            ErrorKind::refused,
            "not_adopted",
            fmt::format(
                "{} has the table layout {}, but your revisions begin at {}",
                database.file().string(),
                shape.name,
                first_journal_revision
            ),
            "Run `tapline-agent journal adopt` first."
        );
    }
}

std::size_t common_length(
    const UserRevisionState& state, const std::vector<revision::Revision>& chain
) {
    std::size_t length = 0;
    while (length < state.applied.size() && length < chain.size() &&
           state.applied[length].digest == revision::digest(chain[length])) {
        ++length;
    }
    return length;
}

void require_same_chain(
    const UserRevisionState& state, const std::vector<revision::Revision>& chain
) {
    if (const auto length = common_length(state, chain); length < state.applied.size()) {
        refuse_other_chain(fmt::format(
            "the file of journal revision {} is missing, or has changed since it was applied",
            state.applied[length].revision
        ));
    }
}

bool needs_upgrade(const UserRevisionState& state, const LogEntry& next) {
    if (!state.applied.empty() && state.unfinished == state.head()) {
        throw Error(
            ErrorKind::refused,
            "half_done",
            fmt::format("the downgrade of journal revision {} is unfinished", state.head()),
            "Repeat the rollback or `tapline-agent journal downgrade` to finish it."
        );
    }
    if (!state.applied.empty() && state.applied.back().digest == next.digest) {
        return false;
    }
    if (state.head() != next.revises) {
        refuse_other_chain(fmt::format(
            "journal revision {} doesn't follow {}, which the journal is at",
            next.revision,
            state.applied.empty() ? "the base" : state.head()
        ));
    }
    return true;
}

void require_central(const revision::Revision& revision, const CentralWord& central) {
    const auto& required = revision.requires_central;
    if (central.revision.empty() || central_has(required, central.revision) ||
        std::ranges::contains(central.app_revisions, required)) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "central_not_ready",
        fmt::format(
            "journal revision {} requires revision {} of central's database, which central hasn't "
            "reported to this device",
            revision.id,
            required
        ),
        "Nothing was changed. Run `tapline-central upgrade`, and let the agent connect to central "
        "once."
    );
}

void require_revertible(const LogEntry& applied, const CentralWord& central) {
    static_cast<void>(downgrade_of(applied));
    if (applied.revision == central.user_minimum) {
        throw Error(
            ErrorKind::refused,
            "below_minimum",
            fmt::format(
                "a contract migration at central requires journal revision {} or later",
                applied.revision
            ),
            "Nothing was changed. Downgrade that contract first, and let the agent connect to "
            "central once."
        );
    }
}

}  // namespace tapline::journal
