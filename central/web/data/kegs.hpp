// A keg on tap, and the estimate of when it will be empty. Pure.
#pragma once

#include <optional>

#include "central/ops/health/when.hpp"

namespace tapline::page {

/// A keg is low if it lasts less than this at the pace of the last day.
inline constexpr std::int64_t keg_warning_s = 6 * health::hour_s;
/// The same for a more recent pace. Six busy hours would empty even a full keg.
inline constexpr std::int64_t keg_rush_warning_s = 2 * health::hour_s;
/// The last hour says nothing about the time beyond one evening.
inline constexpr std::int64_t keg_rush_horizon_s = 8 * health::hour_s;
/// The scale of the gauge if a keg's size is unknown.
inline constexpr std::int64_t usual_keg_ml = 50'000;

struct Keg {
    std::string tap;
    std::string beer;
    std::string bar;
    std::int64_t left_ml = 0;
    std::int64_t day_ml = 0;  ///< poured in the last 24 hours
    health::When last_pour;
    std::string id{};
    /// nullopt: it isn't empty, and nobody drinks from it.
    std::optional<std::int64_t> estimate_s{};
    bool is_low = false;       ///< false if it is empty
    std::int64_t size_ml = 0;  ///< 0: not known
    std::string tap_id{};

    [[nodiscard]] std::optional<std::int64_t> lasts_s() const {
        return left_ml <= 0 ? 0 : estimate_s;
    }
};

}  // namespace tapline::page
