#include "agent/identity/address_search.hpp"

#include <algorithm>

namespace tapline::identity {

void AddressSearch::note_request(bool answered, MonoTime now) {
    if (answered) {
        failing_since_.reset();
    } else if (!failing_since_) {
        failing_since_ = now;
        // Central may be moving to the announced address right now.
        reset_pause();
    }
}

void AddressSearch::note_search(MonoTime now) {
    pause_ = std::clamp<std::chrono::milliseconds>(
        pause_ * 2, std::chrono::seconds(5), std::chrono::hours(1)
    );
    not_before_ = now + pause_;
}

void AddressSearch::reset_pause() {
    pause_ = {};
    not_before_ = {};
}

std::optional<MonoTime> AddressSearch::due(const Identity& identity) const {
    if (!identity.announced.empty()) {
        return not_before_;
    }
    if (failing_since_ && !identity.previous.empty()) {
        return std::max<MonoTime>(not_before_, *failing_since_ + fallback_after);
    }
    return std::nullopt;
}

std::vector<std::string> AddressSearch::candidates(
    const Identity& identity, const std::string& in_use, MonoTime now
) const {
    std::vector<std::string> urls;
    if (!identity.announced.empty()) {
        urls.push_back(identity.announced);
    }
    if (failing_since_ && now >= *failing_since_ + fallback_after && !identity.previous.empty()) {
        urls.push_back(in_use);
        urls.insert(urls.end(), identity.previous.rbegin(), identity.previous.rend());
    }
    return urls;
}

void move_to(Identity& identity, const std::string& url, const std::string& configured) {
    auto& previous = identity.previous;
    for (const std::string& left : {configured, identity.central}) {
        if (!left.empty() && !std::ranges::contains(previous, left)) {
            previous.push_back(left);
        }
    }
    std::erase(previous, url);
    // The first one stays, because agent.toml may still name it.
    while (previous.size() > max_previous_addresses) {
        previous.erase(previous.begin() + (previous[1] == configured ? 2 : 1));
    }
    identity.central = url;
    if (identity.announced == url) {
        identity.announced.clear();
    }
}

}  // namespace tapline::identity
