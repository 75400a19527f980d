// Runs the doctor's cheap checks while central serves, and stores their results for every reader.
#pragma once

#include <chrono>

#include "central/ops/doctor/backup_audit.hpp"
#include "central/ops/doctor/doctor.hpp"
#include "central/ops/health/idle_taps.hpp"

namespace tapline::central_doctor {

class BackgroundChecks {
  public:
    static constexpr std::chrono::seconds tick{1};

    /// The backups are checked once in each `period`, and the rest in every tenth or while it is
    /// bad. Scope::own_checks and the units are checked at once, and at every tick.
    BackgroundChecks(Scope scope, std::string central_name, std::chrono::seconds period);

    /// Call it every `tick`, from one thread. It blocks, and logs its errors.
    void run_if_due();

  private:
    void with_session(const std::function<void(pg::Session&)>& work);
    void run(pg::Session& session, Report report);
    [[nodiscard]] Report check_service() const;
    void check_first_archive(pg::Session& session, Report& report);
    void store(pg::Session& session, const Report& report) const;

    Scope scope_;
    std::string central_name_;
    std::chrono::seconds period_;
    BackupAudit audit_;
    health::IdleTapFinder idle_taps_;
    std::chrono::steady_clock::time_point due_at_{};
    std::chrono::steady_clock::time_point database_due_at_{};
    std::chrono::steady_clock::time_point activity_due_at_{};
    std::string own_verdicts_;
    std::optional<std::int64_t> first_wal_segment_;
    bool has_warned_ = false;
};

}  // namespace tapline::central_doctor
