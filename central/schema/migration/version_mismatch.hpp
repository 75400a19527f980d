// Diagnoses a wrong version table and suggests the command that fixes it. `recognise` prints the
// diagnosis; upgrade, downgrade, stamp and current show it when the table blocks them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/schema/autogenerate/draft.hpp"
#include "central/schema/catalog/recognise.hpp"
#include "central/schema/migration/scope.hpp"
#include "central/schema/revision/version_state.hpp"
#include "common/revision/errors.hpp"

namespace tapline::migration {

struct Recognition {
    /// SQL that gives constraints and indexes the names which later revisions refer to.
    std::vector<std::string> renames;
    revision::LineageName lineage = revision::LineageName::app;
    revision::VersionState state = revision::VersionState::fits;
    bool has_table = false;
    bool production = false;  ///< only a change may stamp
    std::string base;         ///< how a change names the base of this lineage
    std::vector<std::string> rows;
    std::vector<std::string> unknown;  ///< of the rows: those that no file has
    std::string vanished_advice;       ///< See find_vanished(); empty if the log doesn't help.
    /// States that the schema is equal to; several when steps between them change only data.
    std::vector<revision::StateHeads> equal;
    /// The nearest is base, and tables of the bar are there: no stamp of these files mends that.
    bool other_files = false;
    catalog::Likeness nearest;  ///< the lowest of those, else that with the fewest differences

    [[nodiscard]] bool is_fine() const noexcept {
        return state == revision::VersionState::fits || state == revision::VersionState::fresh;
    }
};

/// arguments: revisions and further options, each after a space and quoted for a shell.
[[nodiscard]] std::string plan_stamp_command(const std::string& arguments);

/// A name for the base of this lineage only; `base` alone means every lineage.
[[nodiscard]] std::string base_of(const revision::Lineage& lineage);

/// Reads the live catalog and the version tables; changes nothing. Both lineages, or the selected
/// one. Throws as likenesses.
[[nodiscard]] std::vector<Recognition> recognise(const Scope& scope);

/// Of all lineages together, with the scope's --lineage and --dir; empty when there is nothing
/// to repair. On production it is `change plan --stamp`, which has no --lineage.
[[nodiscard]] std::string repair_command(const std::vector<Recognition>& all, const Scope& scope);

/// A row has an id that neither a file nor an old chain of the field has: as a rule the bar has
/// files of its own, and forgetting the row is the wrong thing to do first.
[[nodiscard]] bool has_files_elsewhere(const std::vector<Recognition>& all);

/// What to do: the files first where a row is of the bar's own, then the command, between `quote`s.
[[nodiscard]] std::string repair_advice(
    const std::vector<Recognition>& all, const Scope& scope, const char* quote
);

/// One sentence per lineage: what the version table says, and what the schema is.
[[nodiscard]] std::string describe(const Recognition& one);

struct Mismatch {
    revision::VersionState state;
    std::string message;
    std::string command;  ///< See repair_command().
    std::string advice;   ///< See repair_advice().
    bool files_first;     ///< See has_files_elsewhere().
};

/// Whether the error says that an applied revision has no file, or another than the one that ran.
[[nodiscard]] bool is_about_stale_files(const Error& error);

/// What to do if the log shows that the database has run revisions which these files lack. It
/// doesn't read the catalog, and never advises a stamp.
[[nodiscard]] std::optional<Mismatch> find_vanished(const Scope& scope);

/// What `current` adds: rows that no file knows, or a schema without rows. Asks the catalog only
/// for the latter, and for ids of which nobody has files.
[[nodiscard]] std::optional<Mismatch> find_mismatch(
    const Scope& scope, const revision::LineageSet& set, const revision::AppliedHeads& applied
);

/// Throws Error{refused, "unstamped"} when nothing is applied and the schema is there already: the
/// first revision would fail at its first table.
void refuse_unstamped(
    const Scope& scope, const revision::LineageSet& set, const revision::AppliedHeads& applied
);

/// Returns a better hint if a wrong version table or a missing privilege caused the error.
[[nodiscard]] std::optional<std::string> repair_hint(const Scope& scope, const Error& error);

/// Runs the call and adds repair_hint() to its errors.
template <typename Call>
auto with_repair_hint(const Scope& scope, Call&& call) {
    try {
        return call();
    } catch (const Error& error) {
        if (const auto hint = repair_hint(scope, error)) {
            throw revision::with_hint(error, *hint);
        }
        throw;
    }
}

/// What would make the live schema the nearest revision's.
[[nodiscard]] std::vector<draft::Item> repair_items(const Scope& scope, const Recognition& one);

}  // namespace tapline::migration
