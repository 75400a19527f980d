#include "central/ingest/trust/files.hpp"

#include <algorithm>

#include <fcntl.h>
#include <sys/file.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/shell.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::trust {

namespace {

using Certificates = std::vector<pki::Certificate>;

/// Agents verify no longer chain.
constexpr std::size_t max_cross_certificates = 3;

[[noreturn]] void unfit(const std::string& what) {
    throw Error(
        ErrorKind::usage,
        "tls_files",
        what,
        "`tapline-central tls show` shows what the files contain; docs/reference/trust.md explains "
        "how to "
        "create them"
    );
}

std::string must_read(const std::filesystem::path& path) {
    auto text = read_file_if_exists(path);
    if (!text) {
        throw Error(
            ErrorKind::usage,
            "tls_files",
            fmt::format("there is no file {}", path.string()),
            "`tapline-central tls init --name HOST` creates the certificates; if they exist "
            "elsewhere, name their directory with --tls. See docs/reference/trust.md"
        );
    }
    return std::move(*text);
}

std::string chain_text(const std::vector<pki::Certificate>& chain) {
    std::string text;
    for (const auto& one : chain) {
        text += one.pem();
    }
    return text;
}

Authority open_authority(const std::filesystem::path& key, const std::filesystem::path& roots) {
    const auto own = pki::Key::from_pem(must_read(key));
    const auto all = pki::Certificate::all_from_pem(must_read(roots));
    const auto root = std::find_if(all.begin(), all.end(), [&](const auto& one) {
        return one.public_hash() == own.public_hash();
    });
    if (root == all.end()) {
        unfit(fmt::format("{} isn't the key of a root in {}", key.string(), roots.string()));
    }
    return {own, *root};
}

/// The key is written first: without it a root is worth nothing, and with it a root is made anew.
Authority find_or_make_authority(const Paths& paths, UtcTime now) {
    if (read_file_if_exists(paths.ca)) {
        return open_authority(paths.ca_key, paths.ca);
    }
    auto kept = read_file_if_exists(paths.ca_key);
    if (!kept) {
        const bool made = create_secret_file(paths.ca_key, pki::Key::generate().pem());
        static_cast<void>(made);  // taken meanwhile: what is there counts
        kept = must_read(paths.ca_key);
    }
    Authority authority = make_authority(pki::Key::from_pem(*kept), now);
    const bool made = create_secret_file(paths.ca, authority.root.pem());
    return made ? std::move(authority) : open_authority(paths.ca_key, paths.ca);
}

Certificates read_certificates(const std::filesystem::path& path) {
    return pki::Certificate::all_from_pem(must_read(path));
}

/// Returns the cross-certificates among `candidates` that lead from `root` to older roots, followed
/// by those roots: an enrolment token knows its root only by the fingerprint.
Certificates cross_chain(
    pki::Certificate root, const Certificates& candidates, const Certificates& roots
) {
    Certificates chain;
    Certificates older;
    while (chain.size() < max_cross_certificates) {
        const auto cross = std::find_if(candidates.begin(), candidates.end(), [&](const auto& one) {
            return one.public_hash() == root.public_hash() && !one.is_signed_by(root);
        });
        const auto signer = std::find_if(roots.begin(), roots.end(), [&](const auto& one) {
            return cross != candidates.end() && cross->is_signed_by(one);
        });
        if (signer == roots.end()) {
            break;
        }
        chain.push_back(*cross);
        older.push_back(*signer);
        root = *signer;
    }
    chain.insert(chain.end(), older.begin(), older.end());
    return chain;
}

std::string server_text(
    const Authority& authority,
    const std::vector<std::string>& names,
    UtcTime now,
    const Certificates& cross = {}
) {
    const pki::Key key = pki::Key::generate();
    const pki::Certificate certificate = issue_server(authority, key, names, now);
    return key.pem() + certificate.pem() + chain_text(cross) + authority.root.pem();
}

/// A directory that can't be opened isn't locked; reading its files then gives the better error.
FileDescriptor lock_directory(const std::filesystem::path& directory) {
    FileDescriptor lock(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        throw Error(
            ErrorKind::refused,
            "tls_busy",
            fmt::format("another process is changing the files in {}", directory.string()),
            "run the command again"
        );
    }
    return lock;
}

void keep_copy(const std::filesystem::path& file, UtcTime now) {
    const auto text = read_file_if_exists(file);
    if (!text) {
        return;
    }
    const auto copies = file.parent_path() / "replaced";
    make_secret_directory(copies);
    if (!sync_path(file.parent_path())) {
        throw_file_error("write_file", "sync", file.parent_path());
    }
    // The digest keeps the copies of one day apart.
    const std::string name = fmt::format(
        "{:.10}-{:.16}-{}", format_utc(now), to_hex(sha256(*text)), file.filename().string()
    );
    write_secret_file(copies / name, *text);
}

void replace_with_copy(const std::filesystem::path& file, const std::string& text, UtcTime now) {
    keep_copy(file, now);
    write_secret_file(file, text);
    test_stop_at("tls.replaced");
}

/// `chain` supplies the names and the cross-certificates.
void reissue_server(
    const Paths& paths,
    const Authority& authority,
    const Certificates& chain,
    const Certificates& roots,
    UtcTime now
) {
    const Certificates cross = cross_chain(authority.root, chain, roots);
    replace_with_copy(
        paths.certificate, server_text(authority, chain.front().names(), now, cross), now
    );
}

}  // namespace

Paths paths_in(const std::filesystem::path& directory) {
    return {
        directory / "server.pem",
        directory / "server.pem",
        directory / "ca.pem",
        directory / "ca.key"};
}

void check_server_names(const std::vector<std::string>& names, UtcTime now) {
    static_cast<void>(
        issue_server(make_authority(pki::Key::generate(), now), pki::Key::generate(), names, now)
    );
}

Material init(
    const std::filesystem::path& directory, const std::vector<std::string>& names, UtcTime now
) {
    check_server_names(names, now);
    make_secret_directory(directory);
    const Paths paths = paths_in(directory);
    const bool there = read_file_if_exists(paths.certificate).has_value();
    const Authority authority = find_or_make_authority(paths, now);
    if (there || !create_secret_file(paths.certificate, server_text(authority, names, now))) {
        throw Error(
            ErrorKind::refused,
            "tls_exists",
            fmt::format("{} already exists and won't be overwritten", paths.key.string()),
            fmt::format(
                "`tapline-central tls renew --tls {}` makes a new server certificate",
                in_shell_quotes(directory.string())
            )
        );
    }
    return load(paths);
}

std::vector<std::string> changed_names(std::vector<std::string> names, const NameChanges& changes) {
    const auto same_as = [](const std::string& name) {
        return [&name](const std::string& other) { return lower_case(other) == lower_case(name); };
    };
    for (const auto& name : changes.remove) {
        if (std::erase_if(names, same_as(name)) == 0) {
            throw Error(
                ErrorKind::usage,
                "bad_name",
                fmt::format("the server's certificate has no name '{}'", printable(name)),
                "`tapline-central tls show` lists its names"
            );
        }
    }
    for (const auto& name : changes.add) {
        if (std::none_of(names.begin(), names.end(), same_as(name))) {
            names.push_back(name);
        }
    }
    return names;
}

Material renew_server(
    const std::filesystem::path& directory, const NameChanges& changes, UtcTime now
) {
    const FileDescriptor lock = lock_directory(directory);
    const Paths paths = paths_in(directory);
    const Authority authority = open_authority(paths.ca_key, paths.ca);
    // With names given, this also replaces a server.pem that is lost or damaged.
    const Certificates chain = pki::Certificate::all_from_pem(
        changes.add.empty() ? must_read(paths.certificate)
                            : read_file_if_exists(paths.certificate).value_or("")
    );
    const auto names =
        changed_names(chain.empty() ? std::vector<std::string>() : chain.front().names(), changes);
    const Certificates cross = cross_chain(authority.root, chain, read_certificates(paths.ca));
    replace_with_copy(paths.certificate, server_text(authority, names, now, cross), now);
    return load(paths);
}

bool renews_itself(const Material& material, UtcTime now) {
    const auto server = pki::Certificate::from_pem(material.server_chain);
    return material.authority && is_own_server(*material.authority, server) &&
           material.authority->root.not_after() > std::max(now, server.not_after());
}

std::optional<Material> extend_if_due(const Material& material, UtcTime now) {
    Certificates chain = pki::Certificate::all_from_pem(material.server_chain);
    if (chain.front().not_after() - now > server_renewal_margin || !renews_itself(material, now)) {
        return std::nullopt;
    }
    chain.front() = extend_server(*material.authority, chain.front(), now);
    Material extended = material;
    extended.server_chain = chain_text(chain);
    return extended;
}

std::string extended_chain(
    const std::string& chain, const std::optional<Material>& fleet, UtcTime now
) {
    static_cast<void>(pki::Certificate::from_pem(chain));
    const Material other{"", chain, "", fleet ? fleet->authority : std::nullopt};
    return extend_if_due(other, now).value_or(other).server_chain;
}

void store_extended(const Paths& paths, const Material& before, const Material& extended) {
    const FileDescriptor lock = lock_directory(paths.certificate.parent_path());
    if (read_file_if_exists(paths.certificate) == before.server_key + before.server_chain) {
        replace_file(paths.certificate, extended.server_key + extended.server_chain);
    }
}

Material begin_rotation(const std::filesystem::path& directory, UtcTime now) {
    const FileDescriptor lock = lock_directory(directory);
    const Paths paths = paths_in(directory);
    const auto next = directory / "next.key";
    const Authority current = open_authority(paths.ca_key, paths.ca);
    const bool fresh = create_secret_file(next, pki::Key::generate().pem());
    static_cast<void>(fresh);  // an earlier run made it: that one counts
    const auto key = pki::Key::from_pem(must_read(next));
    Certificates roots = read_certificates(paths.ca);
    const bool known = std::any_of(roots.begin(), roots.end(), [&](const auto& root) {
        return root.public_hash() == key.public_hash();
    });
    if (known) {
        return load(paths);
    }
    if (roots.size() >= pki::max_certificates_per_text) {
        throw Error(
            ErrorKind::refused,
            "too_many_roots",
            fmt::format("{} already holds {} roots", paths.ca.string(), roots.size()),
            "run `tapline-central tls rotate --remove-old` first"
        );
    }
    roots.push_back(make_successor(key, current.root, now).root);
    replace_with_copy(paths.ca, chain_text(roots), now);
    return load(paths);
}

std::optional<Authority> next_authority(const std::filesystem::path& directory) {
    const auto next = directory / "next.key";
    if (!read_file_if_exists(next)) {
        return std::nullopt;
    }
    return open_authority(next, paths_in(directory).ca);
}

Material finish_rotation(const std::filesystem::path& directory, UtcTime now) {
    const FileDescriptor lock = lock_directory(directory);
    const Paths paths = paths_in(directory);
    const Material before = load(paths);
    const auto next = next_authority(directory);
    const Authority signer = next ? *next : open_authority(paths.ca_key, paths.ca);
    Certificates chain = pki::Certificate::all_from_pem(before.server_chain);
    // The server comes first, while the old key is still there to cross-sign.
    if (!chain.front().is_signed_by(signer.root)) {
        if (auto cross = next && before.authority ? cross_sign(*before.authority, next->root)
                                                  : std::nullopt) {
            chain.push_back(std::move(*cross));
        }
        reissue_server(paths, signer, chain, read_certificates(paths.ca), now);
    }
    if (next) {
        keep_copy(paths.ca_key, now);
        const auto key = directory / "next.key";
        if (::rename(key.c_str(), paths.ca_key.c_str()) != 0 || !sync_path(directory)) {
            throw_file_error("write_file", "install", key);
        }
    }
    return load(paths);
}

std::vector<pki::Certificate> old_roots(const std::filesystem::path& directory) {
    const Paths paths = paths_in(directory);
    const RowHash signing = open_authority(paths.ca_key, paths.ca).root.fingerprint();
    Certificates roots = read_certificates(paths.ca);
    const auto is_signing = [&](const auto& root) { return root.fingerprint() == signing; };
    roots.erase(std::find_if(roots.begin(), roots.end(), is_signing), roots.end());
    return roots;
}

Material remove_old_roots(const std::filesystem::path& directory, UtcTime now) {
    const FileDescriptor lock = lock_directory(directory);
    const Paths paths = paths_in(directory);
    if (const auto count = std::ssize(old_roots(directory)); count > 0) {
        Certificates roots = read_certificates(paths.ca);
        roots.erase(roots.begin(), roots.begin() + count);
        const Certificates chain = pki::Certificate::all_from_pem(load(paths).server_chain);
        reissue_server(paths, open_authority(paths.ca_key, paths.ca), chain, roots, now);
        replace_with_copy(paths.ca, chain_text(roots), now);
    }
    return load(paths);
}

Material load(const Paths& paths) {
    const std::string certificates = must_read(paths.certificate);
    const pki::Key key = pki::Key::from_pem(must_read(paths.key));
    auto chain = pki::Certificate::all_from_pem(certificates);
    const auto roots = pki::Certificate::all_from_pem(must_read(paths.ca));
    if (chain.empty() || roots.empty()) {
        unfit(fmt::format(
            "{} holds no certificate", (chain.empty() ? paths.certificate : paths.ca).string()
        ));
    }
    if (chain.front().public_hash() != key.public_hash()) {
        unfit(fmt::format("{} isn't the key of {}", paths.key.string(), paths.certificate.string())
        );
    }
    const auto signer = std::find_if(roots.begin(), roots.end(), [&](const auto& root) {
        return root.is_authority() && chain.back().is_signed_by(root);
    });
    if (signer == roots.end()) {
        unfit(fmt::format(
            "{} isn't signed by an authority of {}", paths.certificate.string(), paths.ca.string()
        ));
    }
    // An agent that enrols knows the root by its fingerprint only, so the root has to come along.
    if (chain.back().fingerprint() != signer->fingerprint()) {
        chain.push_back(*signer);
    }
    Material material{key.pem(), chain_text(chain), chain_text(roots), std::nullopt};
    if (!paths.ca_key.empty() && std::filesystem::exists(paths.ca_key)) {
        material.authority = open_authority(paths.ca_key, paths.ca);
    }
    return material;
}

}  // namespace tapline::trust
