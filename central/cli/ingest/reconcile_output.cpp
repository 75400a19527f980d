#include "central/cli/ingest/reconcile_output.hpp"

#include <fmt/format.h>

#include "central/cli/support/page_words.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "common/counted.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::reconcile {

TAPLINE_TO_JSON(ReceiptLine, pour_id, journal_id, epoch, seq, settled_at, value)
TAPLINE_TO_JSON(JournalFault, seq, code, detail)
TAPLINE_TO_JSON(DayFault, pour_id, detail)
TAPLINE_TO_JSON(LatePour, pour_id, shift_id, poured_at, volume_ml, amount_cents, cause, accepted)
TAPLINE_TO_JSON(LatePours, count, recent, unaccepted, listed)
TAPLINE_TO_JSON(
    MispricedPour, pour_id, guest_id, beverage, poured_at, volume_ml, charged_cents, right_cents
)

}  // namespace tapline::reconcile

#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;
using reconcile::AccountReport;
using reconcile::Cause;
using reconcile::Subject;

std::string value_text(Subject subject, std::int64_t value) {
    return subject == Subject::guest ? settle::money_text(value) : fmt::format("{} ml", value);
}

/// Numbers in JSON are cents and millilitres, so that nobody rounds them.
const char* unit_of(Subject subject) {
    return subject == Subject::guest ? "cents" : "ml";
}

std::string_view name_of_cause(Cause::Kind kind) {
    switch (kind) {
        case Cause::Kind::overwrote:
            return "overwrote";
        case Cause::Kind::unexplained:
            return "unexplained";
        case Cause::Kind::ineffective:
            return "ineffective";
        case Cause::Kind::unrecorded:
            return "unrecorded";
    }
    return "unrecorded";
}

std::string receipts_text(Subject subject, const std::vector<reconcile::ReceiptLine>& receipts) {
    constexpr std::size_t shown = 20;
    std::string text;
    for (std::size_t i = 0; i < receipts.size() && i < shown; ++i) {
        const auto& line = receipts[i];
        text += fmt::format(
            "      {}  {}  pour {}, journal {} epoch {} seq {}\n",
            line.settled_at,
            value_text(subject, line.value),
            line.pour_id,
            line.journal_id,
            line.epoch,
            line.seq
        );
    }
    if (receipts.size() > shown) {
        text += fmt::format("      and {} more (--json has them)\n", receipts.size() - shown);
    }
    return text;
}

std::string update_text(Subject subject, const reconcile::Update& update) {
    return fmt::format(
        "{} by {} ({}): {} -> {}",
        update.changed_at,
        printable(update.role, 63),
        update.application.empty() ? "no application name" : printable(update.application, 63),
        value_text(subject, update.old_value),
        value_text(subject, update.new_value)
    );
}

std::string cause_text(Subject subject, const Cause& cause) {
    const std::string amount = value_text(subject, cause.amount);
    switch (cause.kind) {
        case Cause::Kind::overwrote:
            return fmt::format(
                "    {:>10}  update {}\n"
                "    this update undid exactly these receipts, because it had read the value "
                "before they were settled:\n{}",
                amount,
                update_text(subject, *cause.update),
                receipts_text(subject, cause.receipts)
            );
        case Cause::Kind::unexplained:
            return fmt::format(
                "    {:>10}  update {}\n"
                "    no top-up, pour or flow in the bar's own records explains this update. "
                "Receipts since the previous update: {}\n{}",
                amount,
                update_text(subject, *cause.update),
                cause.receipts.size(),
                receipts_text(subject, cause.receipts)
            );
        case Cause::Kind::ineffective:
            return fmt::format(
                "    {:>10}  {} {} of {} changed nothing\n",
                amount,
                printable(cause.document->kind, 20),
                cause.document->id,
                cause.document->created_at
            );
        case Cause::Kind::unrecorded:
            break;
    }
    return fmt::format(
        "    {:>10}  changed without a record. This happens when a rollback by restore undoes an "
        "edit.\n"
        "    The edit stays listed, and is listed again once the saved SQL has been run.\n"
        "    If there was no such rollback, triggers were off or single tables were restored\n",
        amount
    );
}

Json json_array_of(const auto& items, auto convert) {
    Json list = Json::array();
    for (const auto& item : items) {
        list.push_back(convert(item));
    }
    return list;
}

Json cause_json(const Cause& cause) {
    Json json{{"kind", name_of_cause(cause.kind)}, {"amount", cause.amount}};
    if (cause.update) {
        json["update"] = {
            {"changed_at", cause.update->changed_at},
            {"role", printable(cause.update->role, 63)},
            {"application", printable(cause.update->application, 63)},
            {"old", cause.update->old_value},
            {"new", cause.update->new_value}};
        json["receipts"] = cause.receipts;
    }
    if (cause.document) {
        json["document"] = {
            {"id", cause.document->id},
            {"kind", printable(cause.document->kind, 20)},
            {"created_at", cause.document->created_at},
            {"effect", cause.document->effect}};
    }
    return json;
}

std::string adjustments_text(const reconcile::Account& account) {
    const auto line = [&account](std::int64_t effect, const std::string& label) {
        return fmt::format(
            "  {:>12}  {}\n", (effect < 0 ? "" : "+") + value_text(account.subject, effect), label
        );
    };
    std::string text;
    if (account.correction_count > 0) {
        text +=
            line(account.corrections, fmt::format("corrections ({})", account.correction_count));
    }
    if (account.written_off != 0) {
        text += line(-account.written_off, "written off");
    }
    if (!account.accepted_at.empty()) {
        text += line(account.accepted, "accepted differences, the last at " + account.accepted_at);
    }
    return text;
}

std::string account_text(const AccountReport& report) {
    const auto& account = report.account;
    const auto value = [&](std::int64_t number) { return value_text(account.subject, number); };
    const bool guest = account.subject == Subject::guest;
    std::string text = fmt::format(
        "{} {} ({}): {}\n",
        to_string(account.subject),
        account.id,
        printable(account.name, 60),
        value(account.actual)
    );
    if (!account.opening) {
        return text +
               "  the opening value is unknown: the row was inserted while triggers were off, or "
               "an erased guest has come back\n";
    }
    text +=
        fmt::format("  {:>12}  opening value at {}\n", value(*account.opening), account.opened_at);
    if (guest || account.change_count > 0) {
        text += fmt::format(
            "  {:>12}  {} ({})\n",
            (account.changes < 0 ? "" : "+") + value(account.changes),
            guest ? "top-ups" : "flow without a sale",
            account.change_count
        );
    }
    text += fmt::format(
        "  {:>12}  receipts ({})\n", "-" + value(account.receipts), account.receipt_count
    );
    text += fmt::format(
        "  {:>12}  pours of the bar's own program ({})\n",
        "-" + value(account.own_pours),
        account.own_pour_count
    );
    text += adjustments_text(account);
    if (account.balanced()) {
        return text + "  balanced\n";
    }
    text += fmt::format(
        "  should be {}; difference {}:\n", value(account.expected()), value(account.difference())
    );
    for (const auto& cause : report.causes) {
        text += cause_text(account.subject, cause);
    }
    return text;
}

Json account_json(const AccountReport& report) {
    const auto& account = report.account;
    const bool guest = account.subject == Subject::guest;
    return {
        {"subject", to_string(account.subject)},
        {"id", account.id},
        {"name", printable(account.name, 120)},
        {"unit", unit_of(account.subject)},
        {"opening", account.opening},
        {"opened_at", account.opening ? Json(account.opened_at) : Json(nullptr)},
        {"top_ups", guest ? account.changes : 0},
        {"flow_without_sale", guest ? 0 : -account.changes},
        {"receipts", account.receipts},
        {"receipt_count", account.receipt_count},
        {"own_pours", account.own_pours},
        {"own_pour_count", account.own_pour_count},
        {"corrections", account.corrections},
        {"correction_count", account.correction_count},
        {"written_off", account.written_off},
        {"accepted", account.accepted},
        {"expected", account.expected()},
        {"actual", account.actual},
        {"difference", account.difference()},
        {"balanced", account.balanced()},
        {"causes", json_array_of(report.causes, cause_json)}};
}

std::string journal_heading(const reconcile::JournalState& state) {
    return fmt::format(
        "{}: complete through pour {}; {}, {} ml{}\n",
        state.controller.empty() ? "unknown to central" : printable(state.controller, 64),
        state.complete_through,
        counted(state.rows, "row"),
        state.volume_ml,
        state.amount_cents == 0 ? "" : ", " + settle::money_text(state.amount_cents) + " charged"
    );
}

std::string journal_remarks(const reconcile::JournalState& state) {
    std::string text;
    if (state.max_seq && *state.max_seq > state.complete_through) {
        text += fmt::format(
            "  not here yet: pours up to {}, according to its agent's last report\n", *state.max_seq
        );
    }
    if (state.waiting + state.dismissed > 0) {
        text += fmt::format(
            "  in quarantine: {} waiting, {} dismissed\n", state.waiting, state.dismissed
        );
    }
    for (const auto& hole : state.holes) {
        text += fmt::format(
            "  no receipt for {}-{}: these rows are absent in the journal, are refusals by the "
            "endpoint, or were already in the table pours when they arrived\n",
            hole.first,
            hole.last
        );
    }
    const auto named = static_cast<std::int64_t>(state.holes.size());
    if (state.hole_count > named) {
        text += fmt::format("  and {}\n", counted(state.hole_count - named, "more such range"));
    }
    for (const auto& fault : state.faults) {
        text += fmt::format("  DIFFERS at {}: {}: {}\n", fault.seq, fault.code, fault.detail);
    }
    const auto told = static_cast<std::int64_t>(state.faults.size());
    if (state.fault_count > told) {
        text += fmt::format("  and {}\n", counted(state.fault_count - told, "more difference"));
    }
    return text;
}

Json journal_json(const reconcile::JournalState& state) {
    Json holes = Json::array();
    for (const auto& hole : state.holes) {
        holes.push_back({hole.first, hole.last});
    }
    return {
        {"journal_id", state.journal_id},
        {"epoch", state.epoch},
        {"controller", printable(state.controller, 64)},
        {"complete_through", state.complete_through},
        {"hash", state.hash},
        {"max_seq", state.max_seq},
        {"rows", state.rows},
        {"volume_ml", state.volume_ml},
        {"amount_cents", state.amount_cents},
        {"waiting", state.waiting},
        {"dismissed", state.dismissed},
        {"hole_count", state.hole_count},
        {"holes", holes},
        {"difference_count", state.fault_count},
        {"differences", state.faults}};
}

std::string day_text(const reconcile::TapDay& day) {
    std::string text = fmt::format(
        "tap {}: {}, {} ml, {}\n"
        "  with a receipt: {} ({} ml, {}); by the bar's own program: {} ({} ml, {})\n",
        day.tap_id,
        counted(day.rows, "pour"),
        day.volume_ml,
        settle::money_text(day.amount_cents),
        day.receipt_rows,
        day.receipt_ml,
        settle::money_text(day.receipt_cents),
        day.own_rows,
        day.own_ml,
        settle::money_text(day.own_cents)
    );
    if (day.uncertain > 0) {
        text += fmt::format("  pours with an uncertain time: {}\n", day.uncertain);
    }
    if (day.waiting > 0) {
        text += fmt::format("  waiting in quarantine: {}, {} ml\n", day.waiting, day.waiting_ml);
    }
    for (const auto& fault : day.faults) {
        text += fmt::format("  DIFFERS: pour {}: {}\n", fault.pour_id, fault.detail);
    }
    return text;
}

Json day_json(const reconcile::TapDay& day) {
    return {
        {"tap_id", day.tap_id},
        {"rows", day.rows},
        {"volume_ml", day.volume_ml},
        {"amount_cents", day.amount_cents},
        {"receipts",
         {{"rows", day.receipt_rows},
          {"volume_ml", day.receipt_ml},
          {"amount_cents", day.receipt_cents}}},
        {"own",
         {{"rows", day.own_rows}, {"volume_ml", day.own_ml}, {"amount_cents", day.own_cents}}},
        {"uncertain_time", day.uncertain},
        {"waiting", day.waiting},
        {"waiting_ml", day.waiting_ml},
        {"balanced", day.balanced()},
        {"differences", day.faults}};
}

std::string accounts_text(
    const reconcile::AccountSummary& summary, const reconcile::ReportRequest& request
) {
    std::string text;
    for (const AccountReport& report : summary.listed) {
        text += account_text(report);
    }
    if (summary.differing > request.limit) {
        text += fmt::format("(the first {}; --limit N shows more)\n", request.limit);
    }
    if (!request.id) {
        const std::string checked = counted(summary.checked, to_string(summary.subject));
        text += fmt::format("{}, {} with a difference\n", checked, summary.differing);
    }
    if (summary.erased > 0) {
        text += fmt::format(
            "not checked: {} that the bar's tables still have\n",
            counted(summary.erased, "erased guest")
        );
    }
    return text;
}

std::string late_pours_text(const reconcile::LatePours& late, std::int64_t limit) {
    std::string text;
    for (const auto& pour : late.listed) {
        text += fmt::format(
            "Z report of shift {} {} pour {} of {}: {} ml, {} ({})\n",
            pour.shift_id,
            pour.cause == "booking_corrected" ? "has a booking by hand in place of" : "lacks",
            pour.pour_id,
            pour.poured_at,
            pour.volume_ml,
            settle::money_text(pour.amount_cents),
            pour.cause + (pour.accepted ? ", accepted" : "")
        );
    }
    if (late.count > limit) {
        text += fmt::format("(the newest {}; --limit N shows more)\n", limit);
    }
    if (late.count > 0) {
        text += fmt::format(
            "{} missing from Z reports, {} settled in the last {} days\n",
            counted(late.count, "pour"),
            late.recent,
            reconcile::late_pour_alert_days
        );
    }
    if (late.unaccepted > 0) {
        text +=
            "Add them to your accounts by hand, then run `tapline-central reconcile --z-reports "
            "--accept-repair --reason WHY`.\n";
    }
    return text;
}

std::string reconcile_flags_text(const pours::UnseenFlags& flags) {
    if (flags.pours == 0) {
        return {};
    }
    std::string text = fmt::format(
        "{} that nobody has marked as seen (`tapline-central pours list --unseen`):\n",
        counted(flags.pours, "flagged pour")
    );
    for (const pours::FlagCount& count : flags.by_flag) {
        if (count.pours > 0) {
            text += fmt::format(
                "  {:>6}  {}: {}\n",
                count.pours,
                page_word("flag.", count.name),
                pours::flag_meaning(count.flag)
            );
        }
    }
    return text;
}

Json reconcile_flags_json(const pours::UnseenFlags& flags) {
    Json by_flag = Json::object();
    for (const pours::FlagCount& count : flags.by_flag) {
        by_flag[count.name] = count.pours;
    }
    return {{"pours", flags.pours}, {"by_flag", by_flag}};
}

std::string gap_report_text(const settle::Gap& gap) {
    return fmt::format(
        "gap {}: {}\n  {} of {} resent so far; `tapline-central gap` says more\n",
        gap.id,
        settle::describe_gap(gap),
        gap.missing_rows - gap.outstanding_rows,
        counted(gap.missing_rows, "missing row")
    );
}

Json gap_report_json(const settle::Gap& gap) {
    return {
        {"id", gap.id},
        {"cause", gap.cause},
        {"lost_from", gap.lost_from},
        {"lost_until", gap.lost_until},
        {"missing_rows", gap.missing_rows},
        {"outstanding_rows", gap.outstanding_rows}};
}

/// Says what the report doesn't cover.
std::string coverage_text(
    const reconcile::Report& report, const reconcile::ReportRequest& request
) {
    std::string text;
    if (report.closed_through && !report.taps) {
        text += fmt::format(
            "Checked since {}, the end of the last closed period\n", *report.closed_through
        );
    } else if (report.closed_through && request.day <= *report.closed_through) {
        text +=
            "This day is in a closed period. Pours may have been deleted, and those with an "
            "archived receipt count as the bar's own\n";
    }
    return text;
}

}  // namespace

std::string reconcile_text(
    const reconcile::Report& report, const reconcile::ReportRequest& request
) {
    std::string text = coverage_text(report, request);
    if (request.scope == reconcile::Scope::everything && report.accounts.empty() &&
        !local_style().only_records) {
        text += "Guests and kegs: not compared, because this database has tables of its own\n";
    }
    for (const auto& summary : report.accounts) {
        text += accounts_text(summary, request);
    }
    if (report.journals) {
        const bool is_detailed = request.scope == reconcile::Scope::journals;
        text += fmt::format(
            "Journals: {} checked{}\n",
            report.journals->size(),
            is_detailed ? "" : "; --journal all lists them"
        );
        for (const auto& journal : *report.journals) {
            std::string remarks = journal_remarks(journal);
            if (is_detailed || journal.fault_count > 0) {
                remarks += fmt::format(
                    "  journal {}, epoch {}, hash {}\n",
                    journal.journal_id,
                    journal.epoch,
                    journal.hash
                );
            }
            text += remarks.empty() ? "" : journal_heading(journal) + remarks;
        }
    }
    if (report.late_pours) {
        text += late_pours_text(*report.late_pours, request.limit);
    }
    if (report.taps) {
        for (const auto& tap : *report.taps) {
            text += day_text(tap);
        }
        text += report.taps->empty() ? "No pour on that day.\n" : "";
    }
    if (report.gaps) {
        for (const auto& gap : *report.gaps) {
            text += gap_report_text(gap);
        }
    }
    if (report.unseen_flags) {
        text += reconcile_flags_text(*report.unseen_flags);
    }
    return text;
}

Json reconcile_json(const reconcile::Report& report, const reconcile::ReportRequest& request) {
    Json json{{"balanced", report.balanced()}};
    for (const auto& summary : report.accounts) {
        json[summary.subject == Subject::guest ? "guests" : "kegs"] = {
            {"checked", summary.checked},
            {"differing", summary.differing},
            {"listed", json_array_of(summary.listed, account_json)}};
        if (summary.erased > 0) {
            json["guests"]["erased"] = summary.erased;
        }
    }
    if (report.journals) {
        json["journals"] = json_array_of(*report.journals, journal_json);
    }
    if (report.late_pours) {
        json["missing_from_z_reports"] = *report.late_pours;
    }
    if (report.taps) {
        json["day"] = request.day;
        json["zone"] = request.zone;
        json["business_days"] = !request.bar_days.empty();
        json["taps"] = json_array_of(*report.taps, day_json);
    }
    if (report.gaps) {
        json["gaps"] = json_array_of(*report.gaps, gap_report_json);
    }
    if (report.unseen_flags) {
        json["unseen_flags"] = reconcile_flags_json(*report.unseen_flags);
    }
    if (report.closed_through) {
        json["closed_through"] = *report.closed_through;
    }
    return json;
}

std::string mispriced_pours_text(
    const std::vector<reconcile::MispricedPour>& pours, std::int64_t limit
) {
    std::string text;
    std::int64_t difference = 0;
    std::int64_t shown = 0;
    for (const auto& pour : pours) {
        difference += pour.difference();
        if (shown++ < limit) {
            text += fmt::format(
                "{}  {}  {} ml {}: charged {}, should be {}\n",
                pour.poured_at,
                printable(pour.guest, 40),
                pour.volume_ml,
                printable(pour.beverage, 40),
                settle::money_text(pour.charged_cents),
                settle::money_text(pour.right_cents)
            );
        }
    }
    if (shown > limit) {
        text += fmt::format("(the first {}; --limit N shows more)\n", limit);
    }
    return text + fmt::format(
                      "{} charged at the price in effect when poured; guests {} {}\n",
                      counted(pours.size(), "pour wasn't", "pours weren't"),
                      difference < 0 ? "owe" : "get back",
                      settle::money_text(difference < 0 ? -difference : difference)
                  );
}

Json mispriced_pours_json(const std::vector<reconcile::MispricedPour>& pours, bool booked) {
    std::int64_t difference = 0;
    for (const auto& pour : pours) {
        difference += pour.difference();
    }
    return {{"pours", pours}, {"difference_cents", difference}, {"booked", booked}};
}

}  // namespace tapline::cli
