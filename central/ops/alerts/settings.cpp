#include "central/ops/alerts/settings.hpp"

#include "central/ops/health/kinds.hpp"
#include "common/config.hpp"
#include "common/log.hpp"
#include "common/problem_catalog.hpp"
#include "common/strings.hpp"

namespace tapline::alerts {

Settings read_settings(ConfigFile& file, const std::vector<webhook::Receiver>& fallback) {
    Settings settings;
    settings.receivers = webhook::read_receivers(file, "alerts");
    try {
        webhook::check_receivers(settings.receivers, "alerts");
    } catch (const Error& error) {
        file.refuse(error.what(), error.hint());
    }
    std::string ping_url;
    file.load(
        {"alerts.ping_url",
         "A URL that central requests regularly, so an outside service notices a dead machine."},
        ping_url
    );
    settings.ping_url = trimmed(ping_url);
    if (!settings.ping_url.empty() && !webhook::is_http_url(settings.ping_url)) {
        file.refuse(
            "alerts.ping_url isn't a URL", "write the whole URL, with https:// and without spaces"
        );
    }
    bool is_enabled = true;
    file.load({"alerts.enabled", "Whether this central sends alerts and pings."}, is_enabled);
    if (!is_enabled) {
        settings.ping_url.clear();
        settings.receivers.clear();
    } else if (settings.receivers.empty()) {
        settings.receivers = fallback;
    }
    file.load(
        {"alerts.check_s", "How often central looks for problems."}, settings.check_s, 1, 300
    );
    file.load(
        {"alerts.delay_s", "How long a problem must last before it is announced."},
        settings.delay_s,
        0,
        3'600
    );
    file.load(
        {"alerts.ignore", "The kinds or codes of problems that you accept."}, settings.ignore
    );
    for (const std::string& code : settings.ignore) {
        if (health::find_kind(code) == nullptr && find_problem_type(code) == nullptr) {
            file.refuse(
                "alerts.ignore names the unknown problem '" + printable(code) + "'",
                "write kinds as `tapline-central alerts status` shows them, such as backup"
            );
        }
    }
    return settings;
}

}  // namespace tapline::alerts
