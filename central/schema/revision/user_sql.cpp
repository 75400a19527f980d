#include "central/schema/revision/user_sql.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/settings.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/schema/revision/lineages/embedded_files.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/directory.hpp"

namespace tapline::revision {

namespace {

// For a role named tapline, "$user" is our schema, and the user's tables don't belong there.
constexpr std::string_view database_path_sql = R"sql(SET search_path TO DEFAULT;
SELECT FROM pg_catalog.set_config('search_path', CASE WHEN current_user = 'tapline'
    THEN regexp_replace(current_setting('search_path'), '"?[$]user"? *, *|, *"?[$]user"?', '')
    ELSE current_setting('search_path') END, false))sql";

bool calls_session_set_config(sql::Node target) {
    const std::vector<sql::Node> arguments = target["val"]["args"].items();
    return std::ranges::contains(target["val"]["funcname"].strings(), "set_config") &&
           arguments.size() == 3 && !arguments[2]["boolval"]["boolval"].flag();
}

bool changes_only_session(sql::Node statement) {
    if (statement.is("VariableSetStmt")) {
        return !statement["is_local"].flag() && statement["kind"].text() != "VAR_SET_MULTI";
    }
    const std::vector<sql::Node> targets = statement["targetList"].items();
    return statement.is("SelectStmt") && !statement["withClause"] && !statement["intoClause"] &&
           !targets.empty() && std::ranges::all_of(targets, calls_session_set_config);
}

}  // namespace

bool is_built_in(LineageName lineage, const Revision& revision) {
    if (lineage != LineageName::app) {
        return true;
    }
    static const Lineage app = load(from_embedded(embedded_app()), Dialect::postgres);
    const Revision* ours = app.find(revision.id);
    return ours != nullptr && digest(*ours) == digest(revision);
}

SqlSettings settings_of(LineageName lineage, const Revision& revision) {
    return is_built_in(lineage, revision) ? SqlSettings::fixed : SqlSettings::database;
}

std::string user_settings_sql(SqlSettings settings) {
    if (settings == SqlSettings::fixed) {
        return "SET search_path = public";
    }
    return fmt::format("{}; {}", pg::for_session(pg::database_settings_sql), database_path_sql);
}

std::vector<std::size_t> session_statements(const Section& section) {
    std::vector<std::size_t> indexes;
    for (std::size_t i = 0; i < section.statements.size(); ++i) {
        if (changes_only_session(sql::Tree::parse(section.statements[i].text).statement())) {
            indexes.push_back(i);
        }
    }
    return indexes;
}

}  // namespace tapline::revision
