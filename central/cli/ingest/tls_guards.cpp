#include "central/cli/ingest/tls_guards.hpp"

#include <algorithm>
#include <functional>

#include <fmt/format.h>

#include "central/ingest/fleet/devices/device_trust.hpp"
#include "central/ingest/fleet/devices/image_tokens.hpp"
#include "central/ingest/fleet/devices/issued_certificates.hpp"
#include "central/ingest/trust/address.hpp"
#include "central/ingest/trust/lost_root.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::cli {

namespace {

constexpr std::size_t max_named_devices = 50;

using KnownDevices = std::optional<std::vector<fleet::DeviceTrust>>;

/// The stored database knows only the devices of the certificates that belong to these settings.
std::optional<pg::Session> connect_for_guard(const Context& context, const std::string& directory) {
    std::error_code missing;
    const bool is_served =
        std::filesystem::equivalent(directory, context.beside_config("tls"), missing) ||
        std::filesystem::equivalent(directory, context.settings().tls.directory, missing);
    if (context.find_database(context.settings()) || (is_served && context.stored_database())) {
        return pg::Session(context.connect_options());
    }
    return std::nullopt;
}

KnownDevices find_known_devices(const Context& context, const std::string& directory) {
    auto session = connect_for_guard(context, directory);
    return session ? KnownDevices(fleet::read_device_trust(*session)) : std::nullopt;
}

/// A token's root isn't stored. But `--finish` issues a server certificate, so a token that is
/// younger than the present certificate names the new root.
void require_no_old_tokens(pg::Session& session, const std::string& directory) {
    const auto server =
        pki::Certificate::from_pem(trust::load(trust::paths_in(directory)).server_chain);
    // A certificate's times are rounded down to seconds.
    const auto ids = fleet::usable_tokens_before(
        session, server.not_before() + trust::backdated + std::chrono::seconds(1)
    );
    if (!ids.empty()) {
        throw Error(
            ErrorKind::refused,
            "tokens_behind",
            fmt::format(
                "{} may still need the old root: {}",
                counted(ids.size(), "image token"),
                first_few(ids, max_named_devices)
            ),
            "put a new token on the cards that haven't enrolled, then run `tapline-central "
            "devices token revoke ID`. --force skips the check"
        );
    }
}

void require_of_all_devices(
    const KnownDevices& devices,
    const std::function<bool(const fleet::DeviceTrust&)>& is_ready,
    std::string_view lack,
    std::string_view remedy
) {
    if (!devices) {
        throw Error(
            ErrorKind::refused,
            "devices_unknown",
            "can't check whether this would cut off a device",
            "set DATABASE_URL. --force skips the check"
        );
    }
    std::vector<std::string> behind;
    for (const auto& device : *devices) {
        if (!is_ready(device)) {
            behind.push_back(device.controller);
        }
    }
    if (!behind.empty()) {
        throw Error(
            ErrorKind::refused,
            "devices_behind",
            fmt::format(
                "{} {}: {}",
                counted(behind.size(), "device"),
                lack,
                first_few(behind, max_named_devices)
            ),
            fmt::format(
                "{} Revoke or retire a device that is gone for good. --force skips the check",
                remedy
            )
        );
    }
}

constexpr std::string_view rotation_remedy =
    "restart central if you haven't since the last step, and wait until each device has connected.";

}  // namespace

std::string require_new_root(const Context& context, const std::string& directory) {
    const auto next = trust::next_authority(directory);
    if (!next) {
        return {};
    }
    const auto devices = find_known_devices(context, directory);
    const auto current = trust::load(trust::paths_in(directory)).authority;
    if (!devices && current && trust::cross_sign(*current, next->root)) {
        return "The devices were not checked, which needs DATABASE_URL.\n"
               "Those that lack the new root still connect, because the old CA has cross-signed "
               "it.\n";
    }
    const std::string id = pki::root_id(next->root);
    const auto has_root = [&](const auto& device) {
        return std::ranges::contains(device.root_ids, id);
    };
    require_of_all_devices(devices, has_root, "may still lack the new root", rotation_remedy);
    return {};
}

void require_new_certificates(const Context& context, const std::string& directory) {
    std::vector<std::string> old_ids;
    for (const auto& root : trust::old_roots(directory)) {
        old_ids.push_back(pki::root_id(root));
    }
    const auto has_renewed = [&](const auto& device) {
        return !device.issuer_id.empty() && !std::ranges::contains(old_ids, device.issuer_id);
    };
    auto session = connect_for_guard(context, directory);
    require_of_all_devices(
        session ? KnownDevices(fleet::read_device_trust(*session)) : std::nullopt,
        has_renewed,
        "may still have a certificate from the old CA",
        rotation_remedy
    );
    require_no_old_tokens(session.value(), directory);
}

void require_unused_names(
    const Context& context, const std::string& directory, const trust::NameChanges& changes
) {
    if (changes.remove.empty()) {
        return;
    }
    const auto server =
        pki::Certificate::from_pem(trust::load(trust::paths_in(directory)).server_chain);
    // A trial certificate matches wildcards and IP addresses exactly as the agents will.
    const UtcTime now = SystemClock().now_utc();
    const auto authority = trust::make_authority(pki::Key::generate(), now);
    const auto trial = trust::issue_server(
        authority, authority.key, trust::changed_names(server.names(), changes), now
    );
    const auto stays_covered = [&](const auto& device) {
        const auto address = trust::parse_address(device.address);
        return address && trial.covers(address->host);
    };
    require_of_all_devices(
        find_known_devices(context, directory),
        stays_covered,
        "may still connect to " + joined(changes.remove, " or "),
        "move the devices with `tapline-central tls announce URL`, and wait until each has "
        "connected."
    );
}

std::string restore_lost_root(const Context& context, const std::string& directory) {
    const trust::Paths paths = trust::paths_in(directory);
    const auto key = read_file_if_exists(paths.ca_key);
    if (!key || read_file_if_exists(paths.ca)) {
        return {};
    }
    auto session = connect_for_guard(context, directory);
    const trust::RecoveredRoot recovered = trust::recover_root(
        pki::Key::from_pem(*key),
        session ? fleet::issued_certificates(*session) : std::vector<pki::Certificate>(),
        SystemClock().now_utc()
    );
    return create_secret_file(paths.ca, recovered.root.pem()) ? trust::recovery_text(recovered)
                                                              : "";
}

}  // namespace tapline::cli
