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
    settings.ping_url = trimmed(file.text("alerts.ping_url").value_or(""));
    if (!settings.ping_url.empty() && !webhook::is_http_url(settings.ping_url)) {
        file.refuse(
            "alerts.ping_url isn't a URL", "write the whole URL, with https:// and without spaces"
        );
    }
    if (!file.boolean("alerts.enabled").value_or(true)) {
        settings.ping_url.clear();
        settings.receivers.clear();
    } else if (settings.receivers.empty()) {
        settings.receivers = fallback;
    }
    settings.check_s = file.integer("alerts.check_s", 1, 300).value_or(settings.check_s);
    settings.delay_s = file.integer("alerts.delay_s", 0, 3'600).value_or(settings.delay_s);
    settings.ignore = file.texts("alerts.ignore");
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
