#include "central/ingest/trust/lost_root.hpp"

#include <fmt/format.h>

#include "common/counted.hpp"
#include "common/strings.hpp"

namespace tapline::trust {

RecoveredRoot recover_root(
    const pki::Key& key, const std::vector<pki::Certificate>& devices, UtcTime now
) {
    RecoveredRoot recovered{make_authority(key, now).root};
    // A rotation keeps the name, so even a certificate from an earlier key is worth following.
    const pki::Certificate* model = devices.empty() ? nullptr : &devices.front();
    for (const pki::Certificate& device : devices) {
        if (device.is_signed_by(recovered.root)) {
            model = &device;
            recovered.covered.push_back(device.common_name());
        } else {
            recovered.uncovered.push_back(device.common_name());
        }
    }
    if (model != nullptr) {
        recovered.root = make_issuer_of(key, *model, now).root;
    }
    return recovered;
}

std::string recovery_text(const RecoveredRoot& recovered) {
    constexpr std::size_t max_named = 50;
    if (recovered.covered.empty() && recovered.uncovered.empty()) {
        return "ca.key existed, but no database gave the name of its root. If devices are enrolled "
               "with this key,\nthey may refuse this root: see \"If only ca.key is left\" in "
               "docs/reference/trust.md.\n";
    }
    std::string text = fmt::format(
        "The root was recreated from ca.key for {}. Enrolment tokens from before no longer work.\n",
        counted(recovered.covered.size(), "enrolled device")
    );
    if (!recovered.uncovered.empty()) {
        text += fmt::format(
            "Another key signed the certificates of {}. Unless they have renewed since, they must "
            "enrol again.\n",
            first_few(recovered.uncovered, max_named)
        );
    }
    return text;
}

}  // namespace tapline::trust
