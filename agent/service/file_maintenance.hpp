// Migrates and salvages a journal for the running agent, with the code of the `journal` commands.
#pragma once

#include <atomic>
#include <functional>
#include <string>
#include <vector>

#include "agent/journal/schema/repair/damage_check.hpp"
#include "agent/sync/journal_maintenance.hpp"

namespace tapline::service {

struct MaintenanceSettings {
    std::string file;
    boost::asio::any_io_executor thread;
    std::vector<std::string> writer_statements{};  ///< an upgrade must keep these working
    bool may_upgrade = true;
    bool mark_held = true;
    std::function<void()> restart{};  ///< empty if nothing would start the agent again
};

class FileMaintenance : public sync::JournalMaintenance {
  public:
    explicit FileMaintenance(MaintenanceSettings settings) : settings_(std::move(settings)) {}

    [[nodiscard]] boost::asio::any_io_executor thread() const override { return settings_.thread; }

    void upgrade(const std::string& target) override;
    std::string downgrade() override;
    std::string salvage() override;
    bool take_table_back() override;
    std::string find_damage() override;
    void cancel() override;
    void remember_central(
        const std::string& revision,
        const std::string& journal_minimum,
        const std::optional<wire::UserRevisionDirectives>& user
    ) override;
    void set_hold(bool on_hold) override;
    [[nodiscard]] bool is_missing() const override;
    [[nodiscard]] bool is_whole_copy() const override;
    [[nodiscard]] std::string upgrade_target(
        const std::string& current, const std::string& central_revision
    ) const override;
    void request_restart() override;

  private:
    MaintenanceSettings settings_;
    journal::DamageCheck check_;
    std::atomic<bool> cancelled_ = false;
};

}  // namespace tapline::service
