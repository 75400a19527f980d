// The key pair that protects a backup's secrets and its off-site copy. The server has only the
// public half, so it can encrypt but not decrypt.
#pragma once

#include <array>
#include <filesystem>
#include <optional>
#include <string>

namespace tapline::backup {

/// The name of the public half, in the directory of central.toml.
inline constexpr const char* public_key_name = "recovery.pub";

using KeyBytes = std::array<unsigned char, 32>;

struct PublicKey {
    KeyBytes bytes{};

    /// 16 hexadecimal digits that tell keys apart.
    [[nodiscard]] std::string fingerprint() const;
    [[nodiscard]] std::string file_text() const;
    bool operator==(const PublicKey&) const = default;
};

struct RecoveryKey {
    KeyBytes bytes{};

    [[nodiscard]] static RecoveryKey generate();
    [[nodiscard]] PublicKey public_key() const;
    [[nodiscard]] std::string file_text() const;
};

/// Ignores comment lines, case, spaces and dashes, because the key may have been typed from paper.
/// Throws Error{usage, "recovery_key"}, which never shows the text.
[[nodiscard]] RecoveryKey parse_recovery_key(const std::string& text, const std::string& source);
[[nodiscard]] RecoveryKey read_recovery_key(const std::filesystem::path& file);

/// nullopt: there is no such file. Throws Error{usage, "recovery_key"}.
[[nodiscard]] std::optional<PublicKey> read_public_key(const std::filesystem::path& file);

/// Writes a new key to `secret_file`, or uses the one that is there, and installs its public half.
/// Throws Error{refused, "recovery_key_exists"} if another key is installed, unless `replace`.
PublicKey install_recovery_key(
    const std::filesystem::path& secret_file, const std::filesystem::path& public_file, bool replace
);

/// The file that install_recovery_key() wrote the key to, if this user still sees it there.
[[nodiscard]] std::optional<std::filesystem::path> find_key_on_server(
    const std::filesystem::path& public_file
);

/// Throws Error{usage, "wrong_recovery_key"} unless `key` has that fingerprint.
void require_key(const RecoveryKey& key, const std::string& fingerprint, const std::string& source);

/// libsodium's sealed box.
[[nodiscard]] std::string seal(const std::string& plain, const PublicKey& key);
/// nullopt: it was altered, or sealed to another key.
[[nodiscard]] std::optional<std::string> unseal(const std::string& sealed, const RecoveryKey& key);

}  // namespace tapline::backup
