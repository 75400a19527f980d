#include "agent/journal/pours/batch_builder.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "common/wire/row_size.hpp"

namespace tapline::journal {

namespace {

/// What a batch needs besides its rows: names, hashes, and the clock notes of a dozen boots.
constexpr std::size_t envelope_bytes = 4096;
/// {"first":9007199254740992,"last":9007199254740992},
constexpr std::size_t absent_bytes = 56;
/// [9007199254740992,""], and the padding of base64.
constexpr std::size_t evidence_frame_bytes = 26;
/// A row over the limit keeps this much of each long value, then less.
constexpr std::size_t longest_kept = 4096;

struct Cutter {
    std::size_t longest;

    void operator()(Text& text) const { text.bytes.resize(std::min(text.bytes.size(), longest)); }

    void operator()(Blob& blob) const { blob.bytes.resize(std::min(blob.bytes.size(), longest)); }

    template <typename Other>
    void operator()(Other&) const {}
};

std::size_t cut_to(RawPour& pour, std::size_t limit) {
    auto bytes = wire::encoded_size(pour);
    for (auto longest = longest_kept; bytes > limit && longest > 0; longest /= 2) {
        for (auto& column : pour.columns) {
            std::visit(Cutter{longest}, column.value);
        }
        bytes = wire::encoded_size(pour);
    }
    return bytes;
}

}  // namespace

BatchBuilder::BatchBuilder(
    Seq after,
    const RowHash& previous,
    const BatchLimits& limits,
    std::vector<wire::ChargeEvidence> evidence
)
    : limits_(limits), next_(after + 1), bytes_(envelope_bytes), evidence_(std::move(evidence)) {
    batch_.first_seq = after + 1;
    batch_.prev_hash = previous;
    batch_.hash = previous;
}

void BatchBuilder::take(RawPour&& pour, std::size_t bytes) {
    if (pour.seq > next_) {
        batch_.absent.push_back({next_, pour.seq - 1});
    }
    bytes_ += bytes;
    next_ = pour.seq + 1;
    batch_.last_seq = pour.seq;
    batch_.rows.push_back(std::move(pour));
}

/// The pour itself is cut only when it is too large without them.
void BatchBuilder::leave_out_large(RawPour& pour, std::size_t limit) {
    const auto all = pour.more.size();
    while (!pour.more.empty() && wire::encoded_size(pour) > limit) {
        if (on_oversized_ && pour.more.size() == all) {
            on_oversized_(pour);
        }
        std::size_t bytes = 0;
        auto largest = pour.more.begin();
        for (auto column = pour.more.begin(); column != pour.more.end(); ++column) {
            const auto size = wire::encoded_size({0, {*column}});
            if (size > bytes) {
                bytes = size;
                largest = column;
            }
        }
        if (!left_out_) {
            left_out_ = LeftOut{pour.seq, largest->name, bytes};
        }
        pour.more.erase(largest);
    }
}

bool BatchBuilder::add(RawPour&& pour) {
    const auto rows = static_cast<std::int64_t>(batch_.rows.size());
    const bool hole = pour.seq > next_;
    const auto limit = static_cast<std::size_t>(std::max<std::int64_t>(limits_.bytes, 0));
    constexpr auto beside = envelope_bytes + absent_bytes + 1;
    leave_out_large(pour, limit > beside ? limit - beside : 0);
    const auto bytes = wire::encoded_size(pour) + 1 + (hole ? absent_bytes : 0);
    const bool too_much = bytes_ + bytes > limit;
    const auto charge =
        std::ranges::lower_bound(evidence_, pour.seq, {}, &wire::ChargeEvidence::seq);
    const bool resent = charge != evidence_.end() && charge->seq == pour.seq;
    const auto all_bytes =
        bytes + (resent ? charge->bytes.size() * 4 / 3 + evidence_frame_bytes : 0);
    const bool full =
        rows >= limits_.rows || (hole && batch_.absent.size() >= wire::max_absent_ranges);
    if (rows > 0 && (full || bytes_ + all_bytes > limit || batch_.truncated)) {
        return false;
    }
    before_last_ = batch_.hash;
    batch_.hash = next_hash(batch_.hash, pour);
    if (too_much) {
        cut_to(pour, limit > envelope_bytes ? limit - envelope_bytes : 0);
        batch_.truncated = true;
    }
    if (resent) {
        batch_.evidence.push_back(*charge);
    }
    take(std::move(pour), all_bytes);
    return !batch_.truncated;
}

std::optional<wire::Batch> BatchBuilder::finish() {
    if (batch_.rows.empty()) {
        return std::nullopt;
    }
    return std::move(batch_);
}

}  // namespace tapline::journal
