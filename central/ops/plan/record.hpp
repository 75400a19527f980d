// The audit record of changes: one directory per change and one line per event. Each line has the
// hash of the previous line. The first line records where earlier changes ended at that time,
// because a later rollback appends lines to them.
//
//   DIR/lock             held while a verb works on any change of the directory; names its holder
//   DIR/c0007/events     lines {"hash":"…","prev":"…","n":1,…}; hash = SHA-256 of all bytes of the
//                        line behind it
//   DIR/c0007/plan.json  files that an event names with their SHA-256
//
// A line is synced before the thing that it announces is done, so after a kill the record tells
// what may have happened and the database what did.
#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "central/ops/plan/event.hpp"
#include "common/system/file_descriptor.hpp"

namespace tapline::change {

/// Who writes, for all events of a run.
struct Author {
    std::string who;
    std::string from;
};

/// What the process that has the Lock says of itself. Everything is empty if it says nothing.
struct Holder {
    std::string verb;  ///< "rehearse"
    std::string who;
    std::string since;  ///< ISO 8601, UTC
    std::int64_t pid = 0;
    std::string change;  ///< which it runs or rolls back; empty: none, or not yet confirmed

    /// "anna@pi-shop has been running `change rehearse` since … (process 4711)"
    [[nodiscard]] std::string text() const;
};

/// Only one process works on the changes of a directory.
class Lock {
  public:
    /// Throws Error{refused, "change_busy"}; makes the directory, mode 0700.
    explicit Lock(
        const std::filesystem::path& directory, std::string verb = {}, std::string who = {}
    );
    ~Lock();
    Lock(const Lock&) = delete;
    Lock& operator=(const Lock&) = delete;

    /// Whether somebody has it now.
    [[nodiscard]] static bool is_held(const std::filesystem::path& directory);
    /// nullopt: nobody has it now.
    [[nodiscard]] static std::optional<Holder> holder(const std::filesystem::path& directory);
    /// Whether a living process runs that change or rolls it back. One that waits at a prompt
    /// doesn't; one that says nothing of itself may.
    [[nodiscard]] static bool is_at_work(
        const std::filesystem::path& directory, const std::string& id
    );

    /// Call it before the event that begins a run or a rollback.
    void work_on(const std::string& id);

  private:
    void describe_holder() const;

    FileDescriptor handle_;
    Holder me_;
};

class Record {
  public:
    /// The next change of the directory; its first event has still to be added. Call it with the
    /// Lock.
    [[nodiscard]] static Record begin(const std::filesystem::path& directory, Author author);
    enum class Trust {
        whole,  ///< Error{data, "record_broken"} where a line or a file of it was changed
        any,    ///< a way back must be there whatever became of the record
    };

    /// Reads; changes nothing. Throws Error{usage, "unknown_change"}.
    Record(
        const std::filesystem::path& directory,
        const std::string& id,
        Author author,
        Trust trust = Trust::whole
    );

    [[nodiscard]] const std::string& id() const noexcept { return id_; }

    [[nodiscard]] const std::vector<Event>& events() const noexcept { return events_; }

    [[nodiscard]] std::filesystem::path directory() const { return root_ / id_; }

    /// The files that were added under this name, the oldest first. There may be none.
    [[nodiscard]] std::vector<std::filesystem::path> versions_of(const std::string& name) const;
    /// The newest of them, or else where the first would be.
    [[nodiscard]] std::filesystem::path file(const std::string& name) const;

    /// Makes fold() replace the plan's directory of revision files. It isn't stored, and the files
    /// must still match the plan's digests. "" returns to the planned directory.
    void use_revisions(const std::string& directory);

    [[nodiscard]] const std::string& revisions() const noexcept { return revisions_; }

    /// Durable when it returns; with the Lock only. texts: files to keep beside it, written before.
    /// Those of a later plan or a rehearsal get the event's number, as in 12.plan.sql, so that a
    /// kill can't leave a file that differs from its digest.
    const Event& add(
        EventKind kind, Json data, const std::map<std::string, std::string>& texts = {}
    );

  private:
    Record(
        std::filesystem::path root,
        std::string id,
        Author author,
        std::string last_hash,
        std::map<std::string, std::string> ends
    );

    std::filesystem::path root_;
    std::string id_;
    Author author_;
    std::string revisions_;
    std::string last_hash_;
    std::map<std::string, std::string> ends_;  ///< of the changes before it, for its first line
    std::size_t whole_bytes_ = 0;  ///< of events; what a power cut left behind that is cut off
    std::vector<Event> events_;
};

inline constexpr std::size_t max_record_file_bytes = std::size_t{1} << 30U;

/// Returns "" if the file is missing or access is denied, so that the record counts as damaged and
/// can still be rolled back. Other failures throw Error{storage, "read_file"}.
[[nodiscard]] std::string read_record_file(const std::filesystem::path& file);

/// Ids, the oldest first.
[[nodiscard]] std::vector<std::string> list_changes(const std::filesystem::path& directory);

struct Broken {
    std::string change;
    std::string file;
    std::int64_t line = 0;  ///< of events; 0: the whole file
    std::string what;
};

/// Every line, file and link of every change. A newest line without its end is what a power cut
/// left, and no finding: nothing was done after it. Who writes all lines anew from one on isn't
/// found: a copy elsewhere finds it.
[[nodiscard]] std::vector<Broken> verify(const std::filesystem::path& directory);

}  // namespace tapline::change
