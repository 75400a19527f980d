#include "agent/service/raising.hpp"

#include <utility>

#include "agent/journal/file/owner.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/journal/schema/adoption/raise.hpp"

namespace tapline::service {

sync::Raising raising_of(
    std::string file,
    std::vector<std::string> writer_statements,
    boost::asio::any_io_executor thread
) {
    sync::Raising raising;
    raising.target = [](const std::string& current, const std::string& central) {
        auto target = journal::highest_for(journal::journal_lineage(), current, central);
        return target == current ? std::string() : target;
    };
    raising.remember = [file](
                           const std::string& central,
                           const std::string& minimum,
                           const std::optional<wire::UserRevisionDirectives>& user
                       ) {
        const auto real = journal::real_journal_path(file);
        // A central with rollouts leaves them out of a refusal, and after a fault of its own.
        const bool keep = !user && journal::central_has("t0016_rollouts", central);
        auto word = keep ? journal::read_central_word(real) : journal::CentralWord{};
        word.revision = central;
        word.minimum = minimum;
        if (user) {
            word.user_minimum = user->minimum;
            word.app_revisions = user->app_revisions;
        }
        journal::remember_central(real, word);
    };
    raising.run = [file, statements = std::move(writer_statements)](const std::string& target) {
        journal::MigrateOptions options;
        options.writer_statements = statements;
        static_cast<void>(journal::migrate_file(file, revision::Direction::upgrade, target, options)
        );
    };
    raising.lower = [file] { return journal::lower_file(file).result.current; };
    raising.thread = std::move(thread);
    return raising;
}

}  // namespace tapline::service
