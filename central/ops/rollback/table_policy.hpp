// What a rollback by restore does with each of tapline's own tables. carry_records.hpp copies by
// this list, and lost_decisions.hpp reports by it. A test compares it with the catalog.
#pragma once

#include <span>
#include <string_view>

namespace tapline::change {

enum class OnRestore {
    keep_backup,  ///< Newer rows are lost, and reported if the policy has a `loss`.
    replace,      ///< The live rows replace the backup's.
    merge,        ///< New rows are added and others updated, because kept rows refer to them.
    clear,
    history,      ///< New rows are added before the pours (carrier.hpp).
    with_pours,   ///< Rows come along only with their money (carrier.hpp).
    with_grants,  ///< Rows stand for privileges, and go where those go (carry_access.hpp).
};

/// Reports live rows that the restored database lacks after all carrying. Apart from `name`, the
/// texts are SQL about one row.
struct LossPolicy {
    std::string_view name{};  ///< for --lose; empty if nothing is reported
    std::string_view key{};
    std::string_view made_at{};
    std::string_view description{};
    std::string_view who = "who";
    std::string_view pour_id = "NULL";
    std::string_view filter = "true";  ///< $1 has the ids of the steps that may have written rows
    bool alters_receipts = false;
    /// The rows only configure tapline, so they are no loss if the backup is from before its setup.
    bool is_setting = false;
};

struct TablePolicy {
    const char* table;
    OnRestore action;
    /// For `replace`, which rows `t`. $1 has the journals that resend their pours.
    std::string_view filter = "true";
    /// For `merge`, the columns to update, separated by spaces; empty for all.
    std::string_view columns{};
    LossPolicy loss{};
};

/// In the order of their foreign keys.
[[nodiscard]] std::span<const TablePolicy> table_policies();

/// Data that is reported as a whole if the backup is from before tapline's installation.
struct FeatureLoss {
    const char* name;  ///< for --lose
    const char* table;
    const char* filter = "true";
};

[[nodiscard]] std::span<const FeatureLoss> feature_losses();

}  // namespace tapline::change
