#include "central/ops/change/notices/sql_notices.hpp"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "central/schema/revision/notices.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

class CollectedNotices {
  public:
    void add(const revision::Notice& notice) {
        auto& lines = notice.severity == "WARNING" ? warnings_ : others_;
        std::string line = revision::to_string(notice);
        // A rehearsal runs each upgrade twice.
        if (std::ranges::contains(lines, line)) {
            return;
        }
        if (lines.size() < max_recorded_notices) {
            lines.push_back(std::move(line));
        } else {
            ++omitted_;
        }
    }

    void save(Record& record) const {
        if (!warnings_.empty() || !others_.empty()) {
            record.add(
                EventKind::sql_notices,
                {{"warnings", warnings_}, {"notices", others_}, {"omitted", omitted_}}
            );
        }
    }

  private:
    std::vector<std::string> warnings_;
    std::vector<std::string> others_;
    std::int64_t omitted_ = 0;
};

}  // namespace

void record_sql_notices(
    Record& record, revision::RunOptions& run, const std::function<void()>& work
) {
    const auto notices = std::make_shared<CollectedNotices>();
    run.on_notice = [notices, next = run.on_notice](const revision::Notice& notice) {
        notices->add(notice);
        if (next) {
            next(notice);
        }
    };
    try {
        work();
    } catch (const Error&) {
        notices->save(record);
        throw;
    }
    notices->save(record);
}

}  // namespace tapline::change
