#include "central/ingest/offline/export_reader.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <new>
#include <string_view>
#include <utility>

#include <zlib.h>

#include <fmt/format.h>

#include "central/ingest/settle/core/prepare.hpp"
#include "common/error.hpp"
#include "common/sha256.hpp"

namespace tapline::offline {

namespace {

constexpr const char* again =
    "nothing was settled; copy the file again, or export again at the device, whose journal still "
    "has every pour";
constexpr std::string_view begins = R"({"tapline_export":)";

Error bad_file(const char* code, const std::filesystem::path& file, const std::string& what) {
    return {ErrorKind::data, code, fmt::format("{}: {}", file.string(), what), again};
}

/// The first and last lines are decoded before the digest is checked. An error in them means that
/// the file was edited or damaged, so the advice must not blame the agent.
template <typename Decode>
auto decode_unverified(const std::filesystem::path& file, std::string_view line, Decode decode) {
    try {
        return decode(line);
    } catch (const Error& failure) {
        if (failure.kind() != ErrorKind::protocol) {
            throw;
        }
        throw bad_file(
            "malformed", file, fmt::format("it has changed since the export: {}", failure.what())
        );
    }
}

/// gzgets takes whatever isn't one more gzip stream behind a packed file for its end. False for a
/// file that isn't packed.
bool has_more_than_streams(const std::filesystem::path& file) {
    std::ifstream raw(file, std::ios::binary);
    std::array<char, 65'536> packed{};
    std::array<Bytef, 65'536> unpacked{};
    z_stream stream{};
    if (::inflateInit2(&stream, MAX_WBITS + 16) != Z_OK) {
        throw std::bad_alloc();
    }
    const std::unique_ptr<z_stream, int (*)(z_stream*)> ending(&stream, ::inflateEnd);
    bool one_ended = false;
    int code = Z_OK;
    while (code == Z_OK || code == Z_BUF_ERROR || code == Z_STREAM_END) {
        if (stream.avail_in == 0) {
            raw.read(packed.data(), packed.size());
            stream.avail_in = static_cast<uInt>(raw.gcount());
            // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): bytes are bytes
            stream.next_in = reinterpret_cast<Bytef*>(packed.data());
        }
        if (stream.avail_in == 0) {
            return one_ended && code != Z_STREAM_END;
        }
        if (code == Z_STREAM_END) {
            one_ended = true;
            ::inflateReset(&stream);
        }
        stream.next_out = unpacked.data();
        stream.avail_out = static_cast<uInt>(unpacked.size());
        code = ::inflate(&stream, Z_NO_FLUSH);
    }
    return one_ended;
}

/// The digest first: what was damaged on its way shall not be taken for an agent's mistake.
wire::ExportEnd check_digest(const std::filesystem::path& file) {
    ExportReader reader(file);
    Sha256 digest;
    digest.add(reader.first_line());
    std::string line;
    for (std::int64_t lines = 0;; ++lines) {
        line = reader.line();
        if (line.empty() || line.back() != '\n' || lines > wire::max_export_batches) {
            throw bad_file(
                "cut_file", file, "its end is missing, so it was truncated or is still being copied"
            );
        }
        if (wire::is_export_end(line)) {
            break;
        }
        digest.add(line);
    }
    const auto end = decode_unverified(file, line, wire::decode_export_end);
    if (digest.finish() != end.sha256) {
        throw bad_file("digest_mismatch", file, "its contents have changed since the export");
    }
    if (!reader.line().empty() || has_more_than_streams(file)) {
        throw bad_file("trailing_data", file, "it has extra data after its end");
    }
    return end;
}

void check_next(
    const std::filesystem::path& file, const wire::Batch& batch, const wire::ExportEnd& so_far
) {
    const bool tied = batch.first_seq == so_far.last_seq + 1 && batch.prev_hash == so_far.hash;
    if (!tied) {
        throw bad_file(
            "contradiction",
            file,
            fmt::format("pours between {} and {} are missing", so_far.last_seq, batch.first_seq)
        );
    }
}

/// Opening a pipe would wait for its writer.
gzFile_s* open_plain(const std::filesystem::path& file) {
    std::error_code missing;
    if (std::filesystem::exists(file, missing) && !std::filesystem::is_regular_file(file)) {
        throw Error(
            ErrorKind::usage,
            "no_file",
            fmt::format("{} isn't a regular file", file.string()),
            "give the file that `tapline-agent journal export` wrote; a pipe won't do, because the "
            "file is read twice"
        );
    }
    return ::gzopen(file.c_str(), "rbe");
}

}  // namespace

ExportReader::ExportReader(const std::filesystem::path& file)
    : file_(file), packed_(open_plain(file)) {
    if (packed_ == nullptr) {
        throw Error(
            ErrorKind::usage,
            "no_file",
            fmt::format("{} can't be read: {}", file.string(), std::strerror(errno)),
            "give the file that `tapline-agent journal export` wrote"
        );
    }
    first_line_ = line();
    if (!first_line_.starts_with(begins)) {
        throw bad_file(
            "not_an_export", file, "it wasn't written by `tapline-agent journal export`"
        );
    }
    header_ = decode_unverified(file, first_line_, wire::decode_export_header);
}

void ExportReader::Close::operator()(gzFile_s* file) const noexcept {
    ::gzclose(file);
}

std::string ExportReader::line() {
    std::string text;
    std::array<char, 65'536> piece{};
    while (text.empty() || text.back() != '\n') {
        const auto before = ::gztell(packed_.get());
        const char* got = ::gzgets(packed_.get(), piece.data(), static_cast<int>(piece.size()));
        if (got == nullptr) {
            int code = Z_OK;
            ::gzerror(packed_.get(), &code);
            if (code != Z_OK && code != Z_BUF_ERROR && code != Z_STREAM_END) {
                throw bad_file("damaged", file_, "it can't be unpacked any further");
            }
            return text;
        }
        // By their number: a byte of 0 is no end.
        text.append(got, static_cast<std::size_t>(::gztell(packed_.get()) - before));
        if (text.size() > wire::max_export_line_bytes) {
            throw bad_file("not_an_export", file_, "one of its lines is too long");
        }
    }
    return text;
}

std::optional<wire::Batch> ExportReader::next() {
    const auto text = line();
    if (text.empty() || wire::is_export_end(text)) {
        return std::nullopt;
    }
    auto batch = wire::decode_batch(text);
    batch.journal_id = header_.journal_id;
    batch.epoch = header_.epoch;
    // The sample is of the moment of the export: against today's clock it would shift every pour of
    // a boot without synchronised time by the days that the file was on its way.
    batch.clock.boot_id.clear();
    // Older agents report acknowledged rows only in the header.
    batch.acked_before = std::max(batch.acked_before, header_.acked_through);
    return batch;
}

Verified verify_export(const std::filesystem::path& file) {
    const auto end = check_digest(file);
    ExportReader reader(file);
    wire::ExportEnd so_far;
    so_far.last_seq = reader.header().first_seq - 1;
    so_far.hash = reader.header().prev_hash;
    while (auto batch = reader.next()) {
        check_next(file, *batch, so_far);
        ++so_far.batches;
        so_far.rows += static_cast<std::int64_t>(batch->rows.size());
        so_far.last_seq = batch->last_seq;
        so_far.hash = batch->hash;
        // The times don't matter here, so neither does the moment.
        const auto prepared = settle::prepare("import", std::move(*batch), 0);
        if (!prepared) {
            const wire::Problem& problem = prepared.error();
            throw bad_file("contradiction", file, problem.code + ": " + problem.detail);
        }
    }
    const bool same = so_far.batches == end.batches && so_far.rows == end.rows &&
                      so_far.last_seq == end.last_seq && so_far.hash == end.hash;
    if (!same) {
        throw bad_file("contradiction", file, "its end record doesn't match its batches");
    }
    return {reader.header(), end};
}

}  // namespace tapline::offline
