// Asks systemd for the state of a unit.
#pragma once

#include <chrono>
#include <map>
#include <string>

#include "agent/doctor/look.hpp"

namespace tapline::doctor {

inline constexpr std::chrono::seconds systemd_answer_limit{3};

struct UnitState {
    std::string name;
    std::map<std::string, std::string> properties{};
    std::string error{};  ///< why systemd didn't tell; empty if it did
    bool late = false;

    /// Empty for a property that systemd didn't give.
    [[nodiscard]] std::string operator[](const std::string& property) const;
};

[[nodiscard]] UnitState read_unit(const Look& look, const std::string& name);

}  // namespace tapline::doctor
