#include "agent/journal/file/restored.hpp"

#include <array>
#include <cstdint>
#include <fstream>
#include <system_error>

#include "agent/journal/file/wal_file.hpp"

namespace tapline::journal {

bool is_whole_copy(const std::filesystem::path& file) {
    // https://sqlite.org/fileformat2.html#the_database_header
    constexpr std::size_t write_version_at = 18;
    constexpr std::size_t page_count_at = 28;
    constexpr char without_wal = 1;
    std::array<char, page_count_at + 4> header{};
    std::error_code missing;
    const auto bytes = std::filesystem::file_size(file, missing);
    if (missing || !std::ifstream(file, std::ios::binary).read(header.data(), header.size())) {
        return false;
    }
    std::uintmax_t pages = 0;
    for (std::size_t at = page_count_at; at < header.size(); ++at) {
        pages = (pages << 8U) | static_cast<unsigned char>(header[at]);
    }
    return header[write_version_at] == without_wal &&
           bytes >= pages * static_cast<std::uintmax_t>(page_size_of(file));
}

}  // namespace tapline::journal
