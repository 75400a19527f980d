// Chooses the server for verifying backups and rehearsing changes: the bar's own if it can hold
// another database, otherwise a different one.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "central/ops/backup/restore.hpp"

namespace tapline::backup {

class TrialServer {
  public:
    /// home: the database that the backup is of. url: another server's, whose role is a superuser
    /// or may create roles and databases; empty: home's, or a private one where home is a standby
    /// or its role may not create databases. Roles of home that another server lacks are made
    /// there, without login. Throws Error{refused, "no_trial_server"} where none of that is
    /// possible.
    TrialServer(
        const pg::ConnectOptions& home,
        const std::string& url,
        const std::function<void(const std::string& line)>& say
    );

    [[nodiscard]] const TrialPlace& place() const noexcept { return place_; }

    /// With the rights and the settings of home's role: what a superuser may isn't what a change
    /// may.
    [[nodiscard]] pg::ConnectOptions as_at_home(const catalog::ScratchDatabase& copy) const;

  private:
    pg::ConnectOptions home_;
    TrialPlace place_;
};

}  // namespace tapline::backup
