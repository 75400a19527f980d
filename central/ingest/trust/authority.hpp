// The fleet's own certificate authority: what it signs, and nothing else. Pure but for random
// numbers; the caller says what time it is. Subject names and extensions: RFC 5280, section 4.2.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/net/pki.hpp"

namespace tapline::trust {

struct Authority {
    pki::Key key;
    pki::Certificate root;
};

/// A device's clock may be a little behind central's: every certificate begins this much earlier.
inline constexpr std::chrono::minutes backdated{5};
inline constexpr std::chrono::hours root_lifetime{20 * 365 * 24};
inline constexpr std::chrono::hours server_lifetime{825 * 24};
/// Central renews its own certificate when less than this is left.
inline constexpr std::chrono::hours server_renewal_margin = server_lifetime / 3;

/// A root certificate for `key`, which signs no further authorities. Its name follows from the
/// key; older releases chose a random one.
[[nodiscard]] Authority make_authority(pki::Key key, UtcTime now);

/// The same, under the name that `issued` gives as its issuer.
[[nodiscard]] Authority make_issuer_of(pki::Key key, const pki::Certificate& issued, UtcTime now);

/// The authority that replaces `previous`. It has the same name, because our roots allow no
/// intermediate CA except one of their own name (RFC 5280, section 4.2.1.9).
[[nodiscard]] Authority make_successor(pki::Key key, const pki::Certificate& previous, UtcTime now);

/// A cross-certificate, by which a client that knows only the previous root accepts the next CA.
/// Returns nullopt if the two names differ, as in a rotation that an older release began.
[[nodiscard]] std::optional<pki::Certificate> cross_sign(
    const Authority& previous, const pki::Certificate& next
);

/// Whether issue_server() made it with this authority. An operator's own may hold more than names.
[[nodiscard]] bool is_own_server(const Authority& authority, const pki::Certificate& server);

/// The same key and names with a later expiry. The start of its validity stays, so that a clock
/// that is wrong for a moment can't produce a certificate that isn't valid yet.
[[nodiscard]] pki::Certificate extend_server(
    const Authority& authority, const pki::Certificate& server, UtcTime now
);

/// Names: host names (`*.` in front is allowed) or IP addresses, 1 to 32 of them.
/// Error{usage, "bad_name"}.
[[nodiscard]] pki::Certificate issue_server(
    const Authority& authority,
    const pki::Key& key,
    const std::vector<std::string>& names,
    UtcTime now
);

/// For the device `name`, whose key made the request. Ends no later than the root does.
[[nodiscard]] pki::Certificate issue_client(
    const Authority& authority,
    const pki::Request& request,
    const std::string& name,
    UtcTime now,
    std::chrono::seconds lifetime
);

}  // namespace tapline::trust
