#include "central/ops/backup/recovery_key.hpp"

#include <sodium.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::backup {

namespace fs = std::filesystem;

namespace {

static_assert(sizeof(KeyBytes) == crypto_box_PUBLICKEYBYTES);
static_assert(sizeof(KeyBytes) == crypto_box_SECRETKEYBYTES);

constexpr std::string_view secret_label = "tapline-secret-1";
constexpr std::string_view public_label = "tapline-public-1";
constexpr std::string_view key_place_label = "# The secret half was written to ";
constexpr std::size_t group_digits = 8;

/// The last group is a checksum. Without it, a mistyped public key would seal backups for nobody.
std::string key_line(std::string_view label, const KeyBytes& bytes) {
    std::string line(label);
    const std::string digits = to_hex(bytes);
    for (std::size_t at = 0; at < digits.size(); at += group_digits) {
        line += "-" + digits.substr(at, group_digits);
    }
    return line + "-" + to_hex(sha256(line)).substr(0, group_digits);
}

/// Keeps ASCII letters and digits, which also drops byte order marks and the zeros of UTF-16.
std::string key_characters(std::string_view text) {
    std::string kept;
    bool in_comment = false;
    for (const char c : lower_case(text)) {
        in_comment = c == '#' || (in_comment && c != '\n' && c != '\r');
        if (!in_comment && ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'))) {
            kept += c;
        }
    }
    return kept;
}

std::optional<KeyBytes> parse_key_line(std::string_view label, const std::string& text) {
    const std::string typed = key_characters(text);
    std::string_view digits = typed;
    KeyBytes bytes{};
    const std::size_t count = 2 * bytes.size();
    if (!take_prefix(digits, key_characters(label)) || digits.size() < count) {
        return std::nullopt;
    }
    const int failed =
        sodium_hex2bin(bytes.data(), bytes.size(), digits.data(), count, nullptr, nullptr, nullptr);
    const bool fits = failed == 0 && typed == key_characters(key_line(label, bytes));
    return fits ? std::optional(bytes) : std::nullopt;
}

}  // namespace

std::string PublicKey::fingerprint() const {
    return to_hex(sha256(to_hex(bytes))).substr(0, 2 * group_digits);
}

std::string PublicKey::file_text() const {
    return fmt::format(
        "# The public half of tapline's recovery key {}. It can't decrypt anything.\n{}\n",
        fingerprint(),
        key_line(public_label, bytes)
    );
}

RecoveryKey RecoveryKey::generate() {
    TAPLINE_CHECK(sodium_init() >= 0);
    RecoveryKey key;
    PublicKey derived;
    TAPLINE_CHECK(crypto_box_keypair(derived.bytes.data(), key.bytes.data()) == 0);
    return key;
}

PublicKey RecoveryKey::public_key() const {
    TAPLINE_CHECK(sodium_init() >= 0);
    PublicKey key;
    TAPLINE_CHECK(crypto_scalarmult_base(key.bytes.data(), bytes.data()) == 0);
    return key;
}

std::string RecoveryKey::file_text() const {
    return fmt::format(
        "# tapline's recovery key {}. Keep it secret, and away from the server.\n"
        "# `tapline-central rebuild` needs it to read the backups.\n{}\n",
        public_key().fingerprint(),
        key_line(secret_label, bytes)
    );
}

RecoveryKey parse_recovery_key(const std::string& text, const std::string& source) {
    forbid_core_dumps();
    if (const auto bytes = parse_key_line(secret_label, text)) {
        return {*bytes};
    }
    throw Error(
        ErrorKind::usage,
        "recovery_key",
        source + (parse_key_line(public_label, text) ? " is only the public half of a recovery key"
                                                     : " isn't a recovery key, or is mistyped"),
        fmt::format("use the file that `backup key` wrote; the key begins with {}", secret_label)
    );
}

RecoveryKey read_recovery_key(const fs::path& file) {
    const auto text = read_file_if_exists(file);
    if (!text) {
        throw Error(
            ErrorKind::usage,
            "recovery_key",
            fmt::format("there is no file {}", file.string()),
            "name the file that holds the recovery key"
        );
    }
    return parse_recovery_key(*text, file.string());
}

std::optional<PublicKey> read_public_key(const fs::path& file) {
    const auto text = read_file_if_exists(file);
    if (!text) {
        return std::nullopt;
    }
    if (const auto bytes = parse_key_line(public_label, *text)) {
        return PublicKey{*bytes};
    }
    throw Error(
        ErrorKind::usage,
        "recovery_key",
        fmt::format("{} isn't the public half of a recovery key", file.string()),
        "install it again with `tapline-central backup key FILE --replace`"
    );
}

PublicKey install_recovery_key(
    const fs::path& secret_file, const fs::path& public_file, bool replace
) {
    forbid_core_dumps();
    std::error_code ignored;
    if (fs::weakly_canonical(fs::absolute(secret_file), ignored) ==
            fs::weakly_canonical(fs::absolute(public_file), ignored) &&
        !ignored) {
        throw Error(
            ErrorKind::usage,
            "recovery_key",
            fmt::format("{} is where the public half goes", public_file.string()),
            "name another file for the key, such as recovery.key"
        );
    }
    const bool is_new = !read_file_if_exists(secret_file);
    const RecoveryKey key = is_new ? RecoveryKey::generate() : read_recovery_key(secret_file);
    const auto installed = replace ? std::nullopt : read_public_key(public_file);
    if (installed && *installed != key.public_key()) {
        throw Error(
            ErrorKind::refused,
            "recovery_key_exists",
            fmt::format("this server has the recovery key {} already", installed->fingerprint()),
            "if it is lost or was exposed, run `tapline-central backup key FILE --replace`; "
            "earlier backups still need the old key"
        );
    }
    // The secret half comes first, so that nothing is ever sealed to a key that nobody has.
    const bool created = is_new && create_secret_file(secret_file, key.file_text());
    const PublicKey half = (created ? key : read_recovery_key(secret_file)).public_key();
    test_stop_at("backup.key");
    if (!installed) {
        const std::string place = printable(fs::absolute(secret_file).string(), 1'000);
        replace_file(
            public_file, fmt::format("{}{}{}\n", half.file_text(), key_place_label, place)
        );
    }
    return half;
}

std::optional<fs::path> find_key_on_server(const fs::path& public_file) {
    for (const std::string& line : split_at(try_read_file(public_file).value_or(""), '\n')) {
        std::error_code unreadable;
        if (std::string_view place = line;
            take_prefix(place, key_place_label) && fs::exists(place, unreadable)) {
            return place;
        }
    }
    return std::nullopt;
}

void require_key(
    const RecoveryKey& key, const std::string& fingerprint, const std::string& source
) {
    if (const std::string given = key.public_key().fingerprint(); given != fingerprint) {
        throw Error(
            ErrorKind::usage,
            "wrong_recovery_key",
            fmt::format(
                "{} needs the recovery key {}, not {}", source, printable(fingerprint), given
            ),
            "the first line of a key's file names that key"
        );
    }
}

std::string seal(const std::string& plain, const PublicKey& key) {
    TAPLINE_CHECK(sodium_init() >= 0);
    std::string sealed(plain.size() + crypto_box_SEALBYTES, '\0');
    const int failed = crypto_box_seal(
        reinterpret_cast<unsigned char*>(sealed.data()),
        reinterpret_cast<const unsigned char*>(plain.data()),
        plain.size(),
        key.bytes.data()
    );
    if (failed != 0) {
        throw Error(
            ErrorKind::usage,
            "recovery_key",
            fmt::format("the recovery key {} can't encrypt", key.fingerprint()),
            "create another with `tapline-central backup key FILE --replace`"
        );
    }
    return sealed;
}

std::optional<std::string> unseal(const std::string& sealed, const RecoveryKey& key) {
    if (sealed.size() < crypto_box_SEALBYTES) {
        return std::nullopt;
    }
    std::string plain(sealed.size() - crypto_box_SEALBYTES, '\0');
    const int failed = crypto_box_seal_open(
        reinterpret_cast<unsigned char*>(plain.data()),
        reinterpret_cast<const unsigned char*>(sealed.data()),
        sealed.size(),
        key.public_key().bytes.data(),
        key.bytes.data()
    );
    return failed == 0 ? std::optional(std::move(plain)) : std::nullopt;
}

}  // namespace tapline::backup
