#include "common/system/files.hpp"

#include <sys/mman.h>

#include <catch2/catch.hpp>

#include "common/system/child.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/pipe.hpp"
#include "common/system/temporary_directory.hpp"

namespace tapline {

namespace {

struct MemoryFile {
    FileDescriptor descriptor{::memfd_create("files_test", MFD_CLOEXEC)};
    std::string path = "/proc/self/fd/" + std::to_string(descriptor.get());

    explicit MemoryFile(std::string_view bytes) { REQUIRE(write_all(descriptor.get(), bytes)); }
};

}  // namespace

TEST_CASE("A file is read up to its limit and refused one byte beyond it", "[files]") {
    const std::string bytes = std::string(20'000, '\0') + "end";
    const MemoryFile file(bytes);
    CHECK(read_file(file.path, bytes.size()) == bytes);
    const int error = try_read_file(file.path, bytes.size() - 1) ? 0 : errno;
    CHECK(error == EFBIG);
    CHECK_THROWS_WITH(read_file("/dev/zero"), "can't read /dev/zero: File too large");
    CHECK(read_file(MemoryFile("").path, 0).empty());
}

TEST_CASE("A missing file is distinguished from an unreadable one", "[files]") {
    CHECK_FALSE(read_file_if_exists("/proc/self/missing"));
    CHECK_THROWS_WITH(read_file("/proc/self/missing"), Catch::Contains("No such file"));
    CHECK_THROWS_WITH(read_file_if_exists("/proc/self"), "can't read /proc/self: Is a directory");
    CHECK_FALSE(read_file_tail("/proc/self/missing", 1));
}

TEST_CASE("The head and tail of a file stop at the limit, also beyond 4 GiB", "[files]") {
    const MemoryFile file("abcde");
    CHECK(read_file_head(file.path, 2) == "ab");
    CHECK(read_file_head(file.path, 6) == "abcde");
    CHECK(read_file_tail(file.path, 2) == "de");
    CHECK(read_file_tail(file.path, 6) == "abcde");
    REQUIRE(::pwrite(file.descriptor.get(), "xyz", 3, off_t{1} << 32U) == 3);
    CHECK(read_file_tail(file.path, 2) == "yz");
}

TEST_CASE("A write that stops halfway and a failed sync are reported", "[files]") {
    Pipe pipe;
    REQUIRE(pipe.open());
    REQUIRE(::fcntl(pipe.writer.get(), F_SETFL, O_NONBLOCK) == 0);
    CHECK_FALSE(write_all(pipe.writer.get(), std::string(2 * default_max_file_bytes, 'x')));
    CHECK(read_up_to(pipe.reader.get(), 3) == "xxx");
    CHECK_FALSE(sync_path("/proc/self/missing"));
    CHECK(sync_path(""));
}

TEST_CASE("A descriptor is closed by its last owner only", "[files]") {
    const auto is_open = [](int number) { return ::fcntl(number, F_GETFD) >= 0; };
    Pipe pipe;
    REQUIRE(pipe.open());
    const int reader = pipe.reader.get();
    const int writer = pipe.writer.get();
    {
        FileDescriptor owner(std::move(pipe.reader));
        owner = std::move(pipe.writer);
        pipe = {};
        CHECK_FALSE(is_open(reader));
        CHECK(is_open(writer));
    }
    CHECK_FALSE(is_open(writer));
}

TEST_CASE("A forked child that throws leaves its parent's files alone") {
    const TemporaryDirectory directory(std::filesystem::temp_directory_path(), "files_test");
    const pid_t child = fork_child([]() -> int { throw std::runtime_error("no Error of ours"); });
    CHECK(wait_for_child(child) == forked_child_threw);
    CHECK(std::filesystem::exists(directory.path()));
}

TEST_CASE("A scoped file never takes a directory's contents with it, and a kept one stays") {
    const TemporaryDirectory directory(std::filesystem::temp_directory_path(), "files_test");
    const auto inner = directory.path() / "a" / "b";
    std::filesystem::create_directories(inner);
    ScopedPath(inner.parent_path()).remove();
    ScopedPath(inner).keep_as(inner);
    CHECK(std::filesystem::exists(inner));
    { const ScopedPath tree(inner.parent_path(), ScopedPath::Kind::tree); }
    CHECK(std::filesystem::is_empty(directory.path()));
}

}  // namespace tapline
