#include "central/ingest/pours/settled_pour.hpp"

#include <fmt/format.h>

#include "common/hex.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"

namespace tapline::pours {

std::string to_string(const ReceiptId& id) {
    return fmt::format("{}.{}.{}", id.journal_id, id.epoch, id.seq);
}

std::optional<ReceiptId> parse_receipt_id(std::string_view text) {
    const auto parts = split_at(text, '.');
    if (parts.size() != 3 || !is_uuid(parts[0])) {
        return std::nullopt;
    }
    const auto epoch = parse_integer<std::int64_t>(parts[1]);
    const auto seq = parse_integer<std::int64_t>(parts[2]);
    if (!epoch || !seq) {
        return std::nullopt;
    }
    return ReceiptId{parts[0], *epoch, *seq};
}

}  // namespace tapline::pours
