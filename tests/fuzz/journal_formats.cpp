// A journal's pages and its -wal, as salvage reads them. SQLite is the reference for the -wal.
#include <algorithm>
#include <cstring>

#include <arpa/inet.h>
#include <sqlite3.h>

#include "agent/journal/file/wal_file.hpp"
#include "agent/salvage/judge.hpp"
#include "agent/salvage/scan.hpp"
#include "tests/fuzz/formats.hpp"
#include "tests/fuzz/sample_journal.hpp"
#include "tests/sqlite/files.hpp"

namespace tapline::fuzz {

namespace {

constexpr std::size_t wal_header_bytes = 32;
constexpr std::size_t frame_header_bytes = 24;
constexpr std::size_t frame_bytes = frame_header_bytes + sample_page_bytes;

/// Returns whether salvage finds proven pours and nothing in doubt.
bool check_salvage(const std::filesystem::path& file) {
    static const auto usual_layout = salvage::pour_layout();
    salvage::Pages pages(file);
    auto trees = salvage::map_trees(pages);
    const auto layout = salvage::with_added_columns(usual_layout, trees.pours_sql);
    auto found = salvage::scan(pages, layout, std::move(trees));
    const auto read = [&](const salvage::FoundRow& row) {
        auto again = salvage::read_row(pages, layout, found, row);
        expect(again.has_value(), "a decoded row can be read again");
        return std::move(again->pour);
    };
    const auto verdict = salvage::judge(found, read);

    std::set<Seq> taken;
    const auto take = [&](Seq seq) {
        expect(seq > 0 && seq <= verdict.top, "the next pour gets a new seq");
        expect(taken.insert(seq).second, "no seq is given twice");
    };
    for (const auto& whole : verdict.whole) {
        const RawPour pour = read(found.rows.at(whole.row));
        take(pour.seq);
        expect(
            !whole.proven || sample_journal().hashes.contains(next_hash({}, pour)),
            "a proven pour is one that was written"
        );
    }
    std::set<Seq> in_doubt;
    for (const auto& doubtful : verdict.doubtful) {
        if (doubtful.place != 0) {
            take(doubtful.place);
        }
        if (doubtful.row) {
            const auto& row = found.rows.at(*doubtful.row);
            in_doubt.insert(row.seq);
            expect(!salvage::raw_bytes(pages, row).empty(), "a doubtful row has evidence");
        }
    }
    for (const auto& row : found.rows) {
        const bool unsent = row.origin == salvage::Origin::tree && row.seq > verdict.settled.seq;
        expect(
            !unsent || taken.contains(row.seq) || in_doubt.contains(row.seq),
            "an unsent row is kept or reported"
        );
    }
    expect(verdict.missing >= 0, "the counts add up");
    return verdict.proven > 0 && verdict.doubtful.empty() && found.findings.empty();
}

bool check_pages(std::string_view input) {
    return check_salvage(write_scratch_file("pages.db", input));
}

/// In the machine's byte order.
std::uint32_t word_at(std::string_view bytes, std::size_t at) {
    std::uint32_t word = 0;
    std::memcpy(&word, bytes.data() + at, sizeof word);
    return word;
}

/// https://sqlite.org/fileformat2.html#checksum_algorithm
void repair_checksums(std::string& wal) {
    for (std::size_t at = wal_header_bytes, previous = 24; at + frame_bytes <= wal.size();
         at += frame_bytes) {
        std::uint32_t first = ntohl(word_at(wal, previous));
        std::uint32_t second = ntohl(word_at(wal, previous + 4));
        const auto covered =
            wal.substr(at, 8) + wal.substr(at + frame_header_bytes, sample_page_bytes);
        for (std::size_t word = 0; word < covered.size(); word += 8) {
            first += word_at(covered, word) + second;
            second += word_at(covered, word + 4) + first;
        }
        const std::array sum{htonl(first), htonl(second)};
        previous = at + 16;
        std::memcpy(wal.data() + previous, sum.data(), sizeof sum);
    }
}

struct Recovery {
    std::int64_t frames = 0;  ///< up to the last commit
    std::uint32_t database_pages = 0;
};

/// https://sqlite.org/walformat.html#the_wal_index_header
Recovery recover_with_sqlite(const std::filesystem::path& file) {
    test::Plain reader(file);
    sqlite3_db_config(reader.handle(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
    reader.run("PRAGMA schema_version");  // recovery comes first, even if this fails
    const auto index = test::all_of(file.string() + "-shm");
    return index.size() < 24 ? Recovery{} : Recovery{word_at(index, 16), word_at(index, 20)};
}

/// If the first byte is odd, the checksums are repaired, so that changed frames count.
bool check_wal(std::string_view input) {
    if (input.empty()) {
        return false;
    }
    std::string bytes(input.substr(1));
    if (input[0] % 2 != 0) {
        repair_checksums(bytes);
    }
    const auto file = write_scratch_file("wal.db", sample_journal().main);
    const auto wal = write_scratch_file("wal.db-wal", bytes);
    const auto report = journal::read_wal(wal, sample_page_bytes);
    const auto pages = journal::read_wal_pages(wal, sample_page_bytes);
    std::int64_t frames = 0;
    for (const auto& [number, at] : pages.images) {
        expect(at + pages.page_size <= std::ssize(bytes), "a page lies within the file");
        frames = std::max(frames, at / std::int64_t{frame_bytes} + 1);
    }
    expect(
        journal::wal_position(wal).frames <= std::ssize(bytes) / std::int64_t{frame_bytes},
        "the end lies within the file"
    );
    const bool sound = check_salvage(file);
    if (report.problem) {
        return false;
    }
    const auto reference = recover_with_sqlite(file);
    expect(
        std::min(report.frames, frames) >= reference.frames,
        "we read every commit that SQLite reads"
    );
    expect(
        pages.broken_frames > 0 ||
            (frames == reference.frames && pages.database_pages == reference.database_pages),
        "a commit that SQLite drops is reported"
    );
    return sound && frames > 0;
}

}  // namespace

Format pages_format() {
    return {"pages", [] { return std::vector{sample_journal().main}; }, check_pages};
}

Format wal_format() {
    const auto seeds = [] {
        return std::vector{"0" + sample_journal().wal, "1" + sample_journal().wal};
    };
    return {"wal", seeds, check_wal};
}

}  // namespace tapline::fuzz
