// What goes wrong on a Pi with a 32-bit system only: days after 2038, files beyond 2 and 4 GiB.
#include <filesystem>
#include <fstream>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "common/config.hpp"
#include "common/error.hpp"
#include "common/net/pki.hpp"
#include "common/system/clock.hpp"
#include "common/system/files.hpp"

namespace tapline::test {

namespace {

constexpr const char* ends_in_2059 =
    "-----BEGIN CERTIFICATE-----\n"
    "MIIBcDCCARigAwIBAgIBATAKBggqhkjOPQQDAjAXMRUwEwYDVQQDDAx0YXBsaW5l\n"
    "IHRlc3QwIBcNMjYxMjE4MDI0MjIxWhgPMjA1OTEwMjYwMjQyMjFaMBcxFTATBgNV\n"
    "BAMMDHRhcGxpbmUgdGVzdDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABHEG1fMb\n"
    "kYjNrwCfz4tiSDdNpzJD0PrNWH/poBD/6TDCEx0Wqt/N1ZrKODAT1LgOQRTjaD1N\n"
    "eZY5hpx/Fo8NvqmjUzBRMB0GA1UdDgQWBBTRJ8M5Xyk8A3yca0cJA0o29tR+nzAf\n"
    "BgNVHSMEGDAWgBTRJ8M5Xyk8A3yca0cJA0o29tR+nzAPBgNVHRMBAf8EBTADAQH/\n"
    "MAoGCCqGSM49BAMCA0YAMEMCHxV59ezlq/sK5qaz85LjREczzMWoarm0d1tsCIXB\n"
    "xxwCICGrdc46LIjx1xO5MUvt9QyRQc73ePteAp/j4DzKnps8\n"
    "-----END CERTIFICATE-----\n";

/// Holds nothing but a hole: takes no room on the disk.
struct LargeFile {
    std::filesystem::path path =
        std::filesystem::temp_directory_path() / fmt::format("tapline-large-{}", boot_id());

    explicit LargeFile(std::uintmax_t bytes) {
        std::ofstream(path).close();
        std::filesystem::resize_file(path, bytes);
    }

    ~LargeFile() { std::filesystem::remove(path); }

    LargeFile(const LargeFile&) = delete;
    LargeFile& operator=(const LargeFile&) = delete;
};

}  // namespace

TEST_CASE("A certificate may end after 2038") {
    const auto certificate = pki::Certificate::from_pem(ends_in_2059);
    CHECK(format_utc(certificate.not_after()) == "2059-10-26T02:42:21.000Z");
}

TEST_CASE("The clock's milliseconds are those of the kernel") {
    const SystemClock clock;
    const auto before = std::chrono::system_clock::now();
    const auto now = clock.now_utc();
    const auto after = std::chrono::system_clock::now();
    CHECK(now >= std::chrono::floor<std::chrono::milliseconds>(before));
    CHECK(now <= after);
}

TEST_CASE("A file of 4 GiB and a few bytes isn't taken for one of a few bytes") {
    const LargeFile file((std::uintmax_t{4} << 30) + 10);
    CHECK(std::filesystem::file_size(file.path) == (std::uintmax_t{4} << 30) + 10);
    CHECK_THROWS_AS(read_file_if_exists(file.path), Error);
    CHECK_THROWS_AS(ConfigFile::read(file.path.string(), true), Error);
}

}  // namespace tapline::test
