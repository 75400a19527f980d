// The libFuzzer program for all file formats. TAPLINE_FUZZ_FORMAT chooses one. If
// TAPLINE_FUZZ_SEEDS names a directory, the format's seeds are written there first.
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <fstream>

#include "common/spdlog.hpp"
#include "tests/fuzz/formats.hpp"

namespace {

tapline::fuzz::Format chosen_format() {
    const char* const name = std::getenv("TAPLINE_FUZZ_FORMAT");
    for (const auto& format : tapline::fuzz::all_formats()) {
        if (name != nullptr && format.name == name) {
            return format;
        }
    }
    std::fputs("TAPLINE_FUZZ_FORMAT names no format; see tests/fuzz/run\n", stderr);
    std::exit(2);
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerInitialize(int* /*argc*/, char*** /*argv*/) {
    spdlog::set_level(spdlog::level::off);
    if (const char* const directory = std::getenv("TAPLINE_FUZZ_SEEDS")) {
        int number = 0;
        for (const auto& seed : chosen_format().seeds()) {
            const auto file = std::filesystem::path(directory) / std::to_string(++number);
            std::ofstream(file, std::ios::binary) << seed;
        }
    }
    return 0;
}

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    static const auto format = chosen_format();
    format.check({reinterpret_cast<const char*>(data), size});
    return 0;
}
