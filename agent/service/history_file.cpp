#include "agent/service/history_file.hpp"

#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>

#include <boost/asio/post.hpp>
#include <fmt/format.h>
#include <spdlog/details/null_mutex.h>
#include <spdlog/sinks/base_sink.h>

#include "common/error.hpp"
#include "common/spdlog.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/version.hpp"

namespace tapline::service {

namespace {

constexpr const char* history_file_name = "history.json";

}  // namespace

History read_history(const std::filesystem::path& state_dir) {
    const auto path = state_dir / history_file_name;
    // Root reads here what another user may have replaced with a link or a pipe.
    const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    if (!file && errno == ENOENT) {
        return {};
    }
    const auto text = file ? read_up_to(file.get(), default_max_file_bytes) : std::nullopt;
    const bool denied = !text && errno == EACCES;
    const char* cause = text ? "it is damaged, or from a later version" : std::strerror(errno);
    auto history = text ? History::decode(*text) : std::nullopt;
    if (!history) {
        throw Error(
            ErrorKind::storage,
            "read_history",
            fmt::format("can't read {}: {}", path.string(), cause),
            denied ? "run this as root" : "remove it; the agent begins a new one"
        );
    }
    return std::move(*history);
}

class HistoryRecorder::Sink final : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
  public:
    explicit Sink(HistoryRecorder& recorder) : recorder_(recorder) {
        set_level(spdlog::level::warn);
    }

  protected:
    void sink_it_(const spdlog::details::log_msg& message) override {
        recorder_.add_problem(
            message.level == spdlog::level::warn ? "warning" : "error",
            {message.payload.data(), message.payload.size()}
        );
    }

    void flush_() override {}

  private:
    HistoryRecorder& recorder_;
};

HistoryRecorder::HistoryRecorder(std::filesystem::path state_dir, Clock& clock)
    : state_dir_(std::move(state_dir)), clock_(clock), sink_(std::make_shared<Sink>(*this)) {
    std::string unreadable;
    try {
        history_ = read_history(state_dir_);
    } catch (const Error& failure) {
        unreadable = failure.what();
    }
    history_.add_start(clock_.now_utc(), boot_id(), version);
    spdlog::default_logger()->sinks().push_back(sink_);
    if (!unreadable.empty()) {
        spdlog::warn("the history begins anew: {}", unreadable);
    }
}

HistoryRecorder::~HistoryRecorder() {
    std::erase(spdlog::default_logger()->sinks(), sink_);
}

void HistoryRecorder::start_writing() {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(writing_, true)) {
        schedule_write();
    }
}

void HistoryRecorder::finish(bool stopped_cleanly) {
    writer_.join();
    if (stopped_cleanly) {
        history_.add_stop(clock_.now_utc());
    }
    if (stopped_cleanly || writing_) {
        write();
    }
}

void HistoryRecorder::add_problem(const char* kind, std::string text) {
    const std::lock_guard lock(mutex_);
    HistoryEvent problem{format_utc(clock_.now_utc()), kind, std::move(text)};
    if (history_.add_problem(std::move(problem), clock_.now_mono()) && writing_) {
        schedule_write();
    }
}

void HistoryRecorder::schedule_write() {
    if (!std::exchange(write_scheduled_, true)) {
        boost::asio::post(writer_, [this] { write(); });
    }
}

void HistoryRecorder::write() {
    std::unique_lock lock(mutex_);
    write_scheduled_ = false;
    const std::string text = history_.encode();
    lock.unlock();
    try {
        write_secret_file(state_dir_ / history_file_name, text);
        give_to_directory_owner(state_dir_ / history_file_name);
    } catch (const Error& failure) {
        // Said once, because the warning is itself an event to be saved.
        if (!std::exchange(write_failed_, true)) {
            spdlog::warn("`tapline-agent history` will miss events: {}", failure.what());
        }
    }
}

}  // namespace tapline::service
