#include "central/ops/plan/shared_lock.hpp"

#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

#include <unistd.h>

#include "central/ops/plan/record_database.hpp"
#include "central/ops/plan/reporter.hpp"
#include "common/system/clock.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::change {

class SharedLock::Lease final : public RecordReplica {
  public:
    Lease(LockRequest request, const Lock* lock) : request_(std::move(request)) {
        set_shared_state(request_.directory, {this, lock});
    }

    ~Lease() override {
        set_shared_state(request_.directory, {});
        if (!renewer_.joinable()) {
            return;
        }
        {
            const std::lock_guard guard(mutex_);
            ended_ = true;
        }
        wake_.notify_one();
        renewer_.join();
        try {
            database_->release();
        } catch (const Error&) {
            return;  // The lease ends with the session, or expires.
        }
    }

    SyncResult open() {
        std::string name;
        try {
            const pg::ConnectOptions options = request_.connect();
            pg::Session live(options);
            name = live.text("SELECT current_database()");
            database_.emplace(live, options, true);
            acquire();
        } catch (const Error& error) {
            if (error.code() == "records_format" || (database_ && error.code() != "read_only")) {
                throw;
            }
            if (!name.empty() && error.code() != "records_not_shared") {
                refuse_if_shared_before(name, error);
            }
            database_.reset();
            synced_.failure = error;
            return synced_;
        }
        const std::lock_guard guard(mutex_);
        renewer_ = std::thread([this] { renew_until_ended(); });
        synced_ = sync_locked_records(*database_, request_.directory, request_.keep);
        if (!synced_.diverged.empty()) {
            throw diverged_error(*synced_.diverged.begin());
        }
        return synced_;
    }

    void append(
        const std::string& id, const Event& event, const std::string& line, const RecordFiles& files
    ) override {
        if (!database_) {
            return;
        }
        const std::lock_guard guard(mutex_);
        const RecordLines record{id, event.n, {line.substr(0, line.size() - 1)}, files};
        try {
            with_reconnect([&] { commit(record); });
        } catch (const Error&) {
            // A failure is worth noting here even if nobody else can learn of it yet.
            if (lost_ || !is_report(event)) {
                throw;
            }
        }
        test_stop_at("records.committed");
    }

    void work_on(const std::string& id) override {
        // The server was away when this command began, so another machine may have the lease.
        if (synced_.failure && synced_.failure->kind() == ErrorKind::unreachable) {
            throw Error(*synced_.failure);
        }
        {
            const std::lock_guard guard(mutex_);
            change_id_ = id;
        }
        require_lock();
    }

    void require_lock() override {
        if (database_) {
            const std::lock_guard guard(mutex_);
            with_reconnect([this] { renew(); });
        }
    }

  private:
    /// Another central may have abandoned the change, or be rolling it back right now.
    void refuse_if_shared_before(const std::string& database, const Error& cause) const {
        const auto marker = shared_marker(request_.directory, database);
        if (!request_.allow_unshared && std::filesystem::exists(marker)) {
            throw Error(
                cause.kind(),
                cause.code(),
                cause.what(),
                cause.hint() + ". If no other central works on changes, you can delete " +
                    marker.string() + " to use this machine's records alone"
            );
        }
    }

    /// It waits a little, because reminders and approvals hold the lease only for a moment.
    void acquire() {
        const Holder me{
            request_.verb, request_.who, format_utc(system_clock().now_utc()), ::getpid(), {}};
        for (int waited_ms = 0; waited_ms < 1'000; waited_ms += 100) {
            if (database_->acquire(request_.directory, me)) {
                return;
            }
            std::this_thread::sleep_for(std::chrono::milliseconds(100));
        }
        const auto other = database_->holder(request_.directory);
        throw Error(
            ErrorKind::refused,
            "change_busy",
            "another process is working on this database's changes" +
                (other && !other->verb.empty() ? ": " + other->text() : ""),
            "wait for it to finish. If it hangs or its machine is gone, its lock expires in 30 s"
        );
    }

    void commit(const RecordLines& record) {
        if (record.first > 1 && database_->append(synced_.origin, record)) {
            return;
        }
        renew();
        // What the line is chained to goes first. A failover may have lost some of it.
        synced_.origin = send_records(*database_, request_.directory);
        if (synced_.origin.empty()) {
            synced_.origin = origin_of_line(record.lines.front());
        }
        // A damaged record must still allow a rollback.
        if (!database_->append(synced_.origin, record) && !synced_.damaged.contains(record.id)) {
            renew();
            throw diverged_error(record.id);
        }
    }

    void renew() {
        if (!lost_ && database_->renew(change_id_)) {
            return;
        }
        const Error error(
            ErrorKind::refused,
            "lock_lost",
            "this command lost the lock of the changes while it was suspended or cut off",
            "it has stopped, because another command may have continued the change. See "
            "`tapline-central change status`"
        );
        if (!std::exchange(lost_, true) && request_.on_lost) {
            request_.on_lost(error);
        }
        throw Error(error);
    }

    void with_reconnect(const std::function<void()>& idempotent) {
        try {
            idempotent();
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::unreachable && error.code() != "read_only") {
                throw;
            }
            database_->reconnect();
            renew();
            idempotent();
        }
    }

    void renew_until_ended() {
        std::unique_lock guard(mutex_);
        while (!wake_.wait_for(guard, lease_period() / 10, [this] { return ended_ || lost_; })) {
            try {
                with_reconnect([this] { renew(); });
            } catch (const Error&) {
                continue;  // The lease stays ours unless somebody takes it.
            }
        }
    }

    LockRequest request_;
    std::mutex mutex_;  ///< for the session and the members below it
    std::condition_variable wake_;
    std::thread renewer_;
    std::optional<RecordDatabase> database_;
    SyncResult synced_;
    std::string change_id_;
    bool lost_ = false;
    bool ended_ = false;
};

SharedLock::SharedLock(const LockRequest& request)
    : Lock(request.directory, request.verb, request.who),
      lease_(std::make_unique<Lease>(request, this)),
      synced_(lease_->open()) {
    report_lines(sync_warnings(synced_));
}

SharedLock::~SharedLock() = default;

void require_lock(const Record& record) {
    if (RecordReplica* replica = shared_state(record.directory().parent_path()).replica) {
        replica->require_lock();
    }
}

}  // namespace tapline::change
