#include "agent/sync/batch_sender.hpp"

#include <tuple>
#include <utility>

#include <boost/asio/experimental/awaitable_operators.hpp>
#include <fmt/format.h>

#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::sync {

namespace asio = boost::asio;

namespace {

/// Central may correct an unsynchronised clock by the sample in the batch. One from before an
/// outage would move its pours by the outage's length.
constexpr std::chrono::seconds max_batch_age{1};
/// Statuses are only for the tap's program, so a longer list isn't worth the memory.
constexpr std::size_t max_quarantined_marks = 5'000;
/// Limits the memory of acks that wait for space on the disk.
constexpr std::size_t max_pending_evidence = 2'000;

void add_evidence(journal::AckRecord& record, Seq seq, const std::string& bytes) {
    if (!bytes.empty() && record.evidence.size() < max_pending_evidence) {
        record.evidence.push_back({seq, bytes});
    }
}

Error incomplete_ack(Seq acked_through, Seq last_seq) {
    const std::string text = fmt::format(
        "central acknowledged pours only up to {}, but the batch ends at {}",
        acked_through,
        last_seq
    );
    return {ErrorKind::protocol, "bad_ack", text, "upgrade tapline-central"};
}

}  // namespace

BatchSender::BatchSender(
    const SyncOptions& options, Clock& clock, Store& store, Client& client, Listener& listener
)
    : options_(options), clock_(clock), store_(store), client_(client), listener_(listener) {}

void BatchSender::reset(const Position& cursor) {
    position_ = cursor;
    batch_.reset();
    pending_cursor_.reset();
    pending_ack_.reset();
}

void BatchSender::set_target(const std::string& journal_id, std::int64_t epoch) {
    target_ = pours_target(journal_id, epoch);
    batch_.reset();
}

asio::awaitable<BatchSender::Read> BatchSender::read_batch() {
    if (batch_ && clock_.now_mono() - batch_->read_at <= max_batch_age &&
        batch_->rows <= size_.limits().rows) {
        co_return Read::some_rows;
    }
    batch_ = co_await read_after(position_);
    if (!batch_) {
        co_return Read::nothing;
    }
    co_return batch_->more ? Read::some_rows : Read::all_rows;
}

asio::awaitable<std::optional<BatchSender::EncodedBatch>> BatchSender::read_after(Position position
) {
    const wire::ClockSample now{
        clock_.now_utc().time_since_epoch().count(), options_.upkeep.boot.id()};
    auto work = [position, now, limits = size_.limits(), read_at = clock_.now_mono()](
                    journal::PourLog& log
                ) -> std::optional<EncodedBatch> {
        auto batch = log.next_batch(position.seq, position.hash, limits);
        if (!batch) {
            return std::nullopt;
        }
        batch->clock = now;
        EncodedBatch encoded{
            batch->first_seq,
            {batch->last_seq, batch->hash},
            std::ssize(batch->rows),
            false,
            read_at,
            wire::encode(*batch)};
        encoded.more = batch->last_seq < log.max_seq();
        return encoded;
    };
    co_return co_await store_.with(work);
}

asio::awaitable<BatchSender::Result> BatchSender::send_batch() {
    using asio::experimental::awaitable_operators::operator&&;
    TAPLINE_CHECK(batch_);
    // Each half returns its failure instead of throwing it, which would cancel the other half.
    auto both = post_batch() && persist_and_read_ahead();
    std::tuple<Result, ReadAhead> done = co_await std::move(both);
    Result& result = std::get<Result>(done);
    ReadAhead& ahead = std::get<ReadAhead>(done);
    if (result.answer && result.answer->has_value()) {
        remember_ack(result.answer->value());
        batch_ = std::move(ahead.batch);
    }
    if (!result.failure) {
        result.failure = ahead.failure;
    }
    co_return std::move(result);
}

asio::awaitable<BatchSender::Result> BatchSender::post_batch() {
    Result result{batch_->last.seq, batch_->rows, {}, {}};
    const MonoTime sent_at = clock_.now_mono();
    try {
        test_stop_at("send");
        std::string body = batch_->body;
        result.answer = co_await client_.pours(target_, std::move(body), options_.request_deadline);
        test_stop_at("sent");
    } catch (const Error& failure) {
        result.failure = failure;
        size_.lost(result.rows);
        co_return result;
    }
    if (!result.answer->has_value()) {
        const int status = result.answer->error().status;
        const bool timed_out = status == 408 || status == 504;
        if (timed_out) {
            size_.lost(result.rows);
        }
    } else if (const Seq acked = result.answer->value().acked_through; acked < result.last_seq) {
        result.answer.reset();
        result.failure = incomplete_ack(acked, result.last_seq);
    } else {
        size_.acked(result.rows, clock_.now_mono() - sent_at);
    }
    co_return result;
}

asio::awaitable<BatchSender::ReadAhead> BatchSender::persist_and_read_ahead() {
    ReadAhead ahead;
    try {
        co_await persist();
        if (batch_->more) {
            ahead.batch = co_await read_after(batch_->last);
        }
    } catch (const Error& failure) {
        ahead.failure = failure;
    }
    co_return ahead;
}

void BatchSender::remember_ack(const wire::Ack& ack) {
    const auto was_sent = [this](Seq seq) {
        return seq >= batch_->first_seq && seq <= batch_->last.seq;
    };
    position_ = batch_->last;
    if (!pending_ack_) {
        pending_ack_.emplace().first_seq = batch_->first_seq;
    }
    journal::AckRecord& record = *pending_ack_;
    record.acked_through = position_.seq;
    record.hash = position_.hash;
    record.prunable_through = ack.prunable_through;
    for (const auto& row : ack.quarantined) {
        if (was_sent(row.seq) && record.quarantined.size() < max_quarantined_marks) {
            record.quarantined.push_back(row.seq);
            spdlog::warn(
                "{}: pour {} is in quarantine: {}", options_.file, row.seq, printable(row.code)
            );
        }
    }
    for (const auto& charge : ack.evidence) {
        if (was_sent(charge.seq)) {
            add_evidence(record, charge.seq, charge.bytes);
        }
    }
    add_released(ack.released, ack.prunable_through);
}

void BatchSender::add_released(const std::vector<wire::Released>& released, Seq prunable_through) {
    for (const auto& item : released) {
        if (!pending_ack_) {
            pending_ack_ = {
                position_.seq + 1, position_.seq, position_.hash, {}, {}, prunable_through};
        }
        // Central repeats a release until it hears that we have stored it.
        if (pending_ack_->released.empty() || pending_ack_->released.back().id < item.id) {
            pending_ack_->released.push_back(item);
            // Beyond the cursor, the seq may be that of another copy's pour.
            if (item.seq <= pending_ack_->acked_through) {
                add_evidence(*pending_ack_, item.seq, item.evidence);
            }
        }
    }
}

bool BatchSender::halve_batch() {
    if (!batch_ || !size_.halve(batch_->rows)) {
        return false;
    }
    batch_.reset();
    return true;
}

asio::awaitable<void> BatchSender::move_cursor(Position cursor) {
    batch_.reset();
    position_ = cursor;
    pending_cursor_ = cursor;
    co_await persist_cursor();
}

asio::awaitable<void> BatchSender::persist_cursor() {
    std::function<void(journal::PourLog&)> work = [cursor = *pending_cursor_](journal::PourLog& log
                                                  ) { log.move_cursor(cursor.seq, cursor.hash); };
    const bool stored = co_await write(std::move(work));
    if (stored) {
        pending_cursor_.reset();
    }
}

asio::awaitable<void> BatchSender::persist() {
    if (pending_cursor_) {
        co_await persist_cursor();
    }
    if (pending_cursor_ || !pending_ack_) {
        co_return;
    }
    std::function<void(journal::PourLog&)> work = [ack = *pending_ack_](journal::PourLog& log) {
        test_stop_at("mark");
        test_slow_at("mark");
        log.record_ack(ack);
        test_stop_at("marked");
    };
    const bool stored = co_await write(std::move(work));
    if (stored) {
        pending_ack_.reset();
    }
}

asio::awaitable<bool> BatchSender::write(std::function<void(journal::PourLog&)> work) {
    listener_.write_began();
    try {
        co_await store_.with(std::move(work));
    } catch (const Error& failure) {
        if (failure.kind() != ErrorKind::storage_full) {
            throw;
        }
        listener_.write_found_disk_full(failure);
        co_return false;
    }
    listener_.write_succeeded();
    co_return true;
}

}  // namespace tapline::sync
