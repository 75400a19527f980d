#include "central/ingest/settle/quarantine/repair.hpp"

#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <utility>

#include "common/salvage_note.hpp"

namespace tapline::settle {

namespace {

void put(RawPour& row, std::string_view name, Value value) {
    std::erase_if(row.columns, [&](const Column& column) { return column.name == name; });
    const auto place =
        std::find_if(row.columns.begin(), row.columns.end(), [&](const Column& column) {
            return column.name > name;
        });
    row.columns.insert(place, Column{std::string(name), std::move(value)});
}

/// The same row gets the same id, so that it can't be charged twice.
std::string made_id(const RowHash& hash) {
    return "tapline-" + to_hex(hash);
}

bool storable(const Value& value) {
    const auto* text = std::get_if<Text>(&value);
    return text == nullptr ||
           (is_valid_utf8(text->bytes) && text->bytes.find('\0') == std::string::npos);
}

/// Drops the one of `names` that the validator stumbles over; true when something was dropped.
template <typename Bad>
bool drop(RawPour& row, std::initializer_list<std::string_view> names, Bad bad) {
    const auto is_dropped = [&](const Column& column) {
        return std::ranges::contains(names, column.name) && bad(column.value);
    };
    return std::erase_if(row.columns, is_dropped) > 0;
}

/// True when the row was changed and is worth another look.
bool mend(RawPour& row, const std::string& code, const RowHash& hash) {
    const auto always = [](const Value&) { return true; };
    const auto unstorable = [](const Value& value) { return !storable(value); };
    if (code == salvaged_code) {
        return drop(row, {salvage_column}, always);
    }
    const bool unreadable = code == "invalid_utf8" || code == "nul_byte";
    if (code.starts_with("id_") || (unreadable && drop(row, {"client_tx_id"}, unstorable))) {
        put(row, "client_tx_id", Text{made_id(hash)});
        return true;
    }
    return false;
}

}  // namespace

CheckedPour repair(RawPour row, const RowHash& hash, const Override& instead) {
    if (!instead.card_uid.empty()) {
        put(row, "card_uid", Text{instead.card_uid});
    }
    if (instead.tap_id) {
        put(row, "tap_id", *instead.tap_id);
    }
    if (instead.volume_ml) {
        put(row, "volume_ml", *instead.volume_ml);
    }
    if (instead.new_id) {
        put(row, "client_tx_id", Text{made_id(hash)});
    }
    auto checked = check_pour(row);
    // Each mend takes a column away or sets the id, so there is an end.
    for (int mends = 0; mends < 16; ++mends) {
        if (checked || !mend(row, checked.error().code, hash)) {
            break;
        }
        checked = check_pour(row);
    }
    return checked;
}

}  // namespace tapline::settle
