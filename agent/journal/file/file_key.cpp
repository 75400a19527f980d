#include "agent/journal/file/file_key.hpp"

#include <sys/stat.h>

namespace tapline::journal {

std::optional<FileKey> key_of(const std::filesystem::path& file) {
    struct stat status {};

    return ::stat(file.c_str(), &status) == 0 ? std::optional(FileKey{status.st_dev, status.st_ino})
                                              : std::nullopt;
}

Error replaced_error(const std::filesystem::path& file, const std::string& what) {
    return {
        ErrorKind::storage,
        "replaced",
        file.string() + ": " + what,
        "The agent reopens the file by itself. If you ran a command, run it again."};
}

}  // namespace tapline::journal
