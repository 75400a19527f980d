#include "central/ops/plan/record_replica.hpp"

#include <mutex>

namespace tapline::change {

namespace {

struct SharedStates {
    std::mutex mutex;
    std::map<std::string, SharedState> by_directory;

    SharedState& of(const std::filesystem::path& directory) {
        return by_directory[(directory / "").lexically_normal().string()];
    }
};

SharedStates& shared_states() {
    static SharedStates states;
    return states;
}

}  // namespace

SharedState shared_state(const std::filesystem::path& directory) {
    const std::lock_guard guard(shared_states().mutex);
    return shared_states().of(directory);
}

RecordReplica* replica_of(const Lock& lock) {
    const std::lock_guard guard(shared_states().mutex);
    for (const auto& [directory, state] : shared_states().by_directory) {
        if (state.lock == &lock) {
            return state.replica;
        }
    }
    return nullptr;
}

void set_shared_state(const std::filesystem::path& directory, SharedState state) {
    const std::lock_guard guard(shared_states().mutex);
    shared_states().of(directory) = std::move(state);
}

void set_remote_holder(const std::filesystem::path& directory, std::optional<Holder> holder) {
    const std::lock_guard guard(shared_states().mutex);
    shared_states().of(directory).holder = std::move(holder);
}

}  // namespace tapline::change
