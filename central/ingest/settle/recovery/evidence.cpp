#include "central/ingest/settle/recovery/evidence.hpp"

#include <algorithm>
#include <array>
#include <cstddef>

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>

#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

constexpr char evidence_format = 1;
constexpr std::size_t evidence_tag_bytes = 12;
constexpr std::size_t usual_evidence_bytes = 80;

const unsigned char* unsigned_bytes(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

void append_varint(std::string& out, std::int64_t number) {
    auto rest = static_cast<std::uint64_t>(number);
    for (; rest >= 0x80; rest >>= 7U) {
        out.push_back(static_cast<char>(rest | 0x80U));
    }
    out.push_back(static_cast<char>(rest));
}

constexpr std::uint8_t not_hex_digit = 16;
constexpr auto hex_digit_values = [] {
    std::array<std::uint8_t, 256> values{};
    values.fill(not_hex_digit);
    for (std::uint8_t value = 0; value < not_hex_digit; ++value) {
        values[static_cast<std::uint8_t>("0123456789abcdef"[value])] = value;
    }
    return values;
}();

/// This runs for every pour, so it avoids unpredictable branches on the digits.
std::optional<std::array<char, 16>> pack_uuid(std::string_view key) {
    if (key.size() != 36 || key[8] != '-' || key[13] != '-' || key[18] != '-' || key[23] != '-') {
        return std::nullopt;
    }
    constexpr std::array<std::uint8_t, 16> offsets{
        0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34};
    std::array<char, 16> bytes{};
    unsigned all_digits = 0;
    for (std::size_t i = 0; i < bytes.size(); ++i) {
        const unsigned char* digits = unsigned_bytes(key) + offsets[i];
        const unsigned high = hex_digit_values[digits[0]];
        const unsigned low = hex_digit_values[digits[1]];
        all_digits |= high | low;
        bytes[i] = static_cast<char>(high << 4U | low);
    }
    return all_digits < not_hex_digit ? std::optional(bytes) : std::nullopt;
}

void append_packed_key(std::string& out, std::string_view key) {
    if (const auto uuid = pack_uuid(key)) {
        append_varint(out, 0);
        out.append(uuid->data(), uuid->size());
    } else {
        append_varint(out, static_cast<std::int64_t>(key.size()) + 1);
        out.append(key);
    }
}

/// Reads an authenticated body. Reading past its end yields zeros and empty keys.
class EvidenceReader {
  public:
    explicit EvidenceReader(std::string_view body) : rest_(body) {}

    std::int64_t number() {
        std::uint64_t value = 0;
        for (unsigned shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
            const auto byte = static_cast<std::uint8_t>(take(1).front());
            value |= std::uint64_t{byte & 0x7FU} << shift;
            if (byte < 0x80) {
                break;
            }
        }
        return static_cast<std::int64_t>(value);
    }

    std::string key() {
        const auto prefix = static_cast<std::size_t>(number());
        if (prefix > 0 || rest_.empty()) {
            return std::string(take(prefix - 1));
        }
        std::array<std::uint8_t, 16> uuid{};
        const std::string_view bytes = take(uuid.size());
        std::copy_n(unsigned_bytes(bytes), bytes.size(), uuid.begin());
        return uuid_text(uuid);
    }

  private:
    std::string_view take(std::size_t size) {
        const std::string_view taken = rest_.substr(0, size);
        rest_.remove_prefix(taken.size());
        return taken;
    }

    std::string_view rest_;
};

}  // namespace

EvidenceSigner::EvidenceSigner(std::string_view secret) : context_(nullptr, EVP_MAC_CTX_free) {
    const std::unique_ptr<EVP_MAC, void (*)(EVP_MAC*)> hmac(
        EVP_MAC_fetch(nullptr, OSSL_MAC_NAME_HMAC, nullptr), EVP_MAC_free
    );
    TAPLINE_CHECK(hmac != nullptr);
    context_.reset(EVP_MAC_CTX_new(hmac.get()));
    std::string digest = "SHA256";
    const std::array parameters{
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest.data(), 0),
        OSSL_PARAM_construct_end()};
    const bool ok =
        context_ != nullptr &&
        EVP_MAC_init(context_.get(), unsigned_bytes(secret), secret.size(), parameters.data()) == 1;
    TAPLINE_CHECK(ok);
}

std::string EvidenceSigner::tag_of(
    std::string_view journal_id, const RowHash& row_hash, std::string_view body
) {
    EVP_MAC_CTX* context = context_.get();
    std::array<unsigned char, 32> tag{};
    std::size_t size = 0;
    // Without a key, init reuses the previous one, which saves hashing it for every pour.
    const bool ok = EVP_MAC_init(context, nullptr, 0, nullptr) == 1 &&
                    EVP_MAC_update(context, unsigned_bytes(journal_id), journal_id.size()) == 1 &&
                    EVP_MAC_update(context, row_hash.data(), row_hash.size()) == 1 &&
                    EVP_MAC_update(context, unsigned_bytes(body), body.size()) == 1 &&
                    EVP_MAC_final(context, tag.data(), &size, tag.size()) == 1;
    TAPLINE_CHECK(ok);
    return {tag.begin(), tag.begin() + evidence_tag_bytes};
}

std::string EvidenceSigner::sign(
    std::string_view journal_id, const RowHash& row_hash, const FirstCharge& charge
) {
    std::string evidence;
    evidence.reserve(usual_evidence_bytes);
    evidence.push_back(evidence_format);
    append_varint(evidence, charge.volume_ml);
    append_varint(evidence, charge.amount_cents);
    append_varint(evidence, charge.price_cents_per_liter);
    append_varint(evidence, charge.flags);
    append_packed_key(evidence, charge.guest_id);
    append_packed_key(evidence, charge.keg_id);
    append_packed_key(evidence, charge.visit_id);
    if (evidence.size() + evidence_tag_bytes > wire::max_evidence_bytes) {
        return {};
    }
    evidence += tag_of(journal_id, row_hash, evidence);
    return evidence;
}

std::optional<FirstCharge> EvidenceSigner::verify(
    std::string_view journal_id, const RowHash& row_hash, std::string_view evidence
) {
    if (evidence.size() <= evidence_tag_bytes || evidence.front() != evidence_format) {
        return std::nullopt;
    }
    const std::string_view body = evidence.substr(0, evidence.size() - evidence_tag_bytes);
    const std::string tag = tag_of(journal_id, row_hash, body);
    if (CRYPTO_memcmp(tag.data(), evidence.data() + body.size(), tag.size()) != 0) {
        return std::nullopt;
    }
    EvidenceReader reader(body.substr(1));
    FirstCharge charge;
    charge.volume_ml = reader.number();
    charge.amount_cents = reader.number();
    charge.price_cents_per_liter = reader.number();
    charge.flags = static_cast<Flags>(reader.number());
    charge.guest_id = reader.key();
    charge.keg_id = reader.key();
    charge.visit_id = reader.key();
    return charge;
}

}  // namespace tapline::settle
