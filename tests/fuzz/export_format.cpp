// Files of `journal export`, as `import` verifies and reads them.
#include <optional>

#include <zlib.h>

#include "central/ingest/offline/export_reader.hpp"
#include "common/error.hpp"
#include "tests/fuzz/formats.hpp"
#include "tests/fuzz/sample_journal.hpp"
#include "tests/sqlite/files.hpp"

namespace tapline::fuzz {

namespace {

std::string gzipped(std::string_view text) {
    const auto file = write_scratch_file("export.gz", "");
    gzFile packed = ::gzopen(file.c_str(), "wb");
    ::gzwrite(packed, text.data(), static_cast<unsigned>(text.size()));
    expect(::gzclose(packed) == Z_OK, "the seed can be packed");
    return test::all_of(file);
}

/// Where the sample's last line begins.
std::size_t sample_end_at() {
    const auto& text = sample_journal().exported;
    return text.rfind('\n', text.size() - 2) + 1;
}

std::string with_valid_end(std::string_view lines) {
    auto end = wire::decode_export_end(sample_journal().exported.substr(sample_end_at()));
    end.sha256 = sha256(lines);
    return std::string(lines) + wire::encode(end) + "\n";
}

std::optional<offline::Verified> try_verify(const std::filesystem::path& file) {
    try {
        return offline::verify_export(file);
    } catch (const Error& error) {
        expect(
            error.kind() == ErrorKind::data || error.kind() == ErrorKind::protocol,
            "the error blames the file"
        );
        expect(!error.code().empty() && !error.hint().empty(), "the error has a code and a hint");
        return std::nullopt;
    }
}

/// If the first byte is odd, a last line with the right digest is added, so that changes get past
/// it.
bool check_export(std::string_view input) {
    if (input.empty()) {
        return false;
    }
    const auto bytes =
        input[0] % 2 != 0 ? with_valid_end(input.substr(1)) : std::string(input.substr(1));
    const auto file = write_scratch_file("export", bytes);
    const auto verified = try_verify(file);
    if (!verified) {
        return false;
    }
    offline::ExportReader reader(file);
    Seq last = verified->header.first_seq - 1;
    std::int64_t rows = 0;
    while (const auto batch = reader.next()) {
        for (const auto& pour : batch->rows) {
            expect(pour.seq > last, "pours ascend");
            expect(
                batch->truncated || sample_journal().hashes.contains(next_hash({}, pour)),
                "an accepted pour is one that was exported"
            );
            last = pour.seq;
            ++rows;
        }
    }
    expect(rows == verified->end.rows, "every verified pour is read");
    const auto half = bytes.substr(0, bytes.size() / 2);
    expect(!try_verify(write_scratch_file("export", half)), "a truncated file is refused");
    expect(
        !try_verify(write_scratch_file("export", bytes + bytes)),
        "a second export in the file isn't ignored"
    );
    return true;
}

std::vector<std::string> export_seeds() {
    const auto& text = sample_journal().exported;
    return {"0" + text, "0" + gzipped(text), "1" + text.substr(0, sample_end_at())};
}

}  // namespace

Format export_format() {
    return {"export", export_seeds, check_export};
}

}  // namespace tapline::fuzz
