#include "agent/journal/pours/witness.hpp"

#include <algorithm>
#include <utility>

#include "agent/journal/file/file_key.hpp"

namespace tapline::journal {

namespace {

/// One is on its way, one is read ahead, and a hello looks at a third.
constexpr std::size_t links_kept = 8;

bool same_cursor(const Identity& one, const Identity& other) {
    return one.journal_id == other.journal_id && one.epoch == other.epoch &&
           one.acked_through == other.acked_through && one.acked_hash == other.acked_hash;
}

}  // namespace

Witness::Witness(std::filesystem::path file, Rows& rows, Cursor& cursor)
    : file_(std::move(file)), rows_(rows), cursor_(cursor), known_(cursor.read()) {}

bool Witness::is_ours() {
    return same_cursor(cursor_.read(), known_);
}

void Witness::check(const ChainPoint& through) {
    const auto identity = cursor_.read();
    if (!same_cursor(identity, known_) || !has(through, identity)) {
        throw replaced_error(file_, "another copy of this journal was written over it");
    }
}

/// What the cursor covers is known by the cursor; a row behind it by its own hash.
bool Witness::has(const ChainPoint& point, const Identity& identity) {
    if (point.seq <= identity.acked_through) {
        return true;
    }
    const auto link = std::find_if(links_.begin(), links_.end(), [&](const Link& one) {
        return one.last == point;
    });
    auto hash = link != links_.end() ? link->before : identity.acked_hash;
    const Seq after = link != links_.end() ? point.seq - 1 : identity.acked_through;
    Seq last = 0;
    rows_.read(after, point.seq, [&](RawPour&& pour) {
        hash = next_hash(hash, pour);
        last = pour.seq;
        return true;
    });
    return last == point.seq && hash == point.hash;
}

void Witness::read(const RowHash& before, const ChainPoint& last) {
    links_.push_back({before, last});
    if (links_.size() > links_kept) {
        links_.pop_front();
    }
}

}  // namespace tapline::journal
