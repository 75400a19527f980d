#include "central/ops/change/cancel.hpp"

#include <chrono>

#include "central/ops/plan/reporter.hpp"
#include "common/error.hpp"

namespace tapline::change {

CancelOnStop::CancelOnStop(
    const pg::ConnectOptions& connect, int backend, const std::atomic<bool>& stop
)
    : thread_([this, connect, backend, &stop] {
          while (!over_ && !stop) {
              std::this_thread::sleep_for(std::chrono::milliseconds(50));
          }
          if (over_) {
              return;
          }
          report_lines(
              "stopping: the running statement is cancelled, and the step's transaction "
              "is rolled back\n"
          );
          try {
              pg::Session session(connect);
              while (!over_) {
                  session.query("SELECT pg_cancel_backend($1::int)", backend);
                  std::this_thread::sleep_for(std::chrono::seconds(1));
              }
          } catch (const Error&) {
              report_lines(
                  "the running statement can't be cancelled; the command stops when it "
                  "finishes\n"
              );
          }
      }) {}

CancelOnStop::~CancelOnStop() {
    over_ = true;
    thread_.join();
}

}  // namespace tapline::change
