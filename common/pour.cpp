#include "common/pour.hpp"

#include <algorithm>
#include <array>
#include <cmath>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/salvage_note.hpp"
#include "common/strings.hpp"
#include "common/time_value.hpp"

namespace tapline {

namespace {

constexpr std::int64_t max_duration_ms = 24LL * 60 * 60 * 1000;
constexpr std::size_t max_data_bytes = 64 * 1024;
/// As much of a note as an operator reads in a list; the row has all of it.
constexpr std::size_t max_note_bytes = 400;

using Verdict = std::optional<Rejection>;

Rejection reject(std::string code, std::string detail) {
    return Rejection{std::move(code), std::move(detail)};
}

std::string_view kind_of(const Value& value) noexcept {
    static constexpr std::array<std::string_view, 5> names{
        "NULL", "an integer", "a real", "text", "a blob"};
    return names[value.index()];
}

/// Text that PostgreSQL can hold: valid UTF-8 without NUL.
Verdict take_text(
    const Value& value, std::string_view column, std::string_view stem, std::string& out
) {
    const auto* text = std::get_if<Text>(&value);
    if (text == nullptr) {
        return reject(
            fmt::format("{}_not_text", stem), fmt::format("{} is {}", column, kind_of(value))
        );
    }
    if (text->bytes.find('\0') != std::string::npos) {
        return reject("nul_byte", fmt::format("{} holds a NUL byte", column));
    }
    if (!is_valid_utf8(text->bytes)) {
        return reject("invalid_utf8", fmt::format("{} isn't UTF-8", column));
    }
    out = text->bytes;
    return std::nullopt;
}

std::size_t count_chars(std::string_view utf8) noexcept {
    return static_cast<std::size_t>(std::count_if(utf8.begin(), utf8.end(), [](char c) {
        return !continues_character(c);
    }));
}

Verdict take_optional_text(
    const RawPour& pour, std::string_view column, std::optional<std::string>& out
) {
    const auto* value = pour.find(column);
    if (value == nullptr) {
        return std::nullopt;
    }
    std::string text;
    if (auto verdict = take_text(*value, column, column, text)) {
        return verdict;
    }
    out = std::move(text);
    return std::nullopt;
}

Verdict take_client_tx_id(const RawPour& pour, CleanPour& clean) {
    const auto* value = pour.find("client_tx_id");
    if (value == nullptr) {
        return reject("id_missing", "client_tx_id is NULL");
    }
    if (auto verdict = take_text(*value, "client_tx_id", "id", clean.client_tx_id)) {
        return verdict;
    }
    if (clean.client_tx_id.empty()) {
        return reject("id_empty", "client_tx_id is an empty text");
    }
    const auto chars = count_chars(clean.client_tx_id);
    if (chars > max_client_tx_id_chars) {
        return reject(
            "id_too_long",
            fmt::format(
                "client_tx_id has {} characters; the limit is {}", chars, max_client_tx_id_chars
            )
        );
    }
    return std::nullopt;
}

Verdict take_card_uid(const RawPour& pour, CleanPour& clean) {
    const auto* value = pour.find("card_uid");
    if (value == nullptr) {
        return std::nullopt;
    }
    if (auto verdict = take_text(*value, "card_uid", "card", clean.card_uid)) {
        return verdict;
    }
    const auto chars = count_chars(clean.card_uid);
    if (chars > max_card_uid_chars) {
        return reject(
            "card_too_long",
            fmt::format("card_uid has {} characters; the limit is {}", chars, max_card_uid_chars)
        );
    }
    return std::nullopt;
}

Verdict take_tap_id(const RawPour& pour, CleanPour& clean) {
    const auto* value = pour.find("tap_id");
    if (value == nullptr) {
        return reject("tap_missing", "tap_id is NULL");
    }
    const auto* number = std::get_if<std::int64_t>(value);
    if (number == nullptr) {
        return reject("tap_not_integer", fmt::format("tap_id is {}", kind_of(*value)));
    }
    // taps.tap_id is PostgreSQL's integer, 4 bytes.
    if (*number < 0 || *number > INT32_MAX) {
        return reject("tap_out_of_range", fmt::format("tap_id is {}", *number));
    }
    clean.tap_id = *number;
    return std::nullopt;
}

Verdict take_volume(const RawPour& pour, CleanPour& clean) {
    const auto* value = pour.find("volume_ml");
    if (value == nullptr) {
        return reject("volume_missing", "volume_ml is NULL");
    }
    const auto volume_ml = whole_number(value);
    if (!volume_ml) {
        const auto* text = std::get_if<Text>(value);
        const std::string shown = text != nullptr ? ": " + printable(text->bytes, 80) : "";
        return reject(
            "volume_not_integer", fmt::format("volume_ml is {}{}", kind_of(*value), shown)
        );
    }
    if (*volume_ml < 0) {
        return reject("volume_negative", fmt::format("volume_ml is {}", *volume_ml));
    }
    if (*volume_ml > max_volume_ml) {
        return reject(
            "volume_too_large",
            fmt::format("volume_ml is {}, more than {}", *volume_ml, max_volume_ml)
        );
    }
    clean.volume_ml = *volume_ml;
    return std::nullopt;
}

/// `read` returns nullopt for a value that it can't use.
auto read_optional(const RawPour& pour, std::string_view column, CleanPour& clean, const auto& read)
    -> decltype(read(Value())) {
    const Value* value = pour.find(column);
    if (value == nullptr) {
        return std::nullopt;
    }
    auto result = read(*value);
    clean.has_unreadable_value = clean.has_unreadable_value || !result;
    return result;
}

auto number_up_to(std::int64_t most) {
    return [most](const Value& value) {
        const auto number = whole_number(&value);
        return number >= 0 && number <= most ? number : std::nullopt;
    };
}

void read_optional_values(const RawPour& pour, CleanPour& clean) {
    clean.tail_volume_ml =
        read_optional(pour, "tail_volume_ml", clean, number_up_to(clean.volume_ml)).value_or(0);
    // Money is never rounded: 4.5 is more likely a price in another unit.
    clean.price_cents = read_optional(pour, "price_cents", clean, [](const Value& value) {
        return std::holds_alternative<double>(value) ? std::nullopt
                                                     : number_up_to(max_price_cents)(value);
    });
    clean.has_unreadable_price = !clean.price_cents && pour.find("price_cents") != nullptr;
    clean.short_id = read_optional(pour, "short_id", clean, [](const Value& value) {
        std::string text;
        return take_text(value, "short_id", "short_id", text) ? std::nullopt : std::optional(text);
    });
    read_times(pour, clean);
}

/// gen3 kept a whole pour as JSON text in `data`; its fields stand where the columns are NULL.
std::expected<RawPour, Rejection> unfold_data(const RawPour& pour, const Value& data) {
    const auto* text = std::get_if<Text>(&data);
    if (text == nullptr || text->bytes.size() > max_data_bytes) {
        return std::unexpected(reject(
            "data_invalid",
            fmt::format("data is {}; it must be text of at most 64 KiB", kind_of(data))
        ));
    }
    const auto json = try_parse_json(text->bytes);
    if (!json.is_object()) {
        return std::unexpected(reject("data_invalid", "data isn't the JSON object of a pour"));
    }
    static constexpr std::array<std::string_view, 7> fields{
        "card_uid", "client_tx_id", "end_ts", "price_cents", "start_ts", "tap_id", "volume_ml"};
    RawPour unfolded = pour;
    for (const auto field : fields) {
        const auto member = json.find(std::string(field));
        if (member == json.end() || member->is_null() || pour.find(field) != nullptr) {
            continue;
        }
        Value value;
        if (member->is_number_unsigned() && member->get<std::uint64_t>() > INT64_MAX) {
            value = static_cast<double>(member->get<std::uint64_t>());
        } else if (member->is_number_integer()) {
            value = member->get<std::int64_t>();
        } else if (member->is_number_float()) {
            value = member->get<double>();
        } else if (member->is_string()) {
            value = Text{member->get<std::string>()};
        } else {
            return std::unexpected(reject(
                "data_invalid", fmt::format("{} in data is neither text nor a number", field)
            ));
        }
        unfolded.columns.push_back(Column{std::string(field), std::move(value)});
    }
    return unfolded;
}

Verdict take_all(const RawPour& pour, CleanPour& clean) {
    using Taker = Verdict (*)(const RawPour&, CleanPour&);
    static constexpr std::array<Taker, 4> takers{
        take_client_tx_id, take_card_uid, take_tap_id, take_volume};
    for (const auto taker : takers) {
        if (auto verdict = taker(pour, clean)) {
            return verdict;
        }
    }
    read_optional_values(pour, clean);
    return take_optional_text(pour, "legacy_status", clean.legacy_status);
}

}  // namespace

const Value* RawPour::find(std::string_view name) const noexcept {
    for (const auto& column : columns) {
        if (column.name == name) {
            return std::holds_alternative<std::monostate>(column.value) ? nullptr : &column.value;
        }
    }
    return nullptr;
}

std::optional<std::int64_t> whole_number(const Value* value) noexcept {
    if (const auto* integer = std::get_if<std::int64_t>(value)) {
        return *integer;
    }
    const auto* real = std::get_if<double>(value);
    if (real == nullptr || std::isnan(*real)) {
        return std::nullopt;
    }
    constexpr double beyond_any_limit = 1e18;
    const double bounded = std::clamp(*real, -beyond_any_limit, beyond_any_limit);
    return std::llround(bounded < 0 ? std::floor(bounded) : bounded);
}

void read_times(const RawPour& pour, CleanPour& clean) {
    clean.duration_ms = read_optional(pour, "duration_ms", clean, number_up_to(max_duration_ms));
    clean.recorded_us = read_optional(pour, "recorded_at", clean, [](const Value& value) {
        return lacks_offset(value) ? std::nullopt : read_time_us(value);
    });
    clean.start_us = read_optional(pour, "start_ts", clean, read_time_us);
    clean.end_us = read_optional(pour, "end_ts", clean, read_time_us);
    const bool local_start = clean.start_us && lacks_offset(*pour.find("start_ts"));
    const bool local_end = clean.end_us && lacks_offset(*pour.find("end_ts"));
    if (!clean.recorded_us) {
        clean.lacks_offset = local_start || (local_end && !clean.start_us);
        return;
    }
    // Two local times still tell how long the pour took.
    const std::int64_t length_us = local_start && local_end ? *clean.end_us - *clean.start_us : -1;
    if (local_start) {
        const bool has_length =
            !clean.duration_ms && length_us >= 0 && length_us <= max_duration_ms * 1'000;
        clean.start_us = has_length ? std::optional(*clean.recorded_us - length_us) : std::nullopt;
    }
    if (local_end) {
        clean.end_us.reset();
    }
}

CheckedPour check_pour(const RawPour& pour) {
    if (const auto* note = pour.find(salvage_column); note != nullptr) {
        const auto* text = std::get_if<Text>(note);
        return std::unexpected(reject(
            std::string(salvaged_code),
            text == nullptr ? std::string() : text->bytes.substr(0, max_note_bytes)
        ));
    }
    CleanPour clean;
    clean.seq = pour.seq;
    Verdict verdict;
    if (const auto* data = pour.find("data"); data != nullptr) {
        auto unfolded = unfold_data(pour, *data);
        if (!unfolded) {
            return std::unexpected(std::move(unfolded.error()));
        }
        verdict = take_all(*unfolded, clean);
    } else {
        verdict = take_all(pour, clean);
    }
    if (verdict) {
        return std::unexpected(std::move(*verdict));
    }
    return clean;
}

}  // namespace tapline
