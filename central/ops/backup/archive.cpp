#include "central/ops/backup/archive.hpp"

#include <algorithm>
#include <charconv>
#include <map>

#include <fcntl.h>
#include <sodium.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/sha256.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"
#include "common/system/scoped_path.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::backup {

namespace fs = std::filesystem;

namespace {

using Json = nlohmann::ordered_json;
using PartSizes = std::map<std::string, std::uint64_t>;

constexpr std::string_view archive_magic = "tapline sealed backup 1\n";
constexpr std::size_t fingerprint_digits = 16;
constexpr std::size_t index_length_digits = 7;  // which also limits the index
constexpr std::uint64_t chunk_bytes = std::uint64_t{1} << 20U;
constexpr std::size_t stream_key_bytes = crypto_secretstream_xchacha20poly1305_KEYBYTES;
constexpr std::size_t stream_header_bytes = crypto_secretstream_xchacha20poly1305_HEADERBYTES;
constexpr std::size_t message_overhead_bytes = crypto_secretstream_xchacha20poly1305_ABYTES;

unsigned char* raw_bytes(std::string& text) {
    return reinterpret_cast<unsigned char*>(text.data());
}

[[noreturn]] void damaged_file(const fs::path& file, const std::string& problem) {
    throw Error(
        ErrorKind::data,
        "backup_damaged",
        fmt::format("{} {}", file.string(), problem),
        "fetch it again if it is a copy; otherwise move this backup's files away and use another"
    );
}

class InputFile {
  public:
    explicit InputFile(const fs::path& path)
        : path_(path), file_(::open(path.c_str(), O_RDONLY | O_CLOEXEC)) {
        if (!file_) {
            throw_file_error("read_file", "open", path_);
        }
    }

    [[nodiscard]] std::string read(std::size_t count) {
        auto bytes = read_up_to(file_.get(), count);
        if (!bytes) {
            throw_file_error("read_file", "read", path_);
        }
        if (bytes->size() != count) {
            damaged_file(path_, "is incomplete");
        }
        read_bytes_ += count;
        return std::move(*bytes);
    }

    [[nodiscard]] std::uint64_t read_bytes() const noexcept { return read_bytes_; }

  private:
    fs::path path_;
    FileDescriptor file_;
    std::uint64_t read_bytes_ = 0;
};

/// It gets its name only when it is whole and synced.
class OutputFile {
  public:
    explicit OutputFile(const fs::path& path) : path_(path), part_(path.string() + ".part") {
        ::unlink(part_.path().c_str());
        file_.reset(::open(part_.path().c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
        if (!file_) {
            throw_file_error("write_file", "create", part_.path());
        }
    }

    void write(std::string_view bytes) const {
        if (!write_all(file_.get(), bytes)) {
            throw_file_error("write_file", "write", part_.path());
        }
    }

    void finish() const {
        give_to_directory_owner(part_.path());
        if (::fsync(file_.get()) != 0 || ::rename(part_.path().c_str(), path_.c_str()) != 0 ||
            !sync_path(path_.parent_path())) {
            throw_file_error("write_file", "install", path_);
        }
    }

  private:
    fs::path path_;
    ScopedPath part_;
    FileDescriptor file_;
};

class ArchiveWriter {
  public:
    ArchiveWriter(const fs::path& path, const PublicKey& key, const std::string& index)
        : file_(path) {
        TAPLINE_CHECK(sodium_init() >= 0);
        std::string stream_key(stream_key_bytes, '\0');
        std::string header(stream_header_bytes, '\0');
        crypto_secretstream_xchacha20poly1305_keygen(raw_bytes(stream_key));
        crypto_secretstream_xchacha20poly1305_init_push(
            &state_, raw_bytes(header), raw_bytes(stream_key)
        );
        file_.write(
            std::string(archive_magic) + key.fingerprint() + seal(stream_key, key) + header
        );
        push(fmt::format("{:0{}}", index.size(), index_length_digits));
        push(index);
    }

    /// Returns the SHA-256 of what it has read.
    std::string add(const fs::path& path, std::uint64_t bytes) {
        InputFile input(path);
        Sha256 digest;
        for (std::uint64_t done = 0; done < bytes; done += chunk_bytes) {
            std::string chunk = input.read(std::min(chunk_bytes, bytes - done));
            digest.add(chunk);
            push(std::move(chunk));
        }
        return to_hex(digest.finish());
    }

    void finish() const { file_.finish(); }

  private:
    void push(std::string plain) {
        std::string message(plain.size() + message_overhead_bytes, '\0');
        crypto_secretstream_xchacha20poly1305_push(
            &state_, raw_bytes(message), nullptr, raw_bytes(plain), plain.size(), nullptr, 0, 0
        );
        file_.write(message);
    }

    OutputFile file_;
    crypto_secretstream_xchacha20poly1305_state state_{};
};

class ArchiveReader {
  public:
    ArchiveReader(const fs::path& path, const RecoveryKey& key) : path_(path), file_(path) {
        if (file_.read(archive_magic.size()) != archive_magic) {
            damaged_file(path_, "isn't a sealed backup, or was written by a newer release");
        }
        require_key(key, file_.read(fingerprint_digits), path_.string());
        auto stream_key = unseal(file_.read(stream_key_bytes + crypto_box_SEALBYTES), key);
        std::string header = file_.read(stream_header_bytes);
        if (!stream_key || crypto_secretstream_xchacha20poly1305_init_pull(
                               &state_, raw_bytes(header), raw_bytes(*stream_key)
                           ) != 0) {
            damaged_file(path_, "has changed since it was written");
        }
        read_index();
        check_index();
    }

    [[nodiscard]] const Manifest& manifest() const noexcept { return manifest_; }

    void extract_parts(const fs::path& directory) {
        for (const auto& [name, bytes] : parts_) {
            const OutputFile output(directory / name);
            for (std::uint64_t done = 0; done < bytes; done += chunk_bytes) {
                output.write(pull(std::min(chunk_bytes, bytes - done)));
            }
            output.finish();
            test_stop_at("backup.extracted");
        }
    }

  private:
    std::string pull(std::size_t bytes) {
        std::string message = file_.read(bytes + message_overhead_bytes);
        std::string plain(bytes, '\0');
        const int failed = crypto_secretstream_xchacha20poly1305_pull(
            &state_,
            raw_bytes(plain),
            nullptr,
            nullptr,
            raw_bytes(message),
            message.size(),
            nullptr,
            0
        );
        if (failed != 0) {
            damaged_file(path_, "has changed since it was written");
        }
        return plain;
    }

    void read_index() {
        const std::string length = pull(index_length_digits);
        std::size_t bytes = 0;
        std::from_chars(length.data(), length.data() + length.size(), bytes);
        try {
            const Json index = parse_json<Json>(pull(bytes));
            manifest_ = parse_manifest(index.at("manifest").get<std::string>(), path_.string());
            parts_ = index.at("files").get<PartSizes>();
        } catch (const Json::exception&) {
            damaged_file(path_, "has no valid list of files");
        }
    }

    /// Whoever has the public key can write an archive, so its names aren't trusted.
    void check_index() const {
        const std::string& id = manifest_.id;
        if (!begun_at(id) || !parts_.contains(id + ".dump")) {
            damaged_file(path_, "holds no backup");
        }
        std::uint64_t expected_bytes = file_.read_bytes();
        for (const auto& [name, bytes] : parts_) {
            if (!name.starts_with(id + ".") || name.find('/') != std::string::npos) {
                damaged_file(path_, fmt::format("holds the foreign file '{}'", printable(name)));
            }
            expected_bytes +=
                bytes + (bytes + chunk_bytes - 1) / chunk_bytes * message_overhead_bytes;
        }
        std::error_code unknown;
        if (fs::file_size(path_, unknown) < expected_bytes) {
            damaged_file(path_, "is incomplete");
        }
    }

    fs::path path_;
    InputFile file_;
    crypto_secretstream_xchacha20poly1305_state state_{};
    Manifest manifest_;
    PartSizes parts_;
};

}  // namespace

Manifest write_archive(
    const Store& store, const std::string& id, const PublicKey& key, const fs::path& to
) {
    Manifest manifest = store.read(id);
    std::vector<fs::path> files = store.parts(id);
    files.push_back(store.catalog(id));  // a restore needs it, so its absence must be noticed
    PartSizes parts;
    for (const fs::path& file : files) {
        std::error_code gone;
        parts[file.filename().string()] = fs::file_size(file, gone);
        if (gone) {
            damaged_file(file, "is missing");
        }
    }
    ArchiveWriter writer(
        to, key, json_text(Json{{"manifest", manifest_text(manifest)}, {"files", parts}})
    );
    for (const auto& [name, bytes] : parts) {
        const fs::path file = store.directory() / name;
        const std::string digest = writer.add(file, bytes);
        if (file == store.dump(id) && digest != manifest.sha256) {
            damaged_file(file, "has changed since it was written");
        }
    }
    writer.finish();
    return manifest;
}

Manifest read_archive_manifest(const fs::path& archive, const RecoveryKey& key) {
    return ArchiveReader(archive, key).manifest();
}

Manifest extract_archive(const fs::path& archive, const RecoveryKey& key, const Store& store) {
    ArchiveReader reader(archive, key);
    reader.extract_parts(store.directory());
    store.mark_copied(reader.manifest(), true);
    store.write(reader.manifest());
    return store.read(reader.manifest().id);
}

}  // namespace tapline::backup
