// The key and certificate files of the CA and the server. All have mode 0600.
//
//   ca.key      the authority's key: whoever has it can make a device
//   ca.pem      the roots that are believed; ca.key belongs to one of them
//   next.key    the key of the next authority, while it is being introduced
//   server.pem  the server's key, its certificate, any cross-certificates with their roots, the
//   root replaced/   a copy of each file that a command has replaced
//
// The functions that replace files lock the directory: Error{refused, "tls_busy"}.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/trust/authority.hpp"

namespace tapline::trust {

/// What `serve` needs. PEM texts.
struct Material {
    std::string server_key;
    std::string server_chain;  ///< certificate first, root last
    std::string roots;         ///< who may have signed a device's certificate
    /// Absent: devices can be checked but not enrolled here.
    std::optional<Authority> authority;
};

/// Files of the operator's own; ca_key may be empty.
struct Paths {
    std::filesystem::path certificate;
    std::filesystem::path key;
    std::filesystem::path ca;
    std::filesystem::path ca_key;
};

[[nodiscard]] Paths paths_in(const std::filesystem::path& directory);

/// Throws what init() would throw for these names, and writes nothing.
void check_server_names(const std::vector<std::string>& names, UtcTime now);

/// Makes what is missing: a run that was cut off goes on from there. Overwrites nothing:
/// Error{refused, "tls_exists"} when all is there already.
[[nodiscard]] Material init(
    const std::filesystem::path& directory, const std::vector<std::string>& names, UtcTime now
);

struct NameChanges {
    std::vector<std::string> add{};
    std::vector<std::string> remove{};
};

/// The server's names after these changes. Error{usage, "bad_name"} for removing an unknown one.
[[nodiscard]] std::vector<std::string> changed_names(
    std::vector<std::string> names, const NameChanges& changes
);

/// Gives the server a new key and certificate, with its present names and these changes.
[[nodiscard]] Material renew_server(
    const std::filesystem::path& directory, const NameChanges& changes, UtcTime now
);

/// Whether central can extend this server certificate by itself.
[[nodiscard]] bool renews_itself(const Material& material, UtcTime now);

/// Returns the material with an extended server certificate, if that is due and possible.
[[nodiscard]] std::optional<Material> extend_if_due(const Material& material, UtcTime now);

/// Applies extend_if_due() to another socket's chain. One that the fleet's CA didn't make, or that
/// isn't due, is returned unchanged. Throws if it holds no certificate.
[[nodiscard]] std::string extended_chain(
    const std::string& chain, const std::optional<Material>& fleet, UtcTime now
);

/// Writes an extended certificate to server.pem, unless a command has changed that file since
/// `before` was loaded. Key and certificate in separate files are the operator's, and stay.
void store_extended(const Paths& paths, const Material& before, const Material& extended);

/// The first step of a rotation: the new CA's key goes to next.key, and its root to the end of
/// ca.pem, from where devices get it. Running it again changes nothing.
[[nodiscard]] Material begin_rotation(const std::filesystem::path& directory, UtcTime now);

/// The new CA of a rotation that is begun and not finished.
[[nodiscard]] std::optional<Authority> next_authority(const std::filesystem::path& directory);

/// The second step: the new CA signs the server's certificate, the old CA cross-signs the new one,
/// and next.key becomes ca.key. An interrupted run can be repeated.
[[nodiscard]] Material finish_rotation(const std::filesystem::path& directory, UtcTime now);

/// The roots that precede the signing one in ca.pem. Error{usage, "tls_files"} without ca.key.
[[nodiscard]] std::vector<pki::Certificate> old_roots(const std::filesystem::path& directory);

/// The last step: removes old_roots() and their cross-certificates.
[[nodiscard]] Material remove_old_roots(const std::filesystem::path& directory, UtcTime now);

/// Error{usage, "tls_files"} when a file is missing, the key isn't the certificate's, or the
/// server's certificate isn't signed by the authority.
[[nodiscard]] Material load(const Paths& paths);

}  // namespace tapline::trust
