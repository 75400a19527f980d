#include "agent/doctor/second_sender.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/doctor/local_endpoint.hpp"
#include "agent/doctor/looks.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/pours/side_files.hpp"
#include "agent/journal/pours/uncharged.hpp"
#include "agent/journal/reading.hpp"
#include "agent/service/living.hpp"
#include "agent/service/systemd_unit.hpp"
#include "common/counted.hpp"
#include "common/system/clock.hpp"
#include "common/system/shell.hpp"
#include "common/test_pour.hpp"

namespace tapline::doctor {

namespace {

/// The tap waits no longer than this for the emergency stop.
constexpr std::chrono::seconds endpoint_timeout{1};

// `confirmed` proves nothing, because the agent writes it too.
constexpr std::string_view sql_marked_by_backend = R"sql(
SELECT count(*)
FROM (SELECT seq, status, attempts, recorded_at FROM pours ORDER BY seq DESC LIMIT 50)
WHERE seq > (SELECT adopted_through FROM tapline_journal) AND recorded_at >= ?1
  AND (status IN ('failed', 'rejected', 'audit_only') OR attempts > 0)
)sql";
constexpr std::string_view sql_guest_pour =
    "SELECT seq FROM pours WHERE client_tx_id = ?1 AND card_uid IS NOT ?2";

/// Before the handover the tap's sender was the only one, so its marks are no finding.
std::string handover_time(const Look& look) {
    struct stat file {};

    if (::stat(look.at(service::drop_in_file).c_str(), &file) != 0) {
        return format_utc(UtcTime{});
    }
    return format_utc(UtcTime(std::chrono::seconds(file.st_mtime)));
}

std::string handover_command(const SenderFacts& facts) {
    return "sudo tapline-agent journal handover " + in_shell_quotes(facts.journal);
}

}  // namespace

SenderFacts inspect_sender(const Look& look, const std::string& journal) {
    const auto file = journal::real_journal_path(journal);
    const auto config = read_endpoint_config(look);
    SenderFacts facts;
    facts.journal = journal;
    std::optional<EndpointState> endpoint;
    for (const auto& program : find_tap_programs(look, file)) {
        const auto& server = program.settings.server;
        if (program.shell || (!server && program.unit != tap_unit)) {
            continue;
        }
        const auto state = server ? query_endpoint(server->value, endpoint_timeout) : std::nullopt;
        if (state || (config && calls(program, config->url()))) {
            facts.endpoint_url = server->value;
            endpoint = state;
        } else {
            facts.direct.push_back(program);
        }
    }
    facts.has_endpoint = has_endpoint(look, file);
    const auto since = handover_time(look);
    const journal::AsOwner as_owner(file);
    auto reading = journal::open_for_reading(file);
    auto marked = reading.database.prepare(sql_marked_by_backend);
    facts.marked_pours = marked.bind(1, std::string_view(since)).step() ? marked.integer(0) : 0;
    if (const auto booked = journal::read_booked_ids(file); endpoint || !booked.empty()) {
        for (const auto& waiting : journal::read_uncharged(reading.database)) {
            if (booked.contains(waiting.client_tx_id)) {
                ++facts.booked_waiting;
            } else if (!waiting.quarantined && waiting.volume_ml > 0) {
                ++facts.unpaid_waiting;
            }
        }
    }
    if (!endpoint) {
        return facts;
    }
    facts.booked_in_all = endpoint->booked_by_backend;
    facts.endpoint_answers = true;
    facts.backend = shown_url(endpoint->backend);
    facts.endpoint_reads_journal = std::ranges::any_of(endpoint->journals, [&](const auto& path) {
        std::error_code missing;
        return std::filesystem::equivalent(path, file, missing);
    });
    auto pour = reading.database.prepare(sql_guest_pour);
    for (const std::string_view id : endpoint->intercepted_ids) {
        const journal::ResetAtExit reset(pour);
        if (pour.bind(1, id).bind(2, test_card_uid).step()) {
            facts.intercepted_seq = pour.integer(0);
        }
    }
    return facts;
}

Check evaluate_endpoint(const SenderFacts& facts) {
    if (facts.endpoint_url.empty()) {
        return {"endpoint", Verdict::skip, "no tap program calls the local endpoint", "", ""};
    }
    Check check{"endpoint", Verdict::fail, "", "", ""};
    if (!facts.endpoint_answers) {
        check.measured = fmt::format(
            "the local endpoint {} doesn't answer, so the tap can neither authorise guests nor see "
            "an emergency stop",
            facts.endpoint_url
        );
        check.what_to_do =
            "See journalctl -u tapline-endpoint -e, then run: " + handover_command(facts);
    } else if (!facts.endpoint_reads_journal) {
        check.measured = "the local endpoint doesn't read this journal, so guests can overdraw";
        check.what_to_do = "Run: " + handover_command(facts);
    } else {
        check.verdict = Verdict::ok;
        check.measured = fmt::format("{} forwards to {}", facts.endpoint_url, facts.backend);
    }
    return check;
}

Check evaluate_backend_fallback(const SenderFacts& facts) {
    Check check{"backend_fallback", Verdict::skip, "no pour has gone to the backend", "", ""};
    if (!facts.stale_hold_marker.empty() && facts.endpoint_answers) {
        check.verdict = Verdict::warn;
        check.measured = "central was on hold when it last answered, so the backend gets no pours";
        check.what_to_do = fmt::format(
            "If the hold is over and central stays away, run: sudo rm {}",
            in_shell_quotes(facts.stale_hold_marker)
        );
    } else if (facts.central_is_away && facts.unpaid_waiting > 0) {
        check.verdict = Verdict::warn;
        check.measured = fmt::format(
            "nobody has charged {}; the backend has charged {} more",
            counted(facts.unpaid_waiting, "waiting pour"),
            facts.booked_waiting
        );
        check.what_to_do =
            "Central charges them when it is back. Until then their guests' balances are too high, "
            "so don't pay those out. See journalctl -u tapline-endpoint.";
    } else if (facts.booked_waiting > 0) {
        check.verdict = Verdict::warn;
        check.measured = fmt::format(
            "the backend has charged {} that central didn't acknowledge",
            counted(facts.booked_waiting, "waiting pour")
        );
        check.what_to_do = problem_remedy(check.id);
    } else if (facts.booked_in_all > 0) {
        check.verdict = Verdict::ok;
        check.measured = fmt::format(
            "the backend has accepted {} since the endpoint started, and central has them all",
            counted(facts.booked_in_all, "pour")
        );
    }
    return check;
}

Check evaluate_second_sender(const SenderFacts& facts) {
    Check check{
        "second_sender", Verdict::skip, "no tap program with a SERVER_URL was found", "", ""};
    const auto remedy = problem_remedy("second_sender", facts.journal);
    if (facts.redirected() && facts.intercepted_seq) {
        check.verdict = Verdict::ok;
        check.measured = fmt::format(
            "off: the tap posted its pour {} to the local endpoint, which didn't forward it",
            *facts.intercepted_seq
        );
    } else if (facts.redirected()) {
        check.verdict = Verdict::unknown;
        check.measured =
            "the tap's SERVER_URL is the local endpoint, but no pour has confirmed that yet";
        check.what_to_do = "After the next pour, see second_sender in: sudo tapline-agent doctor";
    } else if (facts.marked_pours > 0) {
        check.verdict = Verdict::fail;
        check.measured = fmt::format(
            "the tap's old sync loop is a second sender: it posted {} to the backend",
            counted(facts.marked_pours, "recent pour")
        );
        check.what_to_do = remedy;
    } else if (!facts.direct.empty()) {
        // A handover without the endpoint suits an older release, whose loop can be switched off.
        check.verdict = facts.has_endpoint ? Verdict::fail : Verdict::warn;
        check.measured = fmt::format(
            "process {} calls the backend directly and is probably a second sender: releases since "
            "2026-03-17 post pours whatever SYNC_INTERVAL_SECONDS says",
            facts.direct.front().pid
        );
        check.what_to_do = remedy;
    }
    return check;
}

Group sender_group(
    const Look& look, const service::Settings& settings, const std::string& journal
) {
    Group group;
    group.ids = {"endpoint", "backend_fallback", "second_sender"};
    group.subject = journal;
    group.limit = std::chrono::seconds(5);
    group.needs = {"journal_file", "journal_adopted"};
    group.look = [look, settings, journal](const Tell& tell) {
        auto facts = inspect_sender(look, journal);
        const auto agents = service::living_agents(settings.status_file, process_environment());
        const auto agent = service::served_by(agents, journal);
        const auto file = journal::real_journal_path(journal);
        facts.central_is_away = !agent || agent->journal.state == sync::SyncState::away;
        if (facts.central_is_away && journal::has_hold_marker(file)) {
            facts.stale_hold_marker = journal::hold_marker_path(file);
        }
        tell(evaluate_endpoint(facts));
        tell(evaluate_backend_fallback(facts));
        if (facts.redirected() || agent) {
            tell(evaluate_second_sender(facts));
        } else {
            tell({"second_sender", Verdict::skip, "no agent serves the journal", "", ""});
        }
    };
    return group;
}

}  // namespace tapline::doctor
