#include "central/ingest/hold/owner.hpp"

#include <string_view>

#include "common/strings.hpp"

namespace tapline::hold {

namespace {

constexpr std::string_view change_prefix = "change ";

/// Ignores trailing spaces, so that escaping is reversible for a reason that ends with one.
bool resembles_change(std::string_view text) {
    text = text.substr(0, text.find_last_not_of(' ') + 1);
    return take_prefix(text, change_prefix) && take_prefix(text, "c") && text.size() >= 4 &&
           text.find_first_not_of("0123456789") == std::string_view::npos;
}

}  // namespace

std::string encode_reason(const Owner& owner, const std::string& reason) {
    if (owner.change_id) {
        return std::string(change_prefix) + *owner.change_id;
    }
    return resembles_change(reason) ? reason + ' ' : reason;
}

DecodedReason decode_reason(const std::string& stored) {
    if (!resembles_change(stored)) {
        return {{}, stored};
    }
    if (stored.ends_with(' ')) {
        return {{}, stored.substr(0, stored.size() - 1)};
    }
    return {{stored.substr(change_prefix.size())}, stored};
}

}  // namespace tapline::hold
