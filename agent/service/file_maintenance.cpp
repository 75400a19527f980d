#include "agent/service/file_maintenance.hpp"

#include <chrono>
#include <filesystem>

#include <malloc.h>

#include <fmt/format.h>

#include "agent/journal/file/file_key.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/restored.hpp"
#include "agent/journal/pours/side_files.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/journal/schema/adoption/raise.hpp"
#include "agent/journal/schema/repair/take_back.hpp"
#include "agent/salvage/salvage.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"

namespace tapline::service {

namespace {

/// With more damaged copies beside the journal, the card is dying and a person has to look.
constexpr std::size_t max_damaged_copies = 3;
/// quick_check reads the whole file, and a card gives at least 10 MB a second.
constexpr std::chrono::seconds damage_check_limit{60};

std::string describe_salvage(const salvage::SalvageReport& report) {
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

void FileMaintenance::upgrade(const std::string& target) {
    journal::MigrateOptions options;
    options.writer_statements = settings_.writer_statements;
    static_cast<void>(
        journal::migrate_file(settings_.file, revision::Direction::upgrade, target, options)
    );
}

std::string FileMaintenance::downgrade() {
    return journal::lower_file(settings_.file).result.current;
}

std::string FileMaintenance::salvage() {
    salvage::SalvageOptions options;
    options.max_kept = max_damaged_copies;
    return describe_salvage(salvage::salvage(settings_.file, options));
}

bool FileMaintenance::take_table_back() {
    const auto cancelled = [this] { return cancelled_.load(); };
    return journal::take_back(
        settings_.file, {.mark_held = settings_.mark_held, .cancelled = cancelled}
    );
}

std::string FileMaintenance::find_damage() {
    const auto found = check_.run(journal::real_journal_path(settings_.file), damage_check_limit);
    ::malloc_trim(0);  // An idle agent gives back the memory of the check.
    if (!found && !cancelled_) {
        spdlog::warn(
            "{}: the damage check didn't finish, because the file was locked or took more than "
            "{} s to read. Run `tapline-agent journal check`",
            settings_.file,
            damage_check_limit.count()
        );
    }
    return found.value_or("");
}

void FileMaintenance::cancel() {
    cancelled_ = true;
    check_.stop();
}

void FileMaintenance::remember_central(
    const std::string& revision,
    const std::string& journal_minimum,
    const std::optional<wire::UserRevisionDirectives>& user
) {
    const auto real = journal::real_journal_path(settings_.file);
    // A central with rollouts leaves them out of a refusal, and after a fault of its own.
    const bool keep = !user && journal::central_has("t0016_rollouts", revision);
    auto stored = keep ? journal::read_central_word(real) : journal::CentralWord{};
    stored.revision = revision;
    stored.minimum = journal_minimum;
    if (user) {
        stored.user_minimum = user->minimum;
        stored.app_revisions = user->app_revisions;
    }
    journal::remember_central(real, stored);
}

void FileMaintenance::set_hold(bool on_hold) {
    std::error_code missing;
    const auto file = std::filesystem::absolute(settings_.file, missing);
    if (!journal::set_hold_marker(std::filesystem::weakly_canonical(file, missing), on_hold)) {
        spdlog::warn("can't update {}.tapline.hold, which the endpoint reads", file.string());
    }
}

bool FileMaintenance::is_missing() const {
    return !journal::key_of(settings_.file);
}

bool FileMaintenance::is_whole_copy() const {
    return journal::is_whole_copy(settings_.file);
}

std::string FileMaintenance::upgrade_target(
    const std::string& current, const std::string& central_revision
) const {
    if (!settings_.may_upgrade) {
        return {};
    }
    auto target = journal::highest_for(journal::journal_lineage(), current, central_revision);
    return target == current ? std::string() : target;
}

void FileMaintenance::request_restart() {
    if (settings_.restart) {
        settings_.restart();
    }
}

}  // namespace tapline::service
