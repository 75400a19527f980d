#include "central/schema/migration/own_schema.hpp"

#include "central/db/access/current_schema.hpp"
#include "central/db/access/grants.hpp"
#include "central/schema/revision/execute.hpp"
#include "central/schema/revision/utc_mode.hpp"

namespace tapline::migration {

void raise_own_schema(const pg::ConnectOptions& connect) {
    pg::Session session(connect);
    revision::end_harmless_utc_mode(session);
    if (access::is_behind_head(session)) {
        const auto ours = revision::load_lineages({std::nullopt, revision::LineageName::tapline});
        revision::Runner(ours, {.connect = connect}).upgrade("heads");
    }
    std::ignore = access::renew_grants(session);
}

}  // namespace tapline::migration
