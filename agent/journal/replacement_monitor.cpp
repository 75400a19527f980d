#include "agent/journal/replacement_monitor.hpp"

#include <thread>

#include "agent/journal/file/split_file_detector.hpp"
#include "common/spdlog.hpp"

namespace tapline::journal {

ReplacementMonitor::ReplacementMonitor(
    const OpenJournal& journal, std::filesystem::path name, std::optional<FileKey> key
)
    : database_(journal.database),
      rows_(journal.rows),
      cursor_(journal.cursor),
      witness_(journal.witness),
      name_(std::move(name)),
      files_(database_, key),
      unsent_(database_, rows_, files_) {}

FileState ReplacementMonitor::poll() {
    files_.withdraw_unused_shm();
    const FileSplit split = database_.split();
    if (split == FileSplit::blocks_reads) {
        static_cast<void>(save_unsent(witness_.known().acked_through));
        return FileState::reopen;
    }
    // The other program may reset the -wal under us, and a failed read must not make us leave.
    if (split == FileSplit::blocks_writes && files_.has_its_name()) {
        return files_.should_leave(true) ? FileState::reopen : FileState::draining;
    }
    const Seq acked = cursor_.read().acked_through;
    const Seq newest = rows_.max_seq();
    if (files_.is_still_used()) {
        save_removed(acked);
        return FileState::draining;
    }
    if (files_.lost_wal() && files_.has_its_name()) {
        static_cast<void>(unsent_.renew(acked));
    }
    if (checkpoint_ && files_.others_need_checkpoint()) {
        try {
            checkpoint_();
        } catch (const Error&) {  // NOLINT(bugprone-empty-catch): the next one reports it
        }
    }
    const bool gone = !key_of(database_.file());
    const bool lost = gone || files_.lost_journal();
    // `rm` takes the files one by one, so the journal may have gone since the first check.
    if (lost && files_.is_still_used()) {
        save_removed(acked);
        return FileState::draining;
    }
    if (sends_last_pours(acked)) {
        return FileState::draining;
    }
    if (gone) {
        // The syncer may be waiting for central, and a kill meanwhile would lose the file.
        static_cast<void>(save_unsent(acked));
    }
    if (lost || !witness_.is_ours() || newest < acked || files_.should_leave(newest == acked) ||
        follows_link(newest == acked)) {
        return FileState::reopen;
    }
    return FileState::in_place;
}

std::string ReplacementMonitor::save_unsent(Seq acked) {
    std::string copy = unsent_.save(acked);
    finish_checkpoint_of_removed_wal();
    return copy;
}

/// A reader, such as our own damage check, lets a checkpoint copy only some pages. Once the
/// removed -wal is closed, the file would then be damaged.
void ReplacementMonitor::finish_checkpoint_of_removed_wal() {
    constexpr int max_tries = 20;
    constexpr std::chrono::milliseconds pause{100};
    if (!checkpoint_ || !files_.others_need_checkpoint() || database_.split() != FileSplit::none) {
        return;
    }
    try {
        for (int tries = 0; tries < max_tries; ++tries) {
            checkpoint_();
            if (const auto index = database_.wal_index(); !index || index->copied >= index->pages) {
                return;
            }
            std::this_thread::sleep_for(pause);
        }
    } catch (const Error& error) {
        // The next opening checks the file, and salvages it if need be.
        spdlog::warn("the removed -wal can't be copied back: {}", error.what());
    }
}

void ReplacementMonitor::save_removed(Seq acked) {
    const std::string copy = unsent_.renew(acked);
    if (!std::exchange(removal_logged_, true)) {
        spdlog::error(
            "{}: it was replaced or removed, and the tap's program still pours into the old "
            "file. The agent sends pours from the old file until that program is restarted. "
            "Run `sudo tapline-agent status` before you restart it{}{}",
            database_.file().string(),
            copy.empty() ? "" : ". The pours that central doesn't have yet are also in ",
            copy
        );
    }
}

/// The tap has closed a removed file. Its last pours would otherwise stay in the saved copy,
/// which somebody has to send by hand.
bool ReplacementMonitor::sends_last_pours(Seq acked) {
    constexpr std::chrono::seconds time_to_send{10};
    if (!removal_logged_ || !files_.lost_all_names() || rows_.max_seq() <= acked) {
        return false;
    }
    const auto now = std::chrono::steady_clock::now();
    if (!closed_by_tap_at_) {
        closed_by_tap_at_ = now;
        try {
            static_cast<void>(save_unsent(acked));  // a kill meanwhile would lose the file
        } catch (const Error&) {  // NOLINT(bugprone-empty-catch): renew() reports it
        }
        spdlog::info(
            "{}: the tap's program has closed the old file; sending its last pours",
            database_.file().string()
        );
    }
    static_cast<void>(unsent_.renew(acked));  // tries again if the copy failed
    return now - *closed_by_tap_at_ < time_to_send;
}

/// Nobody would send the pours that stay in the old file, so those go first.
bool ReplacementMonitor::follows_link(bool all_sent) {
    if (!files_.is_left_behind_by(name_)) {
        return false;
    }
    if (!all_sent && !std::exchange(link_logged_, true)) {
        spdlog::error(
            "{} now points to another journal. The agent switches to that journal once central "
            "has all pours of {}",
            name_.string(),
            database_.file().string()
        );
    }
    return all_sent;
}

}  // namespace tapline::journal
