// A connection for reading an adopted journal, whether or not an agent is running.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "common/error.hpp"

namespace tapline::journal {

/// refused/"not_adopted": the path names nothing.
[[nodiscard]] Error missing_journal(const std::filesystem::path& file);

/// refused/"not_adopted": a file of another shape; "emptied" where an adopted journal stood before.
[[nodiscard]] Error not_ours(const std::filesystem::path& real_journal, const std::string& shape);

[[nodiscard]] FileError unknown_shape(
    const std::filesystem::path& real_journal, const Recognised& found
);

/// On a full card that has no -shm others are shut out meanwhile: they can't open it either.
[[nodiscard]] Database open_to_look(const std::filesystem::path& real_journal);

/// A copy beside the journal with pours that neither central nor the journal has: of a file that
/// was removed or replaced while central was away.
struct UnsentCopy {
    std::filesystem::path file;
    std::int64_t pours = 0;
};

/// The one with the most; nullopt: there is none. Looks at `max_copies` at most.
[[nodiscard]] std::optional<UnsentCopy> find_unsent_copy(const std::filesystem::path& real_journal);

/// What a person does about it.
[[nodiscard]] std::string unsent_copy_advice(const std::filesystem::path& copy);

/// What a person does about pours that wait beside a journal (damaged_files.hpp).
[[nodiscard]] std::string waiting_advice(const std::filesystem::path& real_journal);

struct Reading {
    Database database;
    std::string revision;  ///< "j0001"
};

/// Takes no lock that the agent or the tap's program could meet. Becomes the file's owner first, as
/// everything does. Throws refused/"not_adopted", refused/"wrong_owner", storage*. to_stay: for
/// more than a look; on a full card that has no -shm it throws storage_full then.
[[nodiscard]] Reading open_for_reading(const std::filesystem::path& file, bool to_stay = false);

/// The result changes whenever another connection has committed.
[[nodiscard]] std::int64_t data_version(Reading& reading);

}  // namespace tapline::journal
