#include "central/schema/revision/fleet_gate.hpp"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/revision/retirement.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

std::optional<compat::Contract> contract_of(LineageName lineage, const Revision& revision) {
    if (revision.phase != Phase::contract || revision.requires_journal.empty()) {
        return std::nullopt;
    }
    return compat::Contract{
        std::string(to_string(lineage)), revision.id, revision.requires_journal};
}

std::string required_journal(
    pg::Session& session,
    const LineageSet& set,
    const std::string& id,
    const std::vector<std::string>& known
) {
    for (const DatabaseLineage& member : set) {
        for (const Revision& revision : member.lineage.revisions()) {
            const auto contract = contract_of(member.name, revision);
            if (!contract || revision.id != id) {
                continue;
            }
            compat::refuse_unknown(session, *contract);
            return contract->journal;
        }
    }
    throw Error(
        ErrorKind::usage,
        "not_found",
        fmt::format(
            "{} is not a journal revision that this central supports, nor a revision with a "
            "`Requires Journal` line",
            printable(id, 80)
        ),
        fmt::format(
            "journal revisions: {}; to use your own revision files, add --dir", joined(known)
        )
    );
}

void check_contracts(
    pg::Session& session, const LineageSet& set, const std::vector<PartStep>& steps
) {
    const bool ours_follow = std::any_of(steps.begin(), steps.end(), [&](const PartStep& step) {
        return set[step.part].name == LineageName::tapline;
    });
    std::vector<std::string> removed;
    for (const PartStep& step : steps) {
        const DatabaseLineage& one = set[step.part];
        const auto contract = contract_of(one.name, one.lineage.at(step.step.id));
        if (step.step.direction == Direction::downgrade) {
            removed.push_back(step.step.id);
        } else if (contract) {
            compat::check_fleet(session, *contract, ours_follow);
        }
    }
    compat::refuse_removal(session, removed);
}

std::string pass_waiting_contracts(
    pg::Session& session, const LineageSet& set, const std::string& target, std::string& waiting
) {
    const Lineage& app = set.front().lineage;
    const std::vector<std::string> main = main_heads(app, app.real_heads());
    if (main == app.real_heads() || (target != "heads" && (target != "head" || main.size() > 1))) {
        return target;
    }
    bool has_others = false;
    std::vector<std::string> blocked;
    for (const DatabaseLineage& part : set) {
        const IdSet applied = applied_with_files(part.lineage, Ledger(session).heads(part.name));
        for (const Revision& file : part.lineage.revisions()) {
            const bool is_side = is_side_contract(part.lineage, file.id);
            has_others = has_others || (!is_side && !applied.contains(file.id));
            try {
                if (is_side && !applied.contains(file.id)) {
                    compat::check_fleet(session, *contract_of(part.name, file), false);
                }
            } catch (const Error& error) {
                if (error.kind() != ErrorKind::refused) {
                    throw;
                }
                blocked.push_back(file.id);
            }
        }
    }
    if (!has_others || blocked.empty()) {
        return target;
    }
    waiting = fmt::format(
        "the contract {} still waits for the taps, so it is left to `tapline-central deploy`",
        joined(blocked)
    );
    return main_heads_target;
}

void note_minimums(pg::Session& session, const LineageSet& set, const AppliedHeads& heads) {
    std::vector<compat::Contract> contracts;
    for (std::size_t i = 0; i < set.size(); ++i) {
        for (const Revision& revision : set[i].lineage.revisions()) {
            auto contract = contract_of(set[i].name, revision);
            if (contract && applied_with_files(set[i].lineage, heads[i]).contains(revision.id)) {
                contracts.push_back(*std::move(contract));
            }
        }
    }
    compat::note_applied(session, contracts, who());
}

void forget_minimums(pg::Session& session, const LineageSet& set, const AppliedHeads& heads) {
    for (std::size_t i = 0; i < set.size(); ++i) {
        const IdSet there = applied_with_files(set[i].lineage, heads[i]);
        for (const Revision& revision : set[i].lineage.revisions()) {
            const auto contract = contract_of(set[i].name, revision);
            if (contract && !there.contains(revision.id)) {
                compat::give_back(session, *contract);
            }
        }
    }
}

void refuse_gated(LineageName lineage, const Revision& revision, Direction direction) {
    if (direction == Direction::upgrade && contract_of(lineage, revision)) {
        throw Error(
            ErrorKind::usage,
            "not_in_a_script",
            fmt::format(
                "{} waits until every journal is at {}, which a script can't check",
                revision.id,
                revision.requires_journal
            ),
            "run `tapline-central upgrade` on the database"
        );
    }
}

}  // namespace tapline::revision
