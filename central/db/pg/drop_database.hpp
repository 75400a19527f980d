// Drops a database of ours, whoever is connected to it.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"
#include "common/error.hpp"

namespace tapline::pg {

/// `name` is quoted if it needs to be. FORCE is refused if autovacuum is at work there and the role
/// is no superuser. A plain DROP ends that worker itself, and waits five seconds for other
/// sessions.
inline void drop_database(Session& session, const std::string& name) {
    const std::string drop = "DROP DATABASE IF EXISTS " + name;
    try {
        session.run(drop + " WITH (FORCE)");
    } catch (const Error& error) {
        if (error.sqlstate() != "42501") {
            throw;
        }
        session.run(drop);
    }
}

}  // namespace tapline::pg
