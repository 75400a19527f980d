#include "central/web/bars.hpp"

#include "central/web/people.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::page {

namespace {

constexpr std::size_t max_bar_bytes = 100;

constexpr std::string_view set_bar_sql = R"sql(
WITH moved AS (UPDATE tapline.controller SET bar = nullif(btrim($2), '') WHERE name = $1 RETURNING name)
INSERT INTO tapline.controller_event (controller, action, who, detail) SELECT name, 'bar', $3, $2 FROM moved
)sql";

}  // namespace

void set_bar(
    pg::Session& session,
    const std::vector<std::string>& controllers,
    const std::string& name,
    const std::string& who
) {
    if (name.size() > max_bar_bytes || printable(name) != name) {
        throw Error(
            ErrorKind::usage,
            "bad_bar_name",
            "'" + printable(name) + "' can't be the name of a bar",
            "use one line of at most " + std::to_string(max_bar_bytes) + " bytes"
        );
    }
    require_page_tables(session);
    pg::Transaction transaction(session);
    for (const std::string& controller : controllers) {
        if (session.query(set_bar_sql, controller, name, who).affected() == 0) {
            throw Error(
                ErrorKind::usage,
                "unknown_controller",
                "there is no controller " + printable(controller),
                "nothing was changed; `tapline-central controllers list` lists them"
            );
        }
    }
    transaction.commit();
}

}  // namespace tapline::page
