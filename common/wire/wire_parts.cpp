#include "common/wire/wire_parts.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "common/error.hpp"
#include "common/wire/wire_value.hpp"

namespace tapline::wire {

namespace {

/// Returns an empty string for anything but base64 of an allowed size.
std::string read_evidence_bytes(const Json* json) {
    if (json == nullptr || !json->is_string()) {
        return {};
    }
    try {
        auto bytes = base64_decode(json->get_ref<const std::string&>());
        return bytes.size() <= max_evidence_bytes ? std::move(bytes) : std::string();
    } catch (const Error&) {
        return {};
    }
}

}  // namespace

void append_evidence(std::string& object, const std::vector<ChargeEvidence>& evidence) {
    if (evidence.empty()) {
        return;
    }
    object.back() = ',';
    object += R"("evidence":[)";
    for (const auto& charge : evidence) {
        object.append("[").append(std::to_string(charge.seq)).append(",\"");
        object.append(base64_encode(charge.bytes)).append("\"],");
    }
    object.back() = ']';
    object.push_back('}');
}

std::vector<ChargeEvidence> read_evidence(const Json* json) {
    std::vector<ChargeEvidence> evidence;
    if (json == nullptr || !json->is_array()) {
        return evidence;
    }
    for (std::size_t i = 0; i < std::min(json->size(), max_batch_rows); ++i) {
        const Json& entry = (*json)[i];
        if (!entry.is_array() || entry.size() != 2 || !entry[0].is_number_integer()) {
            continue;
        }
        ChargeEvidence charge{entry[0].get<Seq>(), read_evidence_bytes(&entry[1])};
        if (!charge.bytes.empty() && charge.seq > (evidence.empty() ? 0 : evidence.back().seq)) {
            evidence.push_back(std::move(charge));
        }
    }
    return evidence;
}

Json write(const Directives& directives) {
    Json json{
        {"hold", directives.hold},
        {"hold_reason", directives.hold_reason},
        {"heartbeat_s", directives.heartbeat_s}};
    if (directives.return_s) {
        json["return_s"] = *directives.return_s;
    }
    return json;
}

Directives read_directives(const Json* json) {
    Directives directives;
    if (json != nullptr) {
        const Reader reader(*json);
        directives.hold = reader.flag_or("hold", false);
        directives.hold_reason = reader.text_or("hold_reason");
        directives.heartbeat_s =
            std::clamp<std::int64_t>(reader.number_or("heartbeat_s", 60), 1, 86'400);
        if (const std::int64_t return_s = reader.number_or("return_s", -1); return_s >= 0) {
            directives.return_s = std::min<std::int64_t>(return_s, 3'600);
        }
    }
    return directives;
}

Json write(const ClockSample& clock) {
    return {{"utc_ms", clock.utc_ms}, {"boot_id", clock.boot_id}};
}

ClockSample read_clock(const Json* json) {
    ClockSample clock;
    if (json != nullptr) {
        const Reader reader(*json);
        clock.utc_ms = reader.number("utc_ms", 0);
        clock.boot_id = reader.text_or("boot_id");
    }
    return clock;
}

Json write(const std::vector<Released>& released) {
    Json list = Json::array();
    for (const auto& item : released) {
        list.push_back({{"id", item.id}, {"seq", item.seq}, {"outcome", item.outcome}});
        if (!item.evidence.empty()) {
            list.back()["evidence"] = base64_encode(item.evidence);
        }
    }
    return list;
}

Released read_released(const Json& json) {
    const Reader reader(json);
    return Released{
        reader.number("id", 1),
        reader.number("seq", 1),
        reader.text("outcome"),
        read_evidence_bytes(reader.child("evidence"))};
}

std::int64_t read_tap(const Json& json) {
    if (!json.is_number_integer()) {
        malformed("a tap isn't a whole number");
    }
    return json.get<std::int64_t>();
}

}  // namespace tapline::wire
