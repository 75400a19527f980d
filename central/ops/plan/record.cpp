#include "central/ops/plan/record.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <regex>
#include <set>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/ops/plan/record_replica.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/system/clock.hpp"
#include "common/system/exclusive_lock.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::change {

namespace fs = std::filesystem;

namespace {

constexpr std::string_view line_start = "{\"hash\":\"";
constexpr std::size_t hash_digits = 64;
constexpr std::size_t body_at = line_start.size() + hash_digits + 2;
constexpr const char* events_name = "events";
/// A change goes on after the next one has begun only when it is taken back, the newest ones first.
constexpr std::size_t most_ends = 10;

std::string no_hash() {
    return std::string(hash_digits, '0');
}

std::string digest_of(std::string_view text) {
    return to_hex(sha256(text));
}

[[noreturn]] void cant(const char* what, const fs::path& path) {
    throw Error(
        errno == ENOSPC ? ErrorKind::storage_full : ErrorKind::storage,
        "write_file",
        fmt::format("can't {} {}: {}", what, path.string(), std::strerror(errno)),
        "no step runs until it is recorded; check the free space and permissions of that "
        "directory"
    );
}

/// at: where the last whole line ends.
void append_synced(const fs::path& file, std::size_t at, const std::string& line) {
    const FileDescriptor handle(
        ::open(file.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600)
    );
    const auto place = static_cast<off_t>(at);
    if (!handle || ::ftruncate(handle.get(), place) != 0) {
        cant("write", file);
    }
    const ssize_t written = ::pwrite(handle.get(), line.data(), line.size(), place);
    const bool whole = written == static_cast<ssize_t>(line.size()) && ::fsync(handle.get()) == 0;
    const int why = errno;
    if (!whole) {
        static_cast<void>(::ftruncate(handle.get(), place) == 0);
        errno = written >= 0 && written < static_cast<ssize_t>(line.size()) ? ENOSPC : why;
        cant("write", file);
    }
}

struct Reading {
    std::vector<Event> events;
    std::string last_hash;
    std::size_t whole_bytes = 0;              ///< up to the end of the last whole line
    std::string follows;                      ///< the hash that the first line goes on from
    std::set<std::string> hashes;             ///< of every line
    std::map<std::string, std::string> ends;  ///< of earlier changes when this one began
    std::vector<Broken> broken;
};

Reading read_events(const fs::path& directory, const std::string& id) {
    Reading reading;
    std::string prev;
    const std::string text = read_record_file(directory / id / events_name);
    std::int64_t number = 0;
    const auto wrong = [&](const std::string& what) {
        reading.broken.push_back({id, events_name, number, what});
    };
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t end = text.find('\n', at);
        if (end == std::string::npos) {
            break;
        }
        const std::string line = text.substr(at, end - at);
        at = reading.whole_bytes = end + 1;
        ++number;
        if (!line.starts_with(line_start) || line.size() <= body_at) {
            wrong("isn't a valid line of a change record");
            continue;
        }
        const std::string hash = line.substr(line_start.size(), hash_digits);
        if (digest_of(std::string_view(line).substr(body_at)) != hash) {
            wrong("was changed after it was written");
        }
        try {
            const Json json = parse_json<Json>(line);
            const auto linked = json.at("prev").get<std::string>();
            if (number == 1) {
                reading.follows = linked;
                reading.ends = json.value("ends", reading.ends);
            } else if (linked != prev) {
                wrong("doesn't follow the line before it: a line was removed or edited");
            }
            reading.events.push_back(json.get<Event>());
            if (reading.events.back().n != number) {
                wrong("has a number that doesn't match its position");
            }
        } catch (const Json::exception&) {
            wrong("isn't a valid line of a change record");
        }
        prev = reading.last_hash = hash;
        reading.hashes.insert(hash);
    }
    return reading;
}

/// -> the files that the events name, with their last digests
std::map<std::string, std::string> check_named_files(
    const fs::path& directory, const std::string& id, Reading& reading
) {
    std::map<std::string, std::string> named;
    for (const Event& event : reading.events) {
        for (const auto& [name, digest] : event.files) {
            named[name] = digest;
        }
    }
    for (const auto& [name, digest] : named) {
        const fs::path file = directory / id / name;
        std::error_code ignored;
        if (!fs::exists(file, ignored)) {
            reading.broken.push_back({id, name, 0, "is gone"});
        } else if (digest_of(read_record_file(file)) != digest) {
            reading.broken.push_back({id, name, 0, "was changed after it was written"});
        }
    }
    return named;
}

void check_files(const fs::path& directory, const std::string& id, Reading& reading) {
    const auto named = check_named_files(directory, id, reading);
    for (const fs::directory_entry& entry : fs::directory_iterator(directory / id)) {
        const std::string name = entry.path().filename().string();
        // One that a kill left before its line was written.
        static const std::regex numbered(
            R"([0-9]+\.(plan\.sql|(statements|revisions|schemas)\.json))"
        );
        const bool unfinished = name.ends_with(".new") || std::regex_match(name, numbered);
        if (name != events_name && !named.contains(name) && !unfinished) {
            reading.broken.push_back({id, name, 0, "isn't part of the record"});
        }
    }
}

/// "c0007" -> 7; 0: no change's name.
int number_of(const std::string& id) {
    const bool fits =
        id.size() >= 5 && id.size() <= 9 && id[0] == 'c' &&
        std::all_of(id.begin() + 1, id.end(), [](char c) { return c >= '0' && c <= '9'; });
    return fits ? std::stoi(id.substr(1)) : 0;
}

}  // namespace

std::string Holder::text() const {
    return fmt::format(
        "{} has been running `change {}` since {} (process {})",
        printable(who),
        printable(verb),
        printable(since),
        pid
    );
}

Lock::Lock(const fs::path& directory, std::string verb, std::string who)
    : me_{std::move(verb), std::move(who), format_utc(system_clock().now_utc()), ::getpid(), {}} {
    if (!fs::exists(directory)) {
        make_secret_directory(directory);
        give_to_directory_owner(directory);
    }
    const fs::path file = directory / "lock";
    handle_.reset(::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
    if (!handle_) {
        cant("write", file);
    }
    give_to_directory_owner(file);
    if (!lock_exclusively(handle_.get())) {
        const Holder other = holder(directory).value_or(Holder());
        throw Error(
            ErrorKind::refused,
            "change_busy",
            fmt::format(
                "another process is working on the changes in {}{}",
                directory.string(),
                other.verb.empty() ? "" : ": " + other.text()
            ),
            "`tapline-central change status` shows what is running; wait for it to finish"
        );
    }
    describe_holder();
}

Lock::~Lock() {
    me_ = {};
    describe_holder();
}

void Lock::work_on(const std::string& id) {
    if (RecordReplica* replica = replica_of(*this)) {
        replica->work_on(id);
    }
    me_.change = id;
    describe_holder();
}

/// A full disk must not stop a rollback, so a failure only leaves the holder unnamed.
void Lock::describe_holder() const {
    if (::ftruncate(handle_.get(), 0) == 0 && !me_.verb.empty()) {
        const std::string text = fmt::format(
            "{}\n{}\n{}\n{}\n{}\n", me_.verb, printable(me_.who), me_.since, me_.change, me_.pid
        );
        [[maybe_unused]] const auto written = ::pwrite(handle_.get(), text.data(), text.size(), 0);
    }
}

std::optional<Holder> Lock::holder(const fs::path& directory) {
    if (!is_held(directory)) {
        return shared_state(directory).holder;
    }
    std::ifstream in(directory / "lock");
    Holder found;
    for (std::string* line : {&found.verb, &found.who, &found.since, &found.change}) {
        std::getline(in, *line);
    }
    return in >> found.pid ? found : Holder();
}

bool Lock::is_at_work(const fs::path& directory, const std::string& id) {
    const auto found = holder(directory);
    return found && (found->verb.empty() || found->change == id);
}

bool Lock::is_held(const fs::path& directory) {
    const FileDescriptor handle(
        ::open((directory / "lock").c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW)
    );
    return handle && ::flock(handle.get(), LOCK_SH | LOCK_NB) != 0;
}

Record::Record(
    fs::path root,
    std::string id,
    Author author,
    std::string last_hash,
    std::map<std::string, std::string> ends
)
    : root_(std::move(root)),
      id_(std::move(id)),
      author_(std::move(author)),
      last_hash_(std::move(last_hash)),
      ends_(std::move(ends)) {}

Record Record::begin(const fs::path& directory, Author author) {
    const auto all = list_changes(directory);
    std::string last = no_hash();
    int number = 1;
    std::map<std::string, std::string> ends;
    if (!all.empty()) {
        const std::size_t first = all.size() - std::min(all.size(), most_ends);
        for (std::size_t i = first; i < all.size(); ++i) {
            last = ends[all[i]] = read_events(directory, all[i]).last_hash;
        }
        number = number_of(all.back()) + 1;
    }
    return {directory, fmt::format("c{:04}", number), std::move(author), last, std::move(ends)};
}

Record::Record(const fs::path& directory, const std::string& id, Author author, Trust trust)
    : root_(directory), id_(id), author_(std::move(author)) {
    if (number_of(id) == 0 || !fs::exists(directory / id / events_name)) {
        throw Error(
            ErrorKind::usage,
            "unknown_change",
            fmt::format("there is no change {} in {}", printable(id, 40), directory.string()),
            "`tapline-central change list` lists the changes"
        );
    }
    Reading reading = read_events(directory, id);
    // Somebody's own notes beside it are audit's business.
    check_named_files(directory, id, reading);
    if (!reading.broken.empty() && trust == Trust::whole) {
        const Broken& first = reading.broken.front();
        throw Error(
            ErrorKind::data,
            "record_broken",
            fmt::format("{}/{} {}", id, first.file, first.what),
            fmt::format(
                "`tapline-central audit verify` lists all the damage; `change recover {}` and "
                "`change abandon {}` still work",
                id,
                id
            )
        );
    }
    whole_bytes_ = reading.whole_bytes;
    events_ = std::move(reading.events);
    last_hash_ = std::move(reading.last_hash);
}

void Record::use_revisions(const std::string& directory) {
    // Whoever reads the files reports a wrong path.
    std::error_code error;
    const fs::path resolved = fs::canonical(directory, error);
    revisions_ = error ? directory : resolved.string();
}

std::vector<fs::path> Record::versions_of(const std::string& name) const {
    std::vector<fs::path> versions;
    for (const Event& event : events_) {
        for (const std::string& stored : {name, fmt::format("{}.{}", event.n, name)}) {
            if (event.files.contains(stored)) {
                versions.push_back(directory() / stored);
            }
        }
    }
    return versions;
}

fs::path Record::file(const std::string& name) const {
    const std::vector<fs::path> versions = versions_of(name);
    return versions.empty() ? directory() / name : versions.back();
}

const Event& Record::add(
    EventKind kind, Json data, const std::map<std::string, std::string>& texts
) {
    if (!fs::exists(directory())) {
        make_secret_directory(directory());
        give_to_directory_owner(directory());
    }
    Event event;
    event.n = static_cast<std::int64_t>(events_.size()) + 1;
    event.at = format_utc(system_clock().now_utc());
    event.who = author_.who;
    event.from = author_.from;
    event.event = to_string(kind);
    event.data = std::move(data);
    const bool is_numbered =
        event.n > 1 && (kind == EventKind::planned || kind == EventKind::rehearsed);
    std::map<std::string, std::string> files;
    for (const auto& [name, text] : texts) {
        const std::string stored = is_numbered ? fmt::format("{}.{}", event.n, name) : name;
        files[stored] = text;
        event.files[stored] = digest_of(text);
    }
    Json json{{"prev", last_hash_}};
    json.update(Json(event));
    if (event.n == 1) {
        json["ends"] = ends_;
    }
    const std::string body = json_text(json).substr(1);
    const std::string hash = digest_of(body);
    const std::string line = fmt::format("{}{}\",{}\n", line_start, hash, body);
    if (RecordReplica* replica = shared_state(root_).replica) {
        replica->append(id_, event, line, files);
    }
    for (const auto& [name, text] : files) {
        write_secret_file(directory() / name, text);
        give_to_directory_owner(directory() / name);
    }
    append_synced(directory() / events_name, whole_bytes_, line);
    whole_bytes_ += line.size();
    last_hash_ = hash;
    give_to_directory_owner(directory() / events_name);
    events_.push_back(std::move(event));
    test_stop_at(("change." + to_string(kind)).c_str());
    return events_.back();
}

namespace {

/// A full disk or a power cut leaves a directory without its first line; the next one takes its
/// number.
bool has_begun(const fs::path& events) {
    std::ifstream in(events, std::ios::binary);
    std::string line;
    return std::getline(in, line) && !in.eof();
}

}  // namespace

std::string read_record_file(const fs::path& file) {
    auto text = try_read_file(file, max_record_file_bytes);
    if (!text && errno != ENOENT && errno != EACCES) {
        throw_file_error("read_file", "read", file);
    }
    return std::move(text).value_or("");
}

std::vector<std::string> list_changes(const fs::path& directory) {
    std::vector<std::string> ids;
    for (const fs::path& path : list_directory(directory)) {
        const std::string id = path.filename().string();
        if (number_of(id) > 0 && has_begun(path / events_name)) {
            ids.push_back(id);
        }
    }
    std::sort(ids.begin(), ids.end(), [](const std::string& left, const std::string& right) {
        return number_of(left) < number_of(right);
    });
    return ids;
}

std::vector<Broken> verify(const fs::path& directory) {
    std::vector<Broken> all;
    std::map<std::string, std::set<std::string>> hashes;
    int number = 1;
    const auto changes = list_changes(directory);
    for (const std::string& id : changes) {
        for (; number < number_of(id); ++number) {
            all.push_back({fmt::format("c{:04}", number), events_name, 0, "is gone"});
        }
        Reading reading = read_events(directory, id);
        check_files(directory, id, reading);
        const auto before = hashes.find(fmt::format("c{:04}", number - 1));
        const bool follows = before == hashes.end() ? number > 1 || reading.follows == no_hash()
                                                    : before->second.contains(reading.follows);
        if (!follows) {
            reading.broken.push_back(
                {id, events_name, 1, "doesn't follow the change before it, whose record was edited"}
            );
        }
        for (const auto& [earlier, end] : reading.ends) {
            const auto known = hashes.find(earlier);
            if (known != hashes.end() && !known->second.contains(end)) {
                reading.broken.push_back(
                    {earlier, events_name, 0, "lacks lines that were there when " + id + " began"}
                );
            }
        }
        const auto bytes = fs::file_size(directory / id / events_name);
        if (bytes > reading.whole_bytes && id != changes.back()) {
            reading.broken.push_back({id, events_name, 0, "has extra data after its last line"});
        }
        all.insert(all.end(), reading.broken.begin(), reading.broken.end());
        hashes[id] = std::move(reading.hashes);
        ++number;
    }
    return all;
}

}  // namespace tapline::change
