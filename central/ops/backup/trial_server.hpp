// Chooses the server for verifying backups and rehearsing changes: the bar's own if it can hold
// another database, otherwise a different one.
#pragma once

#include <string>

#include "central/ops/backup/restore.hpp"

namespace tapline::backup {

/// work.connect: the database that the backup is of. url: another server's, whose role is a
/// superuser or may create roles and databases; empty: the bar's, or a private one where that is a
/// standby or its role lacks a right. Roles that another server lacks are made there, without
/// login. Throws Error{refused, "no_trial_server"} where none of that is possible.
[[nodiscard]] TrialPlace choose_trial_place(const Work& work, const std::string& url);

/// With the rights and the settings of home's role: what a superuser may isn't what a change may.
[[nodiscard]] pg::ConnectOptions as_at_home(const pg::ConnectOptions& home, const TrialCopy& copy);

}  // namespace tapline::backup
