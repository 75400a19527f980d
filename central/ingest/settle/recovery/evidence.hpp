// The evidence of a charge, which an ack leaves in the journal. Pure.
//
// Format 1: the byte 1; volume, amount, price and flags as unsigned LEB128; the keys of guest, keg
// and visit; the first 12 bytes of HMAC-SHA-256(journal id, row hash, all the preceding bytes).
// A key is the number 0 and the 16 bytes of a UUID, or its length + 1 and its text.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <openssl/types.h>

#include "central/ingest/settle/core/flags.hpp"
#include "common/row_hash.hpp"

namespace tapline::settle {

/// How a pour was charged when it was first settled.
struct FirstCharge {
    std::string guest_id;
    std::string keg_id;
    std::string visit_id;  ///< empty if there was no visit, or if it is no longer known
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;
    std::int64_t price_cents_per_liter = 0;
    Flags flags = 0;

    bool operator==(const FirstCharge&) const = default;
};

/// Signs and verifies evidence. It isn't thread-safe.
class EvidenceSigner {
  public:
    explicit EvidenceSigner(std::string_view secret);

    /// Returns "" if the keys are too long for wire::max_evidence_bytes.
    [[nodiscard]] std::string sign(
        std::string_view journal_id, const RowHash& row_hash, const FirstCharge& charge
    );

    /// Returns nullopt unless `evidence` was signed with this secret for this journal and row.
    [[nodiscard]] std::optional<FirstCharge> verify(
        std::string_view journal_id, const RowHash& row_hash, std::string_view evidence
    );

  private:
    [[nodiscard]] std::string tag_of(
        std::string_view journal_id, const RowHash& row_hash, std::string_view body
    );

    std::unique_ptr<EVP_MAC_CTX, void (*)(EVP_MAC_CTX*)> context_;
};

}  // namespace tapline::settle
