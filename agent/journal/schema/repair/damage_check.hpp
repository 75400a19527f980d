// Checks a live journal for damage.
#pragma once

#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <mutex>
#include <optional>
#include <string>

namespace tapline::journal {

class Database;

/// Says so if the newest pours that central has were deleted, for example with the triggers off, or
/// if later pours have taken their numbers and would count as sent. Empty: neither has happened.
[[nodiscard]] std::string lost_end(Database& database);

/// What neither quick_check nor integrity_check finds: flipped.hpp, and lost_end. Empty: nothing.
[[nodiscard]] std::string silent_damage(Database& database);

/// What quick_check finds first, or that a page of pours is an older one, which it doesn't see: a
/// card that dropped a write. Empty: nothing.
[[nodiscard]] std::string quick_finding(Database& database);

class DamageCheck {
  public:
    /// quick_finding by a connection of its own; empty: nothing. nullopt: it wasn't done within
    /// `limit`, or somebody stopped it. Becomes nobody: the caller is the owner already. Throws
    /// what keeps it from looking. One at a time; blocks on the disk.
    [[nodiscard]] std::optional<std::string> run(
        const std::filesystem::path& file, std::chrono::milliseconds limit
    );

    /// From any thread; the one that runs ends at once, and so does every later one.
    void stop();

  private:
    class Watcher;
    std::mutex mutex_;
    std::condition_variable changed_;
    bool stopped_ = false;
};

}  // namespace tapline::journal
