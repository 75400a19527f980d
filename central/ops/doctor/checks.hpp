// The groups of the doctor's checks. Private to this folder.
#pragma once

#include "central/ops/doctor/doctor.hpp"

namespace tapline::central_doctor {

inline constexpr const char* doctor_application = "tapline doctor";

/// What the checks of this machine need from the database.
struct DatabaseFacts {
    health::State state;
    std::int64_t clock_offset_ms = 0;
    std::string data_directory;  ///< empty unless it is on this machine and this role may see it
};

/// Returns nullopt if the database can't be reached, or the gate refuses it.
[[nodiscard]] std::optional<DatabaseFacts> check_database(const Scope& scope, Report& report);

// `serve` runs these too.
void check_locale(pg::Session& session, Report& report);
void check_indexes(pg::Session& session, Report& report);
void check_hosts(const pg::DatabaseUrl& url, Report& report);
void check_backup_setup(const Scope& scope, Report& report);
void check_equipment(const Scope& scope, const std::optional<DatabaseFacts>& facts, Report& report);

void check_records(const Scope& scope, const std::optional<DatabaseFacts>& facts, Report& report);
void check_machine(const Scope& scope, const std::optional<DatabaseFacts>& facts, Report& report);

}  // namespace tapline::central_doctor
