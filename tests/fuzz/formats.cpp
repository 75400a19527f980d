#include "tests/fuzz/formats.hpp"

#include <fstream>
#include <stdexcept>

#include "tests/sqlite/files.hpp"

namespace tapline::fuzz {

std::array<Format, 5> all_formats() {
    return {pages_format(), wal_format(), export_format(), revision_format(), rules_format()};
}

void expect(bool holds, const char* invariant) {
    if (!holds) {
        throw std::logic_error(std::string("broken invariant: ") + invariant);
    }
}

std::filesystem::path write_scratch_file(const std::string& name, std::string_view bytes) {
    static const test::TempDir directory;
    std::ofstream file(directory / name, std::ios::binary);
    file << bytes << std::flush;
    expect(file.good(), "the scratch file can be written");
    return directory / name;
}

}  // namespace tapline::fuzz
