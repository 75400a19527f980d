// Code shared by the `change` verbs: it selects the record and configures the engine.
#pragma once

#include <string>

#include "central/cli/ops/backup_work.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ops/change/approve.hpp"
#include "central/ops/change/stages.hpp"
#include "central/ops/plan/author.hpp"
#include "central/ops/plan/change.hpp"
#include "central/ops/plan/change_context.hpp"
#include "central/ops/plan/held_taps.hpp"
#include "central/ops/plan/shared_lock.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

using change::Json;

/// Options of one verb; each takes those that it needs.
struct ChangeOptions {
    std::string id;  ///< empty: the newest change
    std::string directory;
    std::string revisions;  ///< empty: see change::locate_revisions()
    std::string confirm;
    BackupOptions backups;

    void add_to(Command& verb, bool with_id = true);
    [[nodiscard]] std::string changes(const Context& context) const;
    /// For verbs that write a record. The process exits if it loses this lock.
    [[nodiscard]] change::SharedLock lock(
        const Context& context, const std::string& verb, change::Keep keep = change::Keep::both
    ) const;
    [[nodiscard]] change::Record record(
        const Context& context, change::Record::Trust trust = change::Record::Trust::whole
    ) const;
    /// The result refers to these options and to the context.
    [[nodiscard]] change::ChangeContext site(const Context& context) const;
};

/// Prints the error and ends the process without unwinding, because cleaning up would disturb the
/// command that has taken over. A change survives this as it survives a kill.
[[noreturn]] void exit_without_lock(const Context& context, const Error& error);

/// --hold and --spread
void add_hold_options(Command& verb, change::HoldTimes& times);

/// Does and prints what `change undo` does.
void undo_change(
    const Context& context,
    const ChangeOptions& options,
    const std::vector<std::string>& lose,
    bool by_downgrade,
    const change::HoldTimes& hold
);

/// Into the family `change`.
void add_change_apply(Command& family, Context& context);
void add_change_plan(Command& family, Context& context);
void add_change_rehearse(Command& family, Context& context);
void add_change_run(Command& family, Context& context);
void add_change_recover(Command& family, Context& context);
void add_change_sync(Command& family, Context& context);
/// approve, reject, abandon, status, list, report.
void add_change_looks(Command& family, Context& context);

}  // namespace tapline::cli
