#include "central/db/pg/pool.hpp"

#include "central/db/pg/url.hpp"
#include "common/error.hpp"

namespace tapline::pg {

std::string why_no_other_database(ConnectOptions options) {
    options.url = with_database(options.url, "postgres");
    try {
        const Session other(options);
        return {};
    } catch (const Error& refusal) {
        return refusal.what();
    }
}

}  // namespace tapline::pg
