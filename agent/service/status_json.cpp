#include "agent/service/status_json.hpp"

#include "agent/sync/attempt_json.hpp"
#include "common/json_mapping.hpp"
#include "common/json_text.hpp"

namespace tapline::sync {

// The enums and times need conversion; write() and sync_status_of() add them.
TAPLINE_JSON_WITH_DEFAULTS(
    SyncStatus,
    file,
    journal_id,
    epoch,
    revision,
    acked_through,
    max_seq,
    depth,
    oldest_recorded_at,
    wal_pages,
    free_bytes,
    days_left,
    pruned_through,
    acked_pours,
    quarantined_pours,
    last_error,
    error_code,
    hint,
    pending_approval,
    quarantine_waiting,
    quarantine_code,
    newest_quarantined,
    locked_by,
    left_wal_mode,
    hold_reason,
    clock_ahead_ms,
    remote_revisions,
    revision_order
)

}  // namespace tapline::sync

namespace tapline::service {

TAPLINE_JSON_WITH_DEFAULTS(
    WearFigures, pours, busy_bytes, busy_syncs, idle_ms, idle_bytes, idle_syncs
)
TAPLINE_JSON_WITH_DEFAULTS(
    AgentStatus,
    pid,
    version,
    name,
    central,
    boot_id,
    certificate_until,
    written_at,
    refused_settings,
    state_dir,
    renewal_error,
    renewal_hint,
    wear
)

namespace {

using nlohmann::json;

json optional_time(const std::optional<UtcTime>& time) {
    return time ? json(time->time_since_epoch().count()) : json(nullptr);
}

std::optional<UtcTime> read_time(const json& object, const char* key) {
    const auto found = object.find(key);
    if (found == object.end() || !found->is_number_integer()) {
        return std::nullopt;
    }
    return UtcTime(std::chrono::milliseconds(found->get<std::int64_t>()));
}

json write(const sync::SyncStatus& status) {
    json object = status;
    object["state"] = sync::name_of(status.state);
    object["room"] = sync::name_of(status.room);
    object["last_ack_utc_ms"] = optional_time(status.last_ack);
    object["last_error_utc_ms"] = optional_time(status.last_error_at);
    object["next_try_utc_ms"] = optional_time(status.next_try);
    object["asked_utc_ms"] = optional_time(status.asked_at);
    return object;
}

sync::SyncStatus sync_status_of(const json& object) {
    auto status = object.get<sync::SyncStatus>();
    status.file = object.at("file").get<std::string>();  // it has no default
    status.state = sync::state_named(object.at("state").get<std::string>())
                       .value_or(sync::SyncState::starting);
    status.room = sync::room_named(object.value("room", ""));
    status.last_ack = read_time(object, "last_ack_utc_ms");
    status.last_error_at = read_time(object, "last_error_utc_ms");
    status.next_try = read_time(object, "next_try_utc_ms");
    status.asked_at = read_time(object, "asked_utc_ms");
    return status;
}

}  // namespace

std::string encode(const AgentStatus& status) {
    json journals = json::array();
    for (const auto& journal : status.journals) {
        journals.push_back(write(journal));
    }
    json whole = status;
    whole["journals"] = std::move(journals);
    return json_text(whole) + "\n";
}

std::optional<AgentStatus> decode_status(const std::string& text) {
    try {
        const json whole = parse_json(text);
        auto status = whole.get<AgentStatus>();
        for (const auto& journal : whole.at("journals")) {
            status.journals.push_back(sync_status_of(journal));
        }
        return status;
    } catch (const json::exception&) {
        return std::nullopt;
    }
}

}  // namespace tapline::service
