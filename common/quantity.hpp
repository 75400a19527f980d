// Reads the numbers, volumes, durations and money that people type into options, forms, settings
// and revision files. Pure. Each error names the text and what is wrong with it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace tapline {

/// Leading zeros mean nothing.
[[nodiscard]] std::optional<std::int64_t> try_whole_number(std::string_view text);
/// Throws Error{usage, "bad_number"}.
[[nodiscard]] std::int64_t parse_whole_number(std::string_view text);

/// In which people read volumes. What is stored or exported is always in millilitres.
enum class Units { metric, us, imperial };

/// Returns nullopt unless the text is one of those three words.
[[nodiscard]] std::optional<Units> parse_units(std::string_view text);

/// Reads "500", "500ml", "50 cl", "0,5l", "16 US fl oz" or "11 imp gal". Without "US" or "imp",
/// `units` say which gallons, pints and ounces are meant. Throws Error{usage, "bad_number"}.
[[nodiscard]] std::int64_t parse_volume_ml(std::string_view text, Units units = Units::metric);

/// A volume as people read it.
struct Measure {
    std::int64_t value = 0;  ///< in units of the last decimal; 0 only for no volume at all
    std::size_t decimals = 0;
    std::string_view unit;  ///< "ml", "l", "fl oz" or "gal"

    [[nodiscard]] std::string number() const;

    [[nodiscard]] std::string text() const { return number() + " " + std::string(unit); }
};

/// For one pour: millilitres or fluid ounces.
[[nodiscard]] Measure serving_measure(std::int64_t ml, Units units);
/// For kegs and sums: litres or gallons.
[[nodiscard]] Measure bulk_measure(std::int64_t ml, Units units, std::size_t decimals = 2);

/// Reads "500ms", "90s", "20m", "20 min", "1.5h" or "7d", and returns it as a whole number of
/// `unit`. A number without a unit is refused. Throws Error{usage, "time"}.
[[nodiscard]] std::int64_t parse_duration_in(std::chrono::milliseconds unit, std::string_view text);

/// Both ends are allowed. Throws Error{usage, "time"}.
[[nodiscard]] std::chrono::seconds read_duration(
    std::string_view text, std::chrono::seconds least, std::chrono::seconds most
);

/// Reads a duration in the unit that ends a setting's name, as in `heartbeat_s`. Returns nullopt if
/// the name has none, or the text isn't such a duration.
[[nodiscard]] std::optional<std::int64_t> parse_duration_setting(
    std::string_view key, std::string_view text
);

/// Reads "86", "86.4", "86,40" or "4 800", with or without this currency. Throws Error{usage,
/// "bad_amount"}.
[[nodiscard]] std::int64_t parse_cents(std::string_view text, std::string_view currency = "");

/// Rewrites a leading "30.12.2026" as "2026-12-30". Any other text is only trimmed.
[[nodiscard]] std::string with_iso_date(std::string_view text);

/// Exact, in the largest unit that fits: "90s", "2h".
[[nodiscard]] std::string duration_text(std::chrono::milliseconds duration);

}  // namespace tapline
