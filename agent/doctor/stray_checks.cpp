// A tap's program opens its journal by a relative name: started in another directory it makes a
// second one there, whose pours reach nobody.
#include <algorithm>
#include <array>
#include <map>
#include <set>

#include <sys/stat.h>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "agent/journal/file/damaged_files.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/probe.hpp"
#include "agent/journal/reading.hpp"
#include "agent/service/living.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/system/clock.hpp"

namespace fs = std::filesystem;

namespace tapline::doctor {

namespace {

constexpr std::size_t max_directories = 4'000;
constexpr std::size_t max_named = 8;
constexpr std::chrono::seconds stray_limit{4};
/// The field's name for it, when no journal is set.
constexpr const char* usual_name = "local_journal.db";

struct StrayPlace {
    const char* directory;
    int levels;  ///< of directories below it
};

constexpr std::array usual_places{
    StrayPlace{"/", 0},
    StrayPlace{"/root", 1},
    StrayPlace{"/home", 2},
    StrayPlace{"/opt", 2},
    StrayPlace{"/srv", 2},
    StrayPlace{"/var/lib", 1},
    StrayPlace{"/tmp", 0},
};

using FileKey = std::pair<dev_t, ino_t>;

/// Returns the Unix time of the last write to a database or its -wal, or 0 if there is neither.
std::int64_t last_write_s(const std::string& database) {
    std::int64_t newest_s = 0;
    for (const auto* suffix : {"", "-wal"}) {
        struct stat file {};

        // A reader leaves an empty -wal behind.
        if (::stat((database + suffix).c_str(), &file) == 0 && file.st_size > 0) {
            newest_s = std::max<std::int64_t>(newest_s, file.st_mtime);
        }
    }
    return newest_s;
}

class Search {
  public:
    Search(
        const Look& look,
        const std::vector<std::string>& journals,
        const std::vector<std::string>& sent
    )
        : look_(look) {
        for (const auto& journal : sent) {
            if (const auto key = key_of(journal)) {
                known_.insert(*key);
            }
        }
        for (const auto& journal : journals) {
            names_.insert(fs::path(journal).filename().string());
            if (const auto key = key_of(journal)) {
                known_.insert(*key);
            }
        }
        if (names_.empty()) {
            names_.insert(usual_name);
        }
        nobody_sends_ = journals.empty() && sent.empty();
    }

    /// shown: how a person finds the directory.
    void directory(const fs::path& real, const std::string& shown, const std::string& who) {
        if (++directories_ > max_directories) {
            return;
        }
        for (const auto& name : names_) {
            const auto key = key_of(real / name);
            if (!key || known_.contains(*key)) {
                continue;
            }
            const auto file = fs::path(shown) / name;
            if (const auto [at, is_new] = found_.try_emplace(*key, file.string(), who);
                !is_new && at->second.second.empty()) {
                at->second.second = who;
            } else if (is_new && !journal::holds_pours(real / name)) {
                found_.erase(at);
                known_.insert(*key);
            } else if (is_new && nobody_sends_ && journal::is_adopted(real / name)) {
                adopted_ = file.string();
                found_.erase(at);
                known_.insert(*key);
            } else if (is_new && !journal::is_adopted(real / name)) {
                written_s_ = std::max(written_s_, last_write_s(real / name));
            }
        }
    }

    /// Whether the tap seems to pour into a stray file instead of this journal. A mere copy of the
    /// journal is adopted or older.
    [[nodiscard]] bool replaces(const std::string& journal) const {
        return written_s_ > 0 && written_s_ >= last_write_s(journal);
    }

    void below(const fs::path& real, const std::string& shown, int levels) {
        directory(real, shown, "");
        if (levels == 0) {
            return;
        }
        std::error_code unreadable;
        for (const auto& entry : fs::directory_iterator(real, unreadable)) {
            if (directories_ < max_directories && entry.is_directory(unreadable) &&
                !entry.is_symlink(unreadable)) {
                const auto name = entry.path().filename();
                below(entry.path(), (fs::path(shown) / name).string(), levels - 1);
            }
        }
    }

    void working_directories() {
        for (const auto pid : look_.processes()) {
            // Through the link itself: the process may see other mounts than we do.
            const auto link = look_.at(fmt::format("/proc/{}/cwd", pid));
            std::error_code unreadable;
            const auto shown = fs::read_symlink(link, unreadable);
            if (!unreadable) {
                directory(link, shown.string(), look_.process(pid) + " runs in that directory");
            }
        }
    }

    [[nodiscard]] std::string text() const {
        std::string text;
        std::size_t named = 0;
        for (const auto& [key, stray] : found_) {
            if (++named > max_named) {
                return text + fmt::format("; {} more", found_.size() - max_named);
            }
            text += (text.empty() ? "" : "; ") + printable(stray.first);
            text += stray.second.empty() ? "" : " (" + stray.second + ")";
        }
        return text;
    }

    [[nodiscard]] bool found() const { return !found_.empty(); }

    /// On a machine whose handover is still to come; empty: there is none.
    [[nodiscard]] const std::string& adopted() const { return adopted_; }

    [[nodiscard]] std::size_t directories() const { return directories_; }

  private:
    static std::optional<FileKey> key_of(const fs::path& file) {
        struct stat status {};

        const bool there = ::stat(file.c_str(), &status) == 0 && S_ISREG(status.st_mode);
        return there ? std::optional(FileKey(status.st_dev, status.st_ino)) : std::nullopt;
    }

    const Look& look_;
    std::set<std::string> names_;
    std::set<FileKey> known_;  ///< configured, or looked at and found to be something else
    std::map<FileKey, std::pair<std::string, std::string>> found_;  ///< file, who works there
    std::size_t directories_ = 0;
    std::int64_t written_s_ = 0;  ///< the last write to a stray that was never adopted
    bool nobody_sends_ = false;
    std::string adopted_;
};

void look_for_strays(
    const Look& look,
    const std::vector<std::string>& journals,
    const std::vector<std::string>& sent,
    const Tell& tell
) {
    Search search(look, journals, sent);
    search.working_directories();
    for (const auto& journal : journals) {
        const auto home = fs::absolute(journal).parent_path();
        search.below(home, home.string(), 1);
        search.directory(home.parent_path(), home.parent_path().string(), "");
    }
    for (const auto& place : usual_places) {
        search.below(look.at(place.directory), place.directory, place.levels);
    }
    const bool found = search.found();
    auto check = warn_if(
        found,
        "stray_journal",
        found
            ? search.text()
            : fmt::format(
                  "none in {}{}",
                  counted(search.directories(), "directory", "directories"),
                  search.adopted().empty() ? ""
                                           : "; this journal is adopted but not handed over yet: " +
                                                 printable(search.adopted())
              )
    );
    if (std::ranges::any_of(journals, [&](const auto& file) { return search.replaces(file); })) {
        check.code = uncharged_pours_code;
    }
    tell(check);
}

void look_for_copies(const std::vector<std::string>& journals, const Tell& tell) {
    for (const auto& journal : journals) {
        if (const auto copy = check_unsent_copy(journal)) {
            tell(*copy);
            return;
        }
    }
    tell({"unsent_copy", Verdict::ok, "no copy holds pours that are missing elsewhere", "", ""});
}

}  // namespace

std::optional<Check> check_unsent_copy(const std::string& journal) {
    Check check{"unsent_copy", Verdict::warn, "", "", "", uncharged_pours_code};
    const auto real = journal::real_journal_path(journal);
    const auto waiting = journal::waiting_directories(real, journal::Waiting::all);
    if (!waiting.empty()) {
        check.measured =
            "some of this journal's pours wait in " + printable(waiting.front().string());
        check.what_to_do = journal::waiting_advice(real);
        return check;
    }
    const auto copy = journal::find_unsent_copy(real);
    if (!copy) {
        return std::nullopt;
    }
    check.measured = fmt::format(
        "{} in {} and nowhere else; that file is a copy of an earlier journal",
        counted(copy->pours, "pour is", "pours are"),
        printable(copy->file.string())
    );
    check.what_to_do = journal::unsent_copy_advice(copy->file);
    return check;
}

std::vector<std::string> sent_journals(service::Flags flags, const Environment& environment) {
    flags.journals.clear();
    const auto settings = service::readable_settings(flags, environment).settings;
    auto sent = settings.journals;
    for (const auto& agent : service::living_agents(settings.status_file, environment)) {
        for (const auto& journal : agent.journals) {
            sent.push_back(journal.file);
        }
    }
    return sent;
}

Group stray_group(
    const Look& look, const std::vector<std::string>& journals, const std::vector<std::string>& sent
) {
    Group group;
    group.ids = {"stray_journal", "unsent_copy"};
    group.limit = stray_limit;
    group.look = [look, journals, sent](const Tell& tell) {
        look_for_strays(look, journals, sent, tell);
        look_for_copies(journals, tell);
    };
    return group;
}

}  // namespace tapline::doctor
