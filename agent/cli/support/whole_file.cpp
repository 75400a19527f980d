#include "agent/cli/support/whole_file.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <string_view>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <unistd.h>
#include <zlib.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/system/child.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"
#include "common/system/pipe.hpp"
#include "common/system/scoped_path.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::size_t max_words_bytes = std::size_t{64} * 1024;
constexpr unsigned max_piece_bytes = 1U << 30U;

[[noreturn]] void fail(const char* did, const fs::path& path, int why) {
    const bool full = why == ENOSPC || why == EDQUOT || why == EFBIG;
    throw Error(
        full ? ErrorKind::storage_full : ErrorKind::storage,
        full ? "disk_full" : "write_file",
        fmt::format("can't {} {}: {}", did, path.string(), std::strerror(why)),
        "nothing was left behind; give -o a writable location with enough room"
    );
}

/// zlib writes plain bytes too ("T"), so there is one way out.
class Output {
  public:
    Output(int descriptor, const fs::path& path, bool packed) : path_(path) {
        const int own = ::dup(descriptor);
        file_ = own < 0 ? nullptr : ::gzdopen(own, packed ? "wb6" : "wbT");
        if (file_ == nullptr) {
            fail("write", path_, own < 0 ? errno : ENOMEM);
        }
    }

    ~Output() {
        if (file_ != nullptr) {
            ::gzclose(file_);
        }
    }

    Output(const Output&) = delete;
    Output& operator=(const Output&) = delete;

    void put(std::string_view bytes) {
        while (!bytes.empty()) {
            const auto piece =
                static_cast<unsigned>(std::min<std::size_t>(bytes.size(), max_piece_bytes));
            errno = 0;
            const int done = ::gzwrite(file_, bytes.data(), piece);
            if (done <= 0) {
                fail("write", path_, errno == 0 ? EIO : errno);
            }
            bytes.remove_prefix(static_cast<std::size_t>(done));
        }
    }

    void close() {
        errno = 0;
        if (::gzclose(std::exchange(file_, nullptr)) != Z_OK) {
            fail("write", path_, errno == 0 ? EIO : errno);
        }
    }

  private:
    fs::path path_;
    gzFile file_ = nullptr;
};

json error_json(const Error& error) {
    return {
        {"kind", static_cast<int>(error.kind())},
        {"code", error.code()},
        {"what", error.what()},
        {"hint", error.hint()}};
}

/// The child's whole life: fills, and says how it went.
json fill_in(
    int file, const fs::path& path, bool packed, const std::function<std::string(const Put&)>& fill
) {
    try {
        Output output(file, path, packed);
        auto words = fill([&output](std::string_view bytes) { output.put(bytes); });
        output.close();
        return {{"words", std::move(words)}};
    } catch (const Error& error) {
        return {{"error", error_json(error)}};
    }
}

std::string in_a_child(
    int file, const fs::path& path, bool packed, const std::function<std::string(const Put&)>& fill
) {
    Pipe pipe;
    const auto body = [&] {
        pipe.reader.reset();
        return write_all(pipe.writer.get(), json_text(fill_in(file, path, packed, fill))) ? 0 : 1;
    };
    const pid_t child = pipe.open() ? fork_child(body) : -1;
    if (child < 0) {
        fail("start a process for", path, errno);
    }
    pipe.writer.reset();
    const auto text = read_up_to(pipe.reader.get(), max_words_bytes).value_or("");
    const int status = wait_for_child(child);
    if (status == 128 + SIGPIPE) {
        ::raise(SIGPIPE);  // whoever reads the standard output has enough of it
    }
    const auto said = try_parse_json(text);
    if (!said.is_object()) {
        throw Error(
            ErrorKind::bug,
            "child_died",
            fmt::format("the process that wrote {} died (status {})", path.string(), status),
            "nothing was left behind; see dmesg, and try again"
        );
    }
    if (const auto error = said.find("error"); error != said.end()) {
        throw Error(
            static_cast<ErrorKind>(error->at("kind").get<int>()),
            error->at("code"),
            error->at("what").get<std::string>(),
            error->at("hint")
        );
    }
    return said.at("words");
}

bool has_companions_name(const std::string& name) {
    constexpr std::array<std::string_view, 3> endings{"-wal", "-shm", "-journal"};
    return name.find(".tapline") != std::string::npos ||
           std::any_of(endings.begin(), endings.end(), [&name](auto ending) {
               return name.ends_with(ending);
           });
}

/// An earlier export, bundle, or what mktemp(1) made.
bool may_be_replaced(const fs::path& path) {
    const auto begin = read_file_head(path, 512).value_or("");
    constexpr std::size_t tar_magic_at = 257;  // ustar, POSIX.1 pax
    return begin.empty() || begin.starts_with("\x1f\x8b") ||
           begin.starts_with(R"({"tapline_export":)") ||
           (begin.size() > tar_magic_at && begin.substr(tar_magic_at).starts_with("ustar"));
}

/// A rename puts a file in the place of anything: of /dev/null for the whole machine, of the
/// journal itself.
void check_place(const fs::path& path) {
    std::error_code unknown;
    const auto found = fs::symlink_status(path, unknown).type();
    const bool nothing = found == fs::file_type::not_found || found == fs::file_type::none;
    if (!nothing && found != fs::file_type::regular) {
        throw Error(
            ErrorKind::usage,
            "not_a_file",
            fmt::format("{} is not a regular file; nothing was written", path.string()),
            "Name a file to create or replace, or - for standard output."
        );
    }
    const auto name = path.filename().string();
    if (has_companions_name(name)) {
        throw Error(
            ErrorKind::usage,
            "not_replaced",
            fmt::format(
                "'{}' is named like a file that belongs to a journal; nothing was written",
                path.string()
            ),
            "Choose a name without .tapline, -wal, -shm or -journal, such as pours.jsonl."
        );
    }
    if (name.empty() || (!nothing && !may_be_replaced(path))) {
        throw Error(
            ErrorKind::usage,
            "not_replaced",
            fmt::format(
                "'{}' is not an export or a bundle, so it can't be replaced; nothing was written",
                path.string()
            ),
            "Name another file."
        );
    }
}

}  // namespace

std::string write_whole_file(
    const std::filesystem::path& path,
    bool packed,
    const std::function<std::string(const Put&)>& fill
) {
    if (path == "-") {
        return in_a_child(STDOUT_FILENO, path, packed, fill);
    }
    check_place(path);
    const ScopedPath beside(path.string() + ".partial");
    beside.remove();
    FileDescriptor file(
        ::open(beside.path().c_str(), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600)
    );
    if (!file) {
        fail("write", beside.path(), errno);
    }
    auto words = in_a_child(file.get(), path, packed, fill);
    const bool empty = ::lseek(file.get(), 0, SEEK_CUR) == 0;
    if (::fsync(file.get()) != 0) {
        fail("sync", beside.path(), errno);
    }
    file.reset();
    test_stop_at("whole_file.rename");
    if (!empty) {
        if (::rename(beside.path().c_str(), path.c_str()) != 0) {
            fail("move the finished file to", path, errno);
        }
        if (!sync_path(path.parent_path())) {
            fail("sync the directory of", path, errno);
        }
    }
    return words;
}

}  // namespace tapline::cli
