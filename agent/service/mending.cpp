#include "agent/service/mending.hpp"

#include <atomic>
#include <chrono>
#include <memory>
#include <utility>

#include <malloc.h>

#include <fmt/format.h>

#include "agent/journal/file/owner.hpp"
#include "agent/journal/schema/repair/damage_check.hpp"
#include "agent/journal/schema/repair/take_back.hpp"
#include "agent/salvage/salvage.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"

namespace tapline::service {

namespace {

constexpr std::size_t max_kept = 3;
/// quick_check reads the whole file; a card gives 10 MB a second and more.
constexpr std::chrono::seconds check_limit{60};

std::string words_of(const salvage::SalvageReport& report) {
    if (!report.damaged) {
        return "the journal looked damaged, but is sound";
    }
    const std::string back = report.brought_back == 0
                                 ? std::string()
                                 : fmt::format(
                                       "Recovered {} that followed a broken frame of the -wal. ",
                                       counted(report.brought_back, "pour")
                                   );
    if (report.pages == 0) {
        return fmt::format("{}The damaged files: {}", back, report.kept->string());
    }
    std::string left;
    for (const auto& object : report.left_behind) {
        left += fmt::format(
            "The {} was not copied whole; check that the tap still pours. ", printable(object)
        );
    }
    return back + left +
           fmt::format(
               "salvaged: {} whole, {} of them will be sent; {} in doubt and will go to central's "
               "quarantine; {} missing. The damaged file: {}",
               counted(report.whole, "pour is", "pours are"),
               report.to_send,
               counted(report.doubtful, "is", "are"),
               counted(report.missing, "sequence number is", "sequence numbers are"),
               report.kept->string()
           );
}

}  // namespace

sync::Mending mending_of(std::string file, bool mark_held, boost::asio::any_io_executor thread) {
    sync::Mending mending;
    mending.run = [file] {
        salvage::SalvageOptions options;
        options.max_kept = max_kept;
        return words_of(salvage::salvage(file, options));
    };
    const auto check = std::make_shared<journal::DamageCheck>();
    const auto stopping = std::make_shared<std::atomic<bool>>(false);
    mending.check = [file, check, stopping] {
        auto found = check->run(journal::real_journal_path(file), check_limit);
        ::malloc_trim(0);  // an idle agent gives back what a check took
        if (!found && !*stopping) {
            spdlog::warn(
                "{}: the damage check didn't finish, because the file was locked or took more than "
                "{} s to read. Run `tapline-agent journal check`",
                file,
                check_limit.count()
            );
        }
        return found.value_or("");
    };
    mending.take_back = [file, mark_held, stopping] {
        const auto cancelled = [&stopping] { return stopping->load(); };
        return journal::take_back(file, {.mark_held = mark_held, .cancelled = cancelled});
    };
    mending.stop_check = [check, stopping] {
        check->stop();
        *stopping = true;
    };
    mending.thread = std::move(thread);
    return mending;
}

}  // namespace tapline::service
