#include "common/quantity.hpp"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <span>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline {

namespace {

struct QuantityUnit {
    std::string_view names;  ///< separated by spaces
    std::int64_t factor;
};

struct QuantityKind {
    const char* code;
    const char* hint;
    std::span<const QuantityUnit> units;
    bool rounds = false;
};

constexpr QuantityUnit duration_units[] = {
    {"d day days", 86'400'000},
    {"h hour hours", 3'600'000},
    {"min m minute minutes", 60'000},
    {"s sec second seconds", 1'000},
    {"ms", 1}};
constexpr QuantityUnit volume_units[] = {{"l", 1'000}, {"cl", 10}, {"ml", 1}};
constexpr QuantityKind duration_kind{"time", "write 90s, 30min, 2h or 7d", duration_units};
constexpr QuantityKind volume_kind{
    "bad_number", "write 500ml, 0.5l, '16 US fl oz' or '11 imp gal'", volume_units};
// These are in microlitres.
constexpr std::int64_t us_gallon_ul = 3'785'412;
constexpr std::int64_t imperial_gallon_ul = 4'546'090;
constexpr std::int64_t us_ounce_ul = 29'574;
constexpr std::int64_t imperial_ounce_ul = 28'413;
constexpr QuantityUnit customary_units[] = {
    {"usgal usgallon usgallons", us_gallon_ul},
    {"uspt uspint uspints", us_gallon_ul / 8},
    {"usoz usfloz", us_ounce_ul},
    {"impgal impgallon impgallons", imperial_gallon_ul},
    {"imppt imppint imppints", imperial_gallon_ul / 8},
    {"impoz impfloz", imperial_ounce_ul}};
constexpr QuantityKind customary_kind{volume_kind.code, volume_kind.hint, customary_units, true};
constexpr QuantityKind number_kind{"bad_number", "write only digits, such as 12", {}};

bool has_only_digits(std::string_view text) {
    return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

[[noreturn]] void refuse_quantity(
    const QuantityKind& kind, std::string_view text, std::string_view cause
) {
    throw Error(
        ErrorKind::usage,
        kind.code,
        fmt::format("'{}' {}", printable(std::string(text), 40), cause),
        kind.hint
    );
}

std::int64_t unit_factor(const QuantityKind& kind, std::string_view name) {
    for (const QuantityUnit& unit : kind.units) {
        if (std::ranges::contains(split_at(unit.names, ' '), lower_case(name))) {
            return unit.factor;
        }
    }
    return 0;
}

/// Returns it in the kind's smallest unit.
std::int64_t parse_quantity(const QuantityKind& kind, std::string_view text) {
    text = trimmed(text);
    const std::string number(text.substr(0, text.find_first_not_of("0123456789.,")));
    const auto mark = number.find_first_of(".,");
    const std::string whole = number.substr(0, mark);
    const std::string fraction = mark == std::string::npos ? "0" : number.substr(mark + 1);
    // With nine digits, no product overflows.
    if (!has_only_digits(whole) || !has_only_digits(fraction) || whole.size() > 9 ||
        fraction.size() > 3) {
        refuse_quantity(kind, text, "doesn't begin with a number from 0 to 999999999");
    }
    const std::int64_t factor = unit_factor(kind, trimmed(text.substr(number.size())));
    if (factor == 0) {
        refuse_quantity(kind, text, number == text ? "needs a unit" : "has an unknown unit");
    }
    if (fraction.size() == 3 && std::stoll(whole) != 0) {
        refuse_quantity(kind, text, "is ambiguous: its mark may separate thousands or decimals");
    }
    const std::int64_t thousandths = std::stoll(fmt::format("{:0<3}", fraction)) * factor;
    if (thousandths % 1'000 != 0 && !kind.rounds) {
        refuse_quantity(
            kind, text, fmt::format("isn't a whole number of {}", kind.units.back().names)
        );
    }
    return std::stoll(whole) * factor + thousandths / 1'000;
}

Measure measure_in(std::int64_t ml, std::int64_t unit_ul, std::size_t decimals, const char* unit) {
    std::int64_t scaled_ul = std::abs(ml) * 1'000;
    for (std::size_t i = 0; i < decimals; ++i) {
        scaled_ul *= 10;
    }
    const auto value = ml == 0 ? 0 : std::max<std::int64_t>(1, (scaled_ul + unit_ul / 2) / unit_ul);
    return {ml < 0 ? -value : value, decimals, unit};
}

/// The page prints amounts with spaces that don't break.
std::string with_plain_spaces(std::string_view text) {
    std::string plain;
    while (!text.empty()) {
        const bool is_space = take_prefix(text, "\u00A0") || take_prefix(text, "\u202F");
        plain += is_space ? ' ' : text.front();
        text.remove_prefix(is_space ? 0 : 1);
    }
    return plain;
}

/// Leaves "4 80" as it is, which may mean 4.80.
std::string without_thousands_spaces(std::string_view whole) {
    const auto groups = split_at(whole, ' ');
    const auto has_three = [](const std::string& group) { return group.size() == 3; };
    return groups.size() > 1 && groups.front().size() <= 3 &&
                   std::all_of(groups.begin() + 1, groups.end(), has_three)
               ? joined(groups, "")
               : std::string(whole);
}

}  // namespace

std::optional<std::int64_t> try_whole_number(std::string_view text) {
    text = trimmed(text);
    const bool has_plus = take_prefix(text, "+");
    // Released options accept hexadecimal, which nobody types by mistake.
    const bool is_hex = take_prefix(text, "0x") || take_prefix(text, "0X");
    std::int64_t value = 0;
    const char* const end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data(), end, value, is_hex ? 16 : 10);
    const bool is_valid =
        error == std::errc{} && stop == end && (value >= 0 || !(has_plus || is_hex));
    return is_valid ? std::optional(value) : std::nullopt;
}

std::int64_t parse_whole_number(std::string_view text) {
    const auto value = try_whole_number(text);
    if (!value) {
        refuse_quantity(number_kind, text, "isn't a whole number");
    }
    return *value;
}

std::optional<Units> parse_units(std::string_view text) {
    return text == "metric"     ? Units::metric
           : text == "us"       ? Units::us
           : text == "imperial" ? std::optional(Units::imperial)
                                : std::nullopt;
}

std::int64_t parse_volume_ml(std::string_view text, Units units) {
    if (const auto bare_ml = try_whole_number(text)) {
        return *bare_ml;
    }
    const std::string plain = with_plain_spaces(trimmed(text));
    const std::string number = plain.substr(0, plain.find_first_not_of("0123456789.,"));
    std::string unit = plain.substr(number.size());
    std::erase(unit, ' ');
    if (unit_factor(customary_kind, "us" + unit) != 0) {
        if (units == Units::metric) {
            refuse_quantity(volume_kind, text, "may be a US or an imperial measure");
        }
        unit.insert(0, units == Units::us ? "us" : "imp");
    }
    return unit_factor(customary_kind, unit) == 0
               ? parse_quantity(volume_kind, plain)
               : (parse_quantity(customary_kind, number + unit) + 500) / 1'000;
}

std::string Measure::number() const {
    std::string digits = fmt::format("{:0{}}", std::abs(value), decimals + 1);
    digits.insert(digits.size() - decimals, decimals > 0 ? "." : "");
    return (value < 0 ? "-" : "") + digits;
}

Measure serving_measure(std::int64_t ml, Units units) {
    return units == Units::metric
               ? Measure{ml, 0, "ml"}
               : measure_in(ml, units == Units::us ? us_ounce_ul : imperial_ounce_ul, 1, "fl oz");
}

Measure bulk_measure(std::int64_t ml, Units units, std::size_t decimals) {
    return units == Units::metric
               ? measure_in(ml, 1'000'000, decimals, "l")
               : measure_in(
                     ml, units == Units::us ? us_gallon_ul : imperial_gallon_ul, decimals, "gal"
                 );
}

std::int64_t parse_duration_in(std::chrono::milliseconds unit, std::string_view text) {
    const std::int64_t duration_ms = parse_quantity(duration_kind, text);
    if (duration_ms % unit.count() != 0) {
        refuse_quantity(duration_kind, text, "isn't a multiple of " + duration_text(unit));
    }
    return duration_ms / unit.count();
}

std::chrono::seconds read_duration(
    std::string_view text, std::chrono::seconds least, std::chrono::seconds most
) {
    const std::chrono::seconds duration(parse_duration_in(std::chrono::seconds(1), text));
    if (duration < least || duration > most) {
        refuse_quantity(
            duration_kind,
            text,
            fmt::format("isn't a duration from {} to {}", duration_text(least), duration_text(most))
        );
    }
    return duration;
}

std::optional<std::int64_t> parse_duration_setting(std::string_view key, std::string_view text) {
    const std::chrono::milliseconds unit(unit_factor(duration_kind, key.substr(key.rfind('_') + 1))
    );
    if (unit.count() == 0 || key.find("_per_") != std::string_view::npos) {
        return std::nullopt;
    }
    try {
        return parse_duration_in(unit, text);
    } catch (const Error&) {
        return std::nullopt;  // The caller's error names the file and line.
    }
}

std::int64_t parse_cents(std::string_view text, std::string_view currency) {
    const std::string spaced = with_plain_spaces(text);
    std::string_view number = trimmed(spaced);
    if (!take_prefix(number, currency) && number.ends_with(currency)) {
        number.remove_suffix(currency.size());
    }
    number = trimmed(number);
    const auto mark = number.find_first_of(".,");
    const std::string whole = without_thousands_spaces(number.substr(0, mark));
    std::string fraction(mark == std::string_view::npos ? "0" : number.substr(mark + 1));
    if (!has_only_digits(whole) || whole.size() > 8 || !has_only_digits(fraction) ||
        fraction.size() > 2) {
        throw Error(
            ErrorKind::usage,
            "bad_amount",
            fmt::format("'{}' isn't a valid amount", printable(std::string(text), 40)),
            "write it as 86.40, between 0 and 99999999.99; only spaces may separate thousands"
        );
    }
    fraction.resize(2, '0');
    return std::stoll(whole + fraction);
}

std::string with_iso_date(std::string_view text) {
    text = trimmed(text);
    const std::string_view date = text.substr(0, text.find(' '));
    const auto parts = split_at(date, '.');
    if (parts.size() != 3 || parts[2].size() != 4 || !std::ranges::all_of(parts, has_only_digits)) {
        return std::string(text);
    }
    return fmt::format(
        "{}-{:0>2}-{:0>2}{}", parts[2], parts[1], parts[0], text.substr(date.size())
    );
}

std::string duration_text(std::chrono::milliseconds duration) {
    for (const auto& [names, factor] : duration_units) {
        if (duration.count() != 0 && duration.count() % factor == 0) {
            return fmt::format("{}{}", duration.count() / factor, names.substr(0, names.find(' ')));
        }
    }
    return "0s";
}

}  // namespace tapline
