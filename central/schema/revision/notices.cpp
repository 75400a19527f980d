#include "central/schema/revision/notices.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/revision/scratch_run.hpp"
#include "common/log.hpp"

namespace tapline::revision {

std::string to_string(const Notice& notice) {
    return fmt::format(
        "{} line {}: {}: {}", notice.file, notice.line, notice.severity, notice.message
    );
}

bool NoticeList::add(Notice notice) {
    // Results depend on these, and a statement has at most one.
    if (notice.severity == undone_severity) {
        notices_.push_back(std::move(notice));
        return true;
    }
    const bool is_warning = notice.severity == "WARNING";
    std::size_t& count = is_warning ? warnings_ : others_;
    if (count > max_notices) {
        return false;
    }
    if (++count > max_notices) {
        notice.message = fmt::format(
            "more than {} {}; the rest is left out",
            max_notices,
            is_warning ? "warnings" : "notices"
        );
    }
    std::ranges::replace(notice.message, '\n', ' ');
    notice.message = printable(notice.message, max_notice_bytes);
    // The log may be in a database whose encoding lacks the ellipsis.
    if (constexpr std::string_view ellipsis = "…"; notice.message.ends_with(ellipsis)) {
        notice.message.replace(notice.message.size() - ellipsis.size(), ellipsis.size(), "...");
    }
    notices_.push_back(std::move(notice));
    return true;
}

std::vector<std::string> NoticeList::take_unlogged() {
    std::vector<std::string> lines;
    for (; logged_ < notices_.size(); ++logged_) {
        const Notice& notice = notices_[logged_];
        lines.push_back(fmt::format("line {}: {}: {}", notice.line, notice.severity, notice.message)
        );
    }
    return lines;
}

}  // namespace tapline::revision
