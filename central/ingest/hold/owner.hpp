// Who owns a hold. tapline.hold has no column for that, so it is encoded in `reason`, in the form
// that every release reads. Pure.
#pragma once

#include <optional>
#include <string>

namespace tapline::hold {

struct Owner {
    std::optional<std::string> change_id{};  ///< nullopt for an operator's own hold

    bool operator==(const Owner&) const = default;
};

/// Returns the value to store. A change's hold is stored as "change c0007". If an operator's reason
/// looks like that, it is escaped with a trailing space.
[[nodiscard]] std::string encode_reason(const Owner& owner, const std::string& reason = {});

struct DecodedReason {
    Owner owner;
    std::string reason;  ///< only for people
};

[[nodiscard]] DecodedReason decode_reason(const std::string& stored);

}  // namespace tapline::hold
