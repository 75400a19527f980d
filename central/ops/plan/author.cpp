#include "central/ops/plan/author.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/plan/change.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/config.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::change {

std::string named_by_job(const std::string& account, std::string actor, const Settings& settings) {
    constexpr std::size_t max_actor_length = 64;
    constexpr const char* login_characters = "abcdefghijklmnopqrstuvwxyz0123456789._-[]";
    if (const std::string user = person_of(account);
        !std::ranges::contains(settings.ci_users, user)) {
        throw Error(
            ErrorKind::refused,
            "not_a_ci_user",
            fmt::format("TAPLINE_ACTOR is set, but {} may not act for other people", user),
            fmt::format("unset it; if {} runs your CI jobs, add it to ci_users in [change]", user)
        );
    }
    // Logins ignore case, so two spellings must not count as two people.
    actor = lower_case(actor);
    if (actor.empty() || actor.size() > max_actor_length ||
        actor.find_first_not_of(login_characters) != std::string::npos) {
        throw Error(
            ErrorKind::usage,
            "actor",
            fmt::format("TAPLINE_ACTOR isn't a login name: '{}'", printable(actor, 80)),
            fmt::format("use 1 to {} letters, digits or ._-[]", max_actor_length)
        );
    }
    // The person comes first, where person_of() of every release looks for them.
    return fmt::format("{}@ci, named by {}", actor, account);
}

Author change_author(const Settings& settings) {
    const auto environment = process_environment();
    if (const auto actor = environment("TAPLINE_ACTOR")) {
        return {
            named_by_job(revision::who(), *actor, settings),
            printable(environment("TAPLINE_JOB").value_or(""), 300)};
    }
    // "192.0.2.7 50022 192.0.2.1 22" (ssh(1), ENVIRONMENT)
    const std::string ssh = environment("SSH_CONNECTION").value_or("");
    return {revision::who(), printable(ssh.substr(0, ssh.find(' ')), 60)};
}

}  // namespace tapline::change
