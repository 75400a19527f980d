// Remembers what follows from a built-in revision, which can't change while the program runs.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace tapline::journal {

/// Any thread may call it. `compute` throws for a name that the lineage doesn't know, and nothing
/// is kept then, so the lineage limits the number of entries.
template <typename Value>
class PerRevision {
  public:
    template <typename Compute>
    [[nodiscard]] Value get(const std::string& revision, const Compute& compute) {
        std::unique_lock lock(mutex_);
        if (const auto found = known_.find(revision); found != known_.end()) {
            return found->second;
        }
        // Computing runs a migration in memory, which may ask about another revision.
        lock.unlock();
        Value value = compute();
        lock.lock();
        return known_.emplace(revision, std::move(value)).first->second;
    }

  private:
    std::mutex mutex_;
    std::map<std::string, Value> known_;
};

}  // namespace tapline::journal
