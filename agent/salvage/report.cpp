#include <nlohmann/json.hpp>

#include "agent/salvage/salvage.hpp"
#include "common/json_text.hpp"
#include "common/salvage_note.hpp"

namespace tapline::salvage {

std::string encode(const SalvageReport& report) {
    using nlohmann::ordered_json;
    // The reason first: central shows the beginning.
    ordered_json json{
        {"why", salvage_report_reason},
        {"whole", report.whole},
        {"proven", report.proven},
        {"settled_through", report.settled_through},
        {"to_send", report.to_send},
        {"doubtful", report.doubtful},
        {"noted", report.noted},
        {"doubts", report.doubts},
        {"missing", report.missing},
        {"pages", report.pages},
        {"lost_pages", report.lost_pages},
        {"findings", report.findings},
        {"extras", report.extras}};
    json["kept"] = report.kept ? ordered_json(report.kept->string()) : ordered_json(nullptr);
    json["kept_sha256"] = report.kept_sha256;
    return ascii_json_text(json);
}

}  // namespace tapline::salvage
