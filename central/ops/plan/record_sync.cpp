#include "central/ops/plan/record_sync.hpp"

#include <algorithm>

#include <fcntl.h>

#include <fmt/format.h>

#include "central/ops/plan/change.hpp"
#include "central/ops/plan/record_database.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/exclusive_lock.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/shell.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::change {

namespace fs = std::filesystem;

namespace {

void make_record_directory(const fs::path& directory) {
    if (!fs::exists(directory)) {
        make_secret_directory(directory);
        give_to_directory_owner(directory);
    }
}

void write_record_file(const fs::path& file, const std::string& text) {
    write_secret_file(file, text);
    give_to_directory_owner(file);
}

void mark_as_shared(const fs::path& directory, const std::string& database) {
    if (const fs::path marker = shared_marker(directory, database); !fs::exists(marker)) {
        write_record_file(marker, "");
    }
}

std::vector<std::string> whole_lines(const fs::path& record) {
    const std::string text = read_record_file(record / "events");
    const std::size_t end = text.rfind('\n');
    return end == std::string::npos ? std::vector<std::string>()
                                    : split_at(std::string_view(text).substr(0, end), '\n');
}

/// Returns the last digest of each file that the events name, unless the name leaves the record.
std::map<std::string, std::string> named_files(const fs::path& directory, const std::string& id) {
    std::map<std::string, std::string> named;
    const Record record(directory, id, {}, Record::Trust::any);
    for (const Event& event : record.events()) {
        for (const auto& [name, digest] : event.files) {
            if (!name.empty() && name[0] != '.' && name.find('/') == std::string::npos) {
                named[name] = digest;
            }
        }
    }
    return named;
}

bool is_intact(const fs::path& directory, const std::string& id) {
    try {
        return !Record(directory, id, {}).events().empty();
    } catch (const Error& error) {
        if (error.code() != "record_broken" && error.code() != "unknown_change") {
            throw;
        }
        return false;
    }
}

bool has_change_of(const fs::path& directory, std::string_view database) {
    return std::ranges::any_of(list_changes(directory), [&](const std::string& id) {
        const Change change = fold(Record(directory, id, {}, Record::Trust::any));
        return change.plan && change.plan->database == database;
    });
}

/// Keeps writers and other syncs out of a directory without looking like a running command.
class SyncGuard {
  public:
    explicit SyncGuard(const fs::path& directory) {
        make_record_directory(directory);
        const fs::path file = directory / "lock";
        syncs_.reset(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
        writers_.reset(::open(file.c_str(), O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
        if (!syncs_ || !writers_) {
            throw_file_error("write_file", "lock", file);
        }
        give_to_directory_owner(file);
    }

    /// Returns false if another process keeps the directory up to date.
    [[nodiscard]] bool try_lock() {
        for (int waited_ms = 0; waited_ms < 5'000; waited_ms += 10) {
            if (::flock(syncs_.get(), LOCK_EX | LOCK_NB) == 0) {
                return ::flock(writers_.get(), LOCK_SH | LOCK_NB) == 0;
            }
            std::this_thread::sleep_for(std::chrono::milliseconds(10));
        }
        return false;
    }

  private:
    FileDescriptor syncs_;
    FileDescriptor writers_;
};

/// One directory and the shared records of its origin.
class Mirror {
  public:
    Mirror(RecordDatabase& database, fs::path directory, const std::vector<SharedOrigin>& origins)
        : database_(database), directory_(std::move(directory)) {
        for (const std::string& id : list_changes(directory_)) {
            for (const std::string& line : whole_lines(directory_ / id)) {
                local_[id].push_back(to_hex(sha256(line)));
                if (result_.origin.empty()) {
                    result_.origin = origin_of_line(line);
                }
            }
        }
        for (const Broken& broken : verify(directory_)) {
            // Somebody's notes beside a record don't damage it.
            if (broken.file == "events" || !is_intact(directory_, broken.change)) {
                result_.damaged.insert(broken.change);
            }
        }
        const auto own = std::ranges::find_if(origins, [this](const SharedOrigin& origin) {
            return local_.empty() || belongs_to(origin);
        });
        if (own != origins.end()) {
            result_.origin = own->name;
            shared_ = own->changes;
        }
        // From here on both sides have every id, with no lines where they lack the change.
        for (const auto& [id, lines] : shared_) {
            local_.try_emplace(id);
        }
        for (const auto& [id, lines] : local_) {
            shared_.try_emplace(id);
        }
    }

    SyncResult sync(Keep keep) {
        const bool may_send = has_change_of(directory_, database_.database());
        // A change that only one side has may be chained to the lines in conflict before it.
        bool after_conflict = false;
        for (const auto& [id, local] : local_) {
            const auto& shared = shared_.at(id);
            const bool forked = common_lines(id) < std::min(local.size(), shared.size());
            if (result_.damaged.contains(id)) {
                if (keep == Keep::shared && !shared.empty() && fetch(id, true)) {
                    result_.damaged.erase(id);
                }
            } else if (forked && keep != Keep::local && has_only_own_reports(id)) {
                fetch(id, true);
            } else if (forked || (after_conflict && (local.empty() || shared.empty()))) {
                after_conflict = true;
                resolve(id, keep);
            } else if (local.size() < shared.size()) {
                if (!fetch(id, false) && keep == Keep::local) {
                    resolve(id, keep);
                }
            } else if (local.size() > shared.size() && may_send) {
                send(id, shared.size());
            }
        }
        return result_;
    }

    std::string send_all() {
        for (const auto& [id, local] : local_) {
            if (!result_.damaged.contains(id) && local.size() > shared_.at(id).size()) {
                send(id, common_lines(id));
            }
        }
        return result_.origin;
    }

  private:
    /// Any common first line will do, because c0001 may be damaged.
    [[nodiscard]] bool belongs_to(const SharedOrigin& origin) const {
        return origin.name == result_.origin || std::ranges::any_of(local_, [&](const auto& own) {
                   const auto found = origin.changes.find(own.first);
                   return found != origin.changes.end() && found->second[0] == own.second[0];
               });
    }

    [[nodiscard]] std::size_t common_lines(const std::string& id) const {
        const auto& local = local_.at(id);
        const auto& shared = shared_.at(id);
        const auto end = std::mismatch(local.begin(), local.end(), shared.begin(), shared.end());
        return static_cast<std::size_t>(end.first - local.begin());
    }

    /// True after a run lost the server, noted its failure here, and was continued elsewhere.
    [[nodiscard]] bool has_only_own_reports(const std::string& id) const {
        const Record record(directory_, id, {});
        const auto common = static_cast<std::ptrdiff_t>(common_lines(id));
        const auto is_shared = [this](const auto& later) {
            return later.second.empty() || common_lines(later.first) > 0;
        };
        return std::all_of(record.events().begin() + common, record.events().end(), is_report) &&
               std::all_of(local_.upper_bound(id), local_.end(), is_shared);
    }

    void resolve(const std::string& id, Keep keep) {
        if (keep == Keep::both) {
            result_.diverged.insert(id);
        } else if (keep == Keep::local) {
            download(replaced_directory(), id);
            database_.remove(result_.origin, id);
            result_.diverged.erase(id);
            if (!local_.at(id).empty()) {
                send(id, 0);
            }
        } else if (shared_.at(id).empty()) {
            set_aside(id);
        } else {
            fetch(id, true);
        }
    }

    void send(const std::string& id, std::size_t known_lines) {
        RecordLines record{id, static_cast<std::int64_t>(known_lines) + 1};
        const auto lines = whole_lines(directory_ / id);
        record.lines.assign(lines.begin() + static_cast<std::ptrdiff_t>(known_lines), lines.end());
        for (const auto& [name, digest] : named_files(directory_, id)) {
            record.files[name] = read_record_file(directory_ / id / name);
        }
        if (database_.append(result_.origin, record)) {
            result_.sent_lines += std::ssize(record.lines);
        }
    }

    void download(const fs::path& into, const std::string& id) {
        make_record_directory(into);
        make_record_directory(into / id);
        write_record_file(into / id / "events", database_.read_events(result_.origin, id));
        for (const auto& [name, digest] : named_files(into, id)) {
            write_record_file(into / id / name, database_.read_file(result_.origin, id, digest));
        }
    }

    /// Returns false and changes nothing if the shared record is damaged.
    bool fetch(const std::string& id, bool replace) {
        const fs::path incoming = directory_ / ".incoming";
        fs::remove_all(incoming);
        download(incoming, id);
        const bool intact = is_intact(incoming, id);
        if (intact) {
            if (replace) {
                set_aside(id);
            }
            make_record_directory(directory_ / id);
            for (const auto& [name, digest] : named_files(incoming, id)) {
                fs::rename(incoming / id / name, directory_ / id / name);
            }
            test_stop_at("records.fetch");
            // The events come last, so that they never name a missing file.
            write_record_file(
                directory_ / id / "events", read_record_file(incoming / id / "events")
            );
            result_.fetched_lines +=
                static_cast<std::int64_t>(shared_.at(id).size() - common_lines(id));
        } else {
            result_.diverged.insert(id);
        }
        fs::remove_all(incoming);
        return intact;
    }

    void set_aside(const std::string& id) {
        if (fs::exists(directory_ / id)) {
            fs::rename(directory_ / id, replaced_directory() / id);
        }
    }

    fs::path replaced_directory() {
        if (result_.replaced.empty()) {
            std::string time = format_utc(system_clock().now_utc());
            std::erase(time, ':');
            make_record_directory(directory_ / "replaced");
            const auto earlier = list_directory(directory_ / "replaced").size();
            result_.replaced = directory_ / "replaced" / fmt::format("{}-{}", time, earlier + 1);
            make_record_directory(result_.replaced);
        }
        return result_.replaced;
    }

    RecordDatabase& database_;
    fs::path directory_;
    RecordIndex local_;
    RecordIndex shared_;
    SyncResult result_;
};

Error mirror_error(const fs::filesystem_error& error) {
    return {
        ErrorKind::storage,
        "write_file",
        fmt::format("can't update {}: {}", error.path1().string(), error.code().message()),
        "check the free space and permissions of that directory"};
}

}  // namespace

fs::path shared_marker(const fs::path& directory, const std::string& database) {
    return directory / ("shared-" + to_hex(sha256(database)).substr(0, 8));
}

std::string origin_of_line(const std::string& first_line) {
    constexpr std::size_t hash_end = 73;
    return to_hex(sha256(std::string_view(first_line).substr(0, hash_end))).substr(0, 12);
}

bool is_report(const Event& event) {
    constexpr EventKind reports[] = {
        EventKind::failed,
        EventKind::stays,
        EventKind::released,
        EventKind::notice,
        EventKind::sql_notices,
        EventKind::ahead,
        EventKind::soon};
    return std::ranges::contains(reports, event.kind());
}

SyncResult sync_locked_records(RecordDatabase& database, const fs::path& directory, Keep keep) {
    try {
        mark_as_shared(directory, database.database());
        const auto origins = database.origins();
        SyncResult result = Mirror(database, directory, origins).sync(keep);
        if (fs::canonical(directory).parent_path().filename() == "origins") {
            return result;
        }
        for (const SharedOrigin& origin : origins) {
            if (origin.name == result.origin) {
                continue;
            }
            const fs::path other = directory / "origins" / origin.name;
            make_record_directory(other.parent_path());
            if (SyncGuard guard(other); guard.try_lock()) {
                mark_as_shared(other, database.database());
                Mirror(database, other, {origin}).sync(Keep::both);
            }
            result.other_origins.push_back(other.string());
        }
        return result;
    } catch (const fs::filesystem_error& error) {
        throw mirror_error(error);
    }
}

std::string send_records(RecordDatabase& database, const fs::path& directory) {
    return Mirror(database, directory, database.origins()).send_all();
}

SyncResult sync_records(
    const std::function<pg::ConnectOptions()>& connect, const fs::path& directory
) {
    SyncResult result;
    std::optional<Holder> holder;
    try {
        const pg::ConnectOptions options = connect();
        pg::Session live(options);
        const pg::Result name = live.run("SELECT current_database()");
        RecordDatabase database(live, options, has_change_of(directory, name[0].text(0)));
        if (SyncGuard guard(directory); guard.try_lock()) {
            // A run that starts or ends during the sync must not look interrupted.
            const auto before = database.holder(directory);
            result = sync_locked_records(database, directory, Keep::both);
            const auto after = database.holder(directory);
            holder = after ? after : before;
        }
    } catch (const Error& error) {
        result.failure = error;
    } catch (const fs::filesystem_error& error) {
        result.failure = mirror_error(error);
    }
    set_remote_holder(directory, std::move(holder));
    return result;
}

Error diverged_error(const std::string& id) {
    return {
        ErrorKind::data,
        "record_diverged",
        fmt::format("this machine's record of {} differs from the shared one", id),
        "compare `change report` on each central, then run `tapline-central change sync --keep "
        "shared` or `--keep local`. The other version is saved"};
}

std::string sync_warnings(const SyncResult& result) {
    std::string text;
    if (const auto& failure = result.failure;
        failure && failure->code() != "records_not_shared" && failure->code() != "no_database") {
        const std::string why = failure->what();
        text += fmt::format(
            "warning: using only this machine's change records: {}\n",
            printable(why.substr(0, why.find('\n')), 600)
        );
    }
    if (!result.diverged.empty()) {
        const Error error = diverged_error(joined(result.diverged));
        text += fmt::format("warning: {}; {}\n", error.what(), error.hint());
    }
    if (!result.replaced.empty()) {
        text += fmt::format("a record differed; the replaced version is in {}\n", result.replaced);
    }
    for (const std::string& other : result.other_origins) {
        text += fmt::format(
            "other changes began in another directory; to use them, add --changes {}\n",
            in_shell_quotes(other)
        );
    }
    return text;
}

}  // namespace tapline::change
