#include "central/ingest/rollout/state.hpp"

#include <algorithm>

#include "common/log.hpp"
#include "common/revision/title.hpp"
#include "common/revision/user_revisions.hpp"

namespace tapline::rollout {

std::optional<std::size_t> Plan::ordinal_of(std::string_view id) const {
    if (id.empty()) {
        return 0;
    }
    for (std::size_t i = 0; i < chain.size(); ++i) {
        if (chain[i].id == id) {
            return i + 1;
        }
    }
    return std::nullopt;
}

std::string Plan::title_of(const std::string& id) const {
    const auto found = std::ranges::find(chain, id, &PublishedRevision::id);
    return found != chain.end() &&
                   std::ranges::count(chain, found->message, &PublishedRevision::message) == 1
               ? printable(revision::title_of(id, found->message))
               : id;
}

std::string Plan::id_of(const std::string& title) const {
    const auto found = std::ranges::find_if(chain, [&](const PublishedRevision& each) {
        return title_of(each.id) == title;
    });
    return found == chain.end() ? title : found->id;
}

std::string Plan::id_at(std::size_t ordinal) const {
    return ordinal == 0 ? std::string() : chain.at(ordinal - 1).id;
}

std::size_t Plan::minimum() const {
    std::size_t ordinal = chain.size();
    while (ordinal > 0 && !chain[ordinal - 1].required_by_contract) {
        --ordinal;
    }
    return ordinal;
}

std::optional<std::size_t> applied_ordinal(const Plan& plan, const JournalState& journal) {
    const auto ordinal = plan.ordinal_of(journal.head);
    if (ordinal > 0U && plan.chain[*ordinal - 1].chain_digest != journal.chain_digest) {
        return std::nullopt;
    }
    return ordinal;
}

bool may_be_above(const Plan& plan, const JournalState& journal, std::size_t ordinal) {
    const Attempt& attempt = journal.attempt;
    return applied_ordinal(plan, journal) > ordinal ||
           (attempt.is_open() && plan.ordinal_of(attempt.target) > ordinal);
}

std::string display_name(std::string_view revision_id) {
    return std::string(revision_id.empty() ? revision::user_base_revision : revision_id);
}

}  // namespace tapline::rollout
