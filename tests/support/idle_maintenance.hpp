// The maintenance of a journal that is no file. A test overrides the calls that it is about.
#pragma once

#include <utility>

#include "agent/sync/journal_maintenance.hpp"
#include "common/error.hpp"

namespace tapline::test {

/// It finds no damage and no upgrade, and can't repair anything.
class IdleMaintenance : public sync::JournalMaintenance {
  public:
    explicit IdleMaintenance(boost::asio::any_io_executor thread) : thread_(std::move(thread)) {}

    [[nodiscard]] boost::asio::any_io_executor thread() const override { return thread_; }

    void upgrade(const std::string& /*target*/) override { refuse(); }

    std::string downgrade() override { refuse(); }

    std::string salvage() override { refuse(); }

    bool take_table_back() override { return false; }

    std::string find_damage() override { return {}; }

    void cancel() override {}

    void remember_central(
        const std::string& /*revision*/,
        const std::string& /*journal_minimum*/,
        const std::optional<wire::UserRevisionDirectives>& /*user*/
    ) override {}

    void set_hold(bool /*on_hold*/) override {}

    [[nodiscard]] bool is_missing() const override { return false; }

    [[nodiscard]] bool is_whole_copy() const override { return false; }

    [[nodiscard]] std::string upgrade_target(
        const std::string& /*current*/, const std::string& /*central_revision*/
    ) const override {
        return {};
    }

    void request_restart() override { ++restarts; }

    int restarts = 0;

  private:
    [[noreturn]] static void refuse() {
        throw Error(ErrorKind::refused, "no_file", "this journal is no file", "");
    }

    boost::asio::any_io_executor thread_;
};

}  // namespace tapline::test
