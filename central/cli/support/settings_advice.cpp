#include "central/cli/support/settings_advice.hpp"

#include <fmt/format.h>

#include "central/ops/setup/sql_settings.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

std::string sql_settings_advice(pg::Session& session) {
    try {
        const setup::SqlSettingsStatus status = setup::read_sql_settings(session);
        if (status.differences.empty()) {
            return {};
        }
        return fmt::format(
            "this database has {}, but SQL from an older tapline still runs in UTC{}; read "
            "`tapline-central sql-settings show`, then run `tapline-central sql-settings switch`",
            joined(status.differences, "; "),
            status.legacy_revisions.empty() ? "" : " and the schema public"
        );
    } catch (const Error& error) {
        // The schema can be checked with broken rules, and by a role that may not read them.
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        return {};
    }
}

}  // namespace tapline::cli
