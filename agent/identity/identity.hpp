// The device's identity is one file, so that a power cut leaves the old identity or the new one.
//
//   identity.pem   first line "central https://HOST:PORT", then key, certificate, roots; mode 0600
//                  Format 2 adds the lines "format 2", "previous URL" and "announced URL" before
//                  the key. Older agents skip them.
//   identity.pem.<digest>.old  a replaced file that held another key
//   enrolling.key  the key of an enrolment that isn't finished
#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/sync/link/credentials.hpp"
#include "common/system/clock.hpp"

namespace tapline::identity {

struct Identity {
    std::string central;  ///< URL at which it enrolled, or to which it has moved
    std::string name;     ///< the controller, as the certificate says
    std::shared_ptr<const sync::Credentials> credentials;
    UtcTime not_before;
    UtcTime not_after;
    std::vector<std::string> previous{};  ///< URLs that it has moved away from, oldest first
    std::string announced{};              ///< a new URL that hasn't worked yet
};

/// The URL to connect to: the configured one, unless it is empty or the device has moved from it.
[[nodiscard]] std::string address_in_use(const Identity& identity, const std::string& configured);

/// Error{data, "bad_identity"} when the parts don't belong together.
[[nodiscard]] Identity assemble(const std::string& central, sync::Credentials credentials);

/// nullopt: this device isn't enrolled. Error{data, "bad_identity"}, Error{storage, "read_file"}.
[[nodiscard]] std::optional<Identity> load(const std::filesystem::path& directory);

/// Whole or not at all. Error{storage | storage_full, "write_file"}.
void save(const std::filesystem::path& directory, const Identity& identity);

/// The key of the enrolment that is under way; made and written the first time.
[[nodiscard]] pki::Key enrolling_key(const std::filesystem::path& directory);
void forget_enrolling_key(const std::filesystem::path& directory);

}  // namespace tapline::identity
