#include "central/service/start_checks.hpp"

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "common/error.hpp"

namespace tapline::cli {

namespace {

void require_servable(pg::Session& session) {
    access::require_current_schema(session);
    bar::forget_rules();
    static_cast<void>(bar::choose_rules(session));
}

}  // namespace

void check_before_serving(const std::string& database_url) {
    pg::Session session({.url = database_url});
    require_servable(session);
}

std::optional<std::string> obstacle_in_schema(pg::Session& session) {
    try {
        require_servable(session);
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::refused) {
            throw;
        }
        return fmt::format("{}; {}", error.what(), error.hint());
    }
    return std::nullopt;
}

}  // namespace tapline::cli
