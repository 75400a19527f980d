#include <chrono>

#include <boost/locale/utf.hpp>

#include "common/pour.hpp"

namespace tapline {

namespace {

/// A cursor over the characters of a timestamp.
class Scanner {
  public:
    explicit Scanner(std::string_view text) : rest_(text) {}

    [[nodiscard]] bool done() const noexcept { return rest_.empty(); }

    bool skip(char expected) noexcept {
        if (rest_.empty() || rest_.front() != expected) {
            return false;
        }
        rest_.remove_prefix(1);
        return true;
    }

    /// Exactly `digits` digits.
    std::optional<int> number(std::size_t digits) noexcept {
        if (rest_.size() < digits) {
            return std::nullopt;
        }
        int value = 0;
        for (std::size_t i = 0; i < digits; ++i) {
            const char c = rest_[i];
            if (c < '0' || c > '9') {
                return std::nullopt;
            }
            value = value * 10 + (c - '0');
        }
        rest_.remove_prefix(digits);
        return value;
    }

    /// 1–9 digits of a fraction, cut to microseconds.
    std::optional<std::int64_t> fraction_us() noexcept {
        std::int64_t value = 0;
        std::size_t digits = 0;
        while (!rest_.empty() && rest_.front() >= '0' && rest_.front() <= '9') {
            if (digits < 6) {
                value = value * 10 + (rest_.front() - '0');
            }
            ++digits;
            rest_.remove_prefix(1);
        }
        if (digits == 0 || digits > 9) {
            return std::nullopt;
        }
        for (; digits < 6; ++digits) {
            value *= 10;
        }
        return value;
    }

  private:
    std::string_view rest_;
};

std::optional<std::int64_t> date_us(Scanner& scanner) noexcept {
    const auto year = scanner.number(4);
    if (!year || !scanner.skip('-')) {
        return std::nullopt;
    }
    const auto month = scanner.number(2);
    if (!month || !scanner.skip('-')) {
        return std::nullopt;
    }
    const auto day = scanner.number(2);
    if (!day || *year < 1) {
        return std::nullopt;
    }
    const std::chrono::year_month_day date{
        std::chrono::year(*year),
        std::chrono::month(static_cast<unsigned>(*month)),
        std::chrono::day(static_cast<unsigned>(*day))};
    if (!date.ok()) {
        return std::nullopt;
    }
    return std::chrono::sys_days(date).time_since_epoch().count() * 86'400'000'000LL;
}

std::optional<std::int64_t> clock_us(Scanner& scanner) noexcept {
    const auto hour = scanner.number(2);
    if (!hour || *hour > 23 || !scanner.skip(':')) {
        return std::nullopt;
    }
    const auto minute = scanner.number(2);
    if (!minute || *minute > 59) {
        return std::nullopt;
    }
    std::int64_t microseconds = (*hour * 60LL + *minute) * 60'000'000LL;
    if (scanner.skip(':')) {
        const auto second = scanner.number(2);
        if (!second || *second > 59) {
            return std::nullopt;
        }
        microseconds += *second * 1'000'000LL;
        if (scanner.skip('.')) {
            const auto fraction = scanner.fraction_us();
            if (!fraction) {
                return std::nullopt;
            }
            microseconds += *fraction;
        }
    }
    return microseconds;
}

std::optional<std::int64_t> offset_us(Scanner& scanner) noexcept {
    if (scanner.skip('Z')) {
        return 0;
    }
    std::int64_t sign = 1;
    if (scanner.skip('-')) {
        sign = -1;
    } else if (!scanner.skip('+')) {
        return std::nullopt;
    }
    const auto hours = scanner.number(2);
    scanner.skip(':');
    const auto minutes = scanner.number(2);
    if (!hours || !minutes || *hours > 15 || *minutes > 59) {
        return std::nullopt;
    }
    return sign * (*hours * 60LL + *minutes) * 60'000'000LL;
}

}  // namespace

std::optional<std::int64_t> parse_timestamp_us(std::string_view text) noexcept {
    Scanner scanner(text);
    const auto date = date_us(scanner);
    if (!date || !(scanner.skip('T') || scanner.skip(' '))) {
        return std::nullopt;
    }
    const auto clock = clock_us(scanner);
    if (!clock) {
        return std::nullopt;
    }
    const auto offset = offset_us(scanner);
    if (!offset || !scanner.done()) {
        return std::nullopt;
    }
    return *date + *clock - *offset;
}

bool is_valid_utf8(std::string_view bytes) noexcept {
    namespace utf = boost::locale::utf;
    for (auto at = bytes.begin(); at != bytes.end();) {
        // Nearly all text is ASCII, and builds for size don't inline decode().
        if (static_cast<unsigned char>(*at) < 0x80) {
            ++at;
        } else if (!utf::is_valid_codepoint(utf::utf_traits<char>::decode(at, bytes.end()))) {
            return false;
        }
    }
    return true;
}

}  // namespace tapline
