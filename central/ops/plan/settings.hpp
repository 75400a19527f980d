// The table [change] of central.toml.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "central/ops/webhook/receiver.hpp"

namespace tapline::change {

inline constexpr const char* default_directory = "/var/lib/tapline-central/changes";

/// What notices tell of.
inline constexpr const char* notice_events[] = {
    "planned",
    "ahead",
    "soon",
    "started",
    "progress",
    "watch",
    "finished",
    "failed",
    "recovered",
    "paused",
    "overridden"};

/// What the watch of a key conversion does about an observation, the mildest first.
enum class Reaction { none, warn, ask, back_phase, back_all };
inline constexpr const char* reaction_words[] = {"fine", "warn", "ask", "back_phase", "back_all"};

/// The table [change.rekey] (docs/reference/rekey.md).
struct RekeyMatrix {
    Reaction broken = Reaction::back_all;
    Reaction refused = Reaction::back_all;
    Reaction failing = Reaction::back_phase;
    Reaction much_slower = Reaction::ask;
    Reaction slower = Reaction::warn;
    Reaction large_index = Reaction::warn;
    std::int64_t index_times = 4;
    std::int64_t every_s = 60;
};

struct Settings {
    std::string directory = default_directory;
    bool one_person = false;            ///< the author may review: the team is one person
    std::int64_t people = 1;            ///< at least so many have to hold the four roles
    std::vector<std::string> ci_users;  ///< system users that may name a person in TAPLINE_ACTOR
    std::vector<std::string> contacts;  ///< whom to call at night
    std::vector<std::string> smoke;     ///< SELECTs that must give true afterwards
    /// Tables of which a restore takes along what was added since the backup.
    std::vector<std::string> carry = {
        "public.beverages",
        "public.guests",
        "public.cards",
        "public.kegs",
        "public.taps",
        "public.visits",
        "public.transactions",
        "public.audit_logs",
        "public.shifts",
        "public.shift_reports",
        "public.lost_cards",
        "public.non_sale_flows"};
    /// For steps that lint blocks only for their locks. With 0 they stay blocked.
    std::int64_t lock_limit_ms = 2'000;
    std::int64_t backup_age_h = 24;
    std::int64_t rehearsal_age_h = 72;
    std::int64_t growth_percent = 25;          ///< of a table since the rehearsal
    std::string freeze_role;                   ///< read-only during the hold
    bool keep_frozen = false;                  ///< also for as long as settling is paused
    std::string app_role;                      ///< gets its grants anew afterwards
    std::string gateway_role;                  ///< the same
    std::string page_role;                     ///< the same
    std::vector<webhook::Receiver> receivers;  ///< of notices
    std::map<std::string, std::string> texts;  ///< of notices, by event; see notice.hpp
    std::int64_t failing_percent = 10;         ///< of what --monitor looks at: take it back
    std::int64_t slower_ask_percent = 50;      ///< a person decides
    std::int64_t slower_warn_percent = 20;
    RekeyMatrix rekey;
};

}  // namespace tapline::change
