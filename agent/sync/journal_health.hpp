// Keeps the journal's file usable: checks and salvages it (docs/reference/salvage.md), upgrades it
// once central is ready, and downgrades it after a newer agent.
#pragma once

#include <optional>
#include <string>

#include "agent/sync/signal.hpp"
#include "agent/sync/sync_part.hpp"

namespace tapline::sync {

class JournalHealth {
  public:
    explicit JournalHealth(const SyncContext& context) : context_(context) {}

    /// Checks for damage beside the sending loop, until the syncer stops and calls interrupt().
    boost::asio::awaitable<void> run();
    void interrupt();

    void opened(bool check_now);
    /// Reports a failure of work that runs beside the loop.
    void note_failure(const Error& failure);
    void throw_if_damaged() const;

    // These three may close the file.
    /// Handles damage and an altered table. Returns the failure that remains, if any.
    [[nodiscard]] boost::asio::awaitable<std::optional<Error>> repair(Error failure);
    boost::asio::awaitable<void> upgrade(std::string target);
    boost::asio::awaitable<void> downgrade(Error newer);

    boost::asio::awaitable<void> check_card_if_due();

    [[nodiscard]] MonoTime next_card_check() const { return card_check_at_; }

    [[nodiscard]] bool is_damaged() const { return !damage_.empty(); }

    [[nodiscard]] bool needs_reopen() const {
        return write_refused_ && context_.states.is(FileState::open);
    }

    [[nodiscard]] bool is_read_only() const { return read_only_; }

    [[nodiscard]] bool may_migrate() const {
        return context_.clock.now_mono() >= migration_.not_before;
    }

  private:
    /// Expensive work on the file that isn't repeated at once after it failed.
    struct Attempt {
        MonoTime not_before = MonoTime::min();
        std::optional<Error> failure;  ///< of the last try; reported until the next one
    };

    /// It is rarely true, because the caller then reads the whole file.
    [[nodiscard]] bool suggests_damage(const Error& failure);
    [[nodiscard]] boost::asio::awaitable<std::string> find_damage();
    boost::asio::awaitable<void> salvage(Error damage);
    [[nodiscard]] boost::asio::awaitable<std::optional<Error>> take_table_back(Error unknown);

    SyncContext context_;
    Signal check_{context_.clock};
    MonoTime card_check_at_;
    bool read_only_ = false;
    bool write_refused_ = false;  ///< by the connection that is open
    MonoTime reopen_not_before_ = MonoTime::min();
    MonoTime check_at_;
    MonoTime odd_check_at_ = MonoTime::min();  ///< suggests_damage() is false until then
    std::string damage_;                       ///< what the check found in the file that is open
    Attempt salvage_;
    Attempt migration_;
};

}  // namespace tapline::sync
