#include "central/ops/rollback/losses.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/compat/blockers.hpp"
#include "central/db/sql/text.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/rollback/carry_access.hpp"
#include "central/ops/rollback/change_effects.hpp"
#include "central/ops/rollback/edited_pours.hpp"
#include "central/ops/rollback/external_write_tracker.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::change {

namespace {

void print_lost_lines(const std::vector<std::string>& lines, const std::string& table) {
    constexpr std::size_t most_shown = 10;
    for (std::size_t i = 0; i < std::min(lines.size(), most_shown); ++i) {
        report_lines(fmt::format("  {}\n", printable_message(lines[i])));
    }
    if (lines.size() > most_shown) {
        report_lines(
            fmt::format("  and {} of {}\n", counted(lines.size() - most_shown, "more row"), table)
        );
    }
}

/// Returns the new names of the tables and columns that the change renamed, and whether the
/// downgrade is certain to keep their values.
std::map<std::string, bool> find_renamed(
    pg::Session& session, const Record& record, const Change& change, const Columns& now
) {
    const auto renames = read_effects(session, record).renames;
    if (renames.empty()) {
        return {};
    }
    const auto base = change.columns.get<Columns>();
    const sql::StatementInfo downgrade = analyze_downgrades(change.planned());
    const bool keeps_values = downgrade.writes.empty() && !downgrade.may_write_anything;
    std::map<std::string, bool> renamed;
    for (const Rename& rename : renames) {
        const std::string schema =
            rename.table.schema.empty() ? "public." : sql::quote(rename.table.schema) + ".";
        const auto table = base.find(schema + sql::quote(rename.table.name));
        if (table == base.end()) {
            continue;
        }
        if (rename.column.empty()) {
            const std::string name = schema + sql::quote(rename.new_name);
            renamed[name] = keeps_values && now.contains(name) && now.at(name) == table->second;
        } else if (std::ranges::contains(table->second, sql::quote(rename.column))) {
            renamed[table->first + "." + sql::quote(rename.new_name)] = keeps_values;
        }
    }
    return renamed;
}

std::set<std::string> tables_deleted_from(pg::Session& session, const Plan& plan) {
    std::set<std::string> tables;
    for (const sql::Write& write : analyze_downgrades(plan).writes) {
        if (write.kind == sql::Write::Kind::remove) {
            const auto names = tables_called(session, write.table);
            tables.insert(names.begin(), names.end());
        }
    }
    return tables;
}

}  // namespace

void Losses::resume_from(const std::string& heads) {
    const Json* last = nullptr;
    for (const Event& event : record_.events()) {
        if (event.kind() == EventKind::left) {
            last = nullptr;
        } else if (event.kind() == EventKind::lowering && event.data.at("heads") != heads) {
            last = &event.data;  // its step is down: the heads have moved on
        }
    }
    if (last != nullptr) {
        left_ = last->at("rows").get<Fingerprint>();
        last->at("newer").get_to(newer_before_);
    }
}

void Losses::note_step(pg::Session& session, const std::string& step) {
    if (change_.columns.is_null()) {
        return;
    }
    ++steps_down_;
    std::set<std::string> newer;
    for (const auto& [name, sum] : newer_) {
        if (!untouched_.contains(name)) {
            newer.insert(name);
        }
    }
    // What the step itself did to the change's own tables is nobody's loss.
    left_ = fingerprint(session, change_.columns.get<Columns>());
    record_.add(
        EventKind::lowering,
        {{"id", step}, {"heads", backup::heads_of(session)}, {"newer", newer}, {"rows", left_}}
    );
}

/// Whether others wrote into what was there before the change: since it ended, or meanwhile.
bool Losses::is_newer(const std::string& name, const std::string& sum, bool same) const {
    if (!same || newer_before_.contains(name) || change_.others_wrote.contains(name)) {
        return true;
    }
    const auto began = began_.find(name);
    return began != began_.end() && began->second != sum &&
           !is_written(change_.planned().writes, name);
}

void Losses::check_before_step(pg::Session& session) {
    if (change_.columns.is_null()) {
        return;
    }
    const auto base = change_.columns.get<Columns>();
    const Columns columns = read_columns(session);
    if (mode_ == Mode::enforce) {
        lock_writers_out(session, columns);
    }
    const auto renamed = find_renamed(session, record_, change_, columns);
    if (!checked_) {
        deleted_from_ = tables_deleted_from(session, change_.planned());
    }
    std::set<std::string> only_renamed;
    for (const auto& [table, kept] : common(base, columns)) {
        if (kept != base.at(table)) {
            const auto comes_back = [prefix = table + "."](const auto& entry) {
                return entry.second && entry.first.starts_with(prefix);
            };
            const auto missing = std::ssize(base.at(table)) - std::ssize(kept);
            (std::ranges::count_if(renamed, comes_back) == missing ? only_renamed : narrowed_)
                .insert(table);
        }
    }
    const Fingerprint now = fingerprint(session, base, [&](const auto& name) {
        return !checked_ || !was_there(base, name) || newer_.contains(name);
    });
    std::vector<Loss> lost;
    const std::set<std::string> staying = added_by_later_changes();
    for (const auto& [name, sum] : now) {
        const auto known = left_.find(name);
        const bool same = known != left_.end() ? known->second == sum : sum == no_rows;
        if (!was_there(base, name)) {
            const bool written = !same || (change_.others_wrote.contains(name) && sum != no_rows);
            // Our downgrade doesn't drop what the bar's own Alembic has added.
            if (written && !change_.planned().keeps_alembic && !staying.contains(name)) {
                lost.push_back({name, {}, dropped(session, name, now)});
            }
        } else if (!only_renamed.contains(name)) {
            // A DELETE can also take rows from before the change, which the rehearsal may not have
            // had.
            const bool takes_old_rows = same && deleted_from_.contains(name);
            const bool by_others = checked_ ? !same : is_newer(name, sum, same);
            if (by_others) {
                untouched_.erase(name);
            } else if (!checked_) {
                untouched_.insert(name);
            }
            if (checked_ || takes_old_rows || by_others) {
                newer_[name] = sum;
                RowsAtRisk rows = takes_old_rows ? RowsAtRisk(base, name, "") : at_risk(name);
                before_step_.insert_or_assign(name, std::move(rows))
                    .first->second.remember(session);
            }
        }
    }
    std::erase_if(lost, [&renamed](const Loss& loss) {
        return renamed.contains(loss.name) && renamed.at(loss.name);
    });
    for (Loss& loss : lost) {
        if (renamed.contains(loss.name)) {
            loss.remark =
                "it gets its old name back; only what the downgrade cuts or rounds is lost";
            loss.rows->doubt =
                "these values are only renamed, and writing them again would undo later updates";
        }
    }
    add_unrestored_tables(lost);
    checked_ = true;
    refuse(lost);
}

void Losses::add_unrestored_tables(std::vector<Loss>& lost) const {
    if (checked_ || !change_.rehearsal) {
        return;
    }
    for (const std::string& table : change_.rehearsal->downgrade_loses) {
        lost.push_back(
            {table,
             "the downgrade doesn't bring back the values of before the change; only its backup "
             "has them, and a repeated upgrade would change them again"}
        );
    }
}

std::set<std::string> Losses::added_by_later_changes() const {
    std::set<std::string> names;
    for (const Change& later :
         changes_of_database(record_.directory().parent_path(), change_.planned())) {
        if (later.id <= change_.id || later.state != State::closed || later.left.is_null()) {
            continue;
        }
        const auto before = later.columns.get<Columns>();
        for (const auto& [name, sum] : later.left.get<Fingerprint>()) {
            if (!was_there(before, name)) {
                names.insert(name);
            }
        }
    }
    return names;
}

Fingerprint Losses::newer_now(pg::Session& session) const {
    if (newer_.empty()) {
        return {};
    }
    return fingerprint(session, change_.columns.get<Columns>(), [this](const auto& name) {
        return newer_.contains(name);
    });
}

/// Whether the downgrade, which has led to `sum`, took back the change's writes and no others.
bool Losses::reverts_only_the_change(const std::string& name, const std::string& sum) const {
    const auto began = began_.find(name);
    // After a killed run, or with others writing during it, their rows look like the change's.
    const bool has_ended = change_.left.contains(name);
    if (began == began_.end() ||
        (deleted_from_.contains(name) && (!has_ended || change_.others_wrote.contains(name)))) {
        return false;
    }
    if (untouched_.contains(name) && sum == began->second) {
        return true;
    }
    const std::string& before = newer_.at(name);
    const std::string left = has_ended ? change_.left.at(name).get<std::string>() : before;
    return checksum_shift(before, sum) == checksum_shift(left, began->second);
}

std::vector<Losses::Loss> Losses::cut(
    pg::Session& session, const Fingerprint& now, const std::string& step
) const {
    std::vector<Loss> lost;
    for (const auto& [name, sum] : now) {
        if (newer_.at(name) != sum && !reverts_only_the_change(name, sum)) {
            lost.push_back(
                {name,
                 fmt::format("the downgrade of {} changes its rows", step),
                 before_step_.at(name).altered(session)}
            );
        }
    }
    return lost;
}

void Losses::note_trial(pg::Session& session, const std::string& step) {
    tried_[step] = newer_now(session);
    last_tried_ = step;
}

void Losses::evaluate_trial(pg::Session& session, bool whole) {
    if (!whole) {
        tried_.clear();
    } else if (!tried_.empty()) {
        refuse(cut(session, tried_.at(last_tried_), last_tried_));
    }
}

void Losses::check_after_step(pg::Session& session, const std::string& step) {
    const Fingerprint now = newer_now(session);
    const auto tried = tried_.find(step);
    if (tried == tried_.end() || tried->second != now) {
        refuse(cut(session, now, step));
    }
}

void Losses::check_restored(
    pg::Session& failed, pg::Session& copy, const std::map<std::string, std::string>& reasons
) {
    const auto base = change_.columns.get<Columns>();
    const Fingerprint now = fingerprint(failed, base);
    // A column that the change has dropped can't be compared.
    const Columns both = common(base, read_columns(failed));
    const auto differs =
        changed(fingerprint(copy, both), both == base ? now : fingerprint(failed, both));
    std::set<std::string> lost;
    if (!change_.left.is_null()) {
        // Since the taps came back, and didn't come along.
        for (const std::string& name : changed(left_, now)) {
            if (std::binary_search(differs.begin(), differs.end(), name)) {
                lost.insert(name);
            }
        }
    }
    // While it ran, or all the time where it was killed.
    for (const std::string& name : differs) {
        const bool by_steps =
            !change_.left.is_null() && !change_.others_wrote.contains(name) &&
            (!was_there(base, name) || is_written(change_.planned().writes, name));
        if (!by_steps) {
            lost.insert(name);
        }
    }
    // A key conversion's maps only follow the bar's rows, which are listed themselves.
    std::erase_if(lost, [](const std::string& name) { return name.starts_with("tapline_rekey"); });
    const auto decisions =
        find_lost_decisions(failed, copy, change_.planned(), read_effects(copy, record_));
    auto edited = edited_pours(failed, copy, base, others_since(pours_table), most_lost_rows + 1);
    for (const LostDecisions& kind : decisions) {
        // Saved SQL would rewrite the row of a corrected pour without moving its money.
        std::erase_if(edited, [&kind](const auto& id) {
            return std::ranges::contains(kind.pour_ids, id);
        });
    }
    if (!edited.empty()) {
        lost.insert(pours_table);
    }
    const std::vector<std::string> none;
    std::vector<Loss> all;
    const auto settled = tables_with_resent_pours(failed, copy);
    for (const std::string& name : lost) {
        const auto reason = reasons.find(name);
        all.push_back(
            {name,
             reason == reasons.end() ? "" : reason->second,
             was_there(base, name)
                 ? at_risk(name).beside(failed, copy, name == pours_table ? edited : none)
                 : dropped(failed, name, now)}
        );
        if (settled.contains(name) || settled.contains(name.substr(0, name.rfind('.')))) {
            all.back().rows->includes_pours = true;
            all.back().rows->doubt = "these differences include pours, which taps will send again";
        }
    }
    add_lost_records(failed, copy, all);
    add_lost_requirement(failed, all);
    add_lost_decisions(decisions, all);
    refuse(all);
}

void Losses::add_lost_decisions(
    const std::vector<LostDecisions>& decisions, std::vector<Loss>& all
) {
    const bool altered_receipts = std::ranges::any_of(decisions, &LostDecisions::altered_receipts);
    for (Loss& loss : all) {
        const bool depends_on_receipts = loss.name == pours_table ||
                                         loss.name == "public.guests.balance" ||
                                         loss.name == "public.kegs.current_volume_ml";
        if (altered_receipts && depends_on_receipts && loss.rows) {
            loss.rows->doubt =
                "receipts were archived or erased since the backup, so some of these differences "
                "aren't real";
        }
    }
    for (const LostDecisions& kind : decisions) {
        if (shown_.insert(kind.name).second) {
            print_lost_lines(kind.lines, kind.table);
        }
        all.push_back(
            {kind.name,
             fmt::format("{} made since the backup would have to be repeated", kind.lines.size())}
        );
    }
}

void Losses::add_lost_requirement(pg::Session& failed, std::vector<Loss>& all) const {
    std::vector<std::string> undone;
    for (const PlannedStep& step : change_.planned().steps) {
        undone.push_back(step.id);
    }
    if (const auto dependent = compat::find_dependent(failed, undone)) {
        all.push_back({"required-by-journal", compat::why(*dependent)});
    }
}

void Losses::add_lost_records(pg::Session& failed, pg::Session& copy, std::vector<Loss>& all) {
    for (const std::string& each : not_sent_again(failed, copy)) {
        all.push_back({"pours", each});
    }
    if (const std::string amounts = charged_otherwise(failed, copy); !amounts.empty()) {
        all.push_back({"amounts", amounts});
    }
    if (const auto decisions = decisions_since(failed, copy); decisions > 0) {
        all.push_back(
            {"quarantine",
             fmt::format(
                 "{} made since the backup would have to be repeated",
                 counted(decisions, "decision")
             )}
        );
    }
    if (const auto revoked = find_revoked_roles(failed, copy); !revoked.empty()) {
        all.push_back({"revocations", "repeat `grants --revoke` for " + joined(revoked)});
    }
    for (const LostTable& table : find_lost_tables(failed, copy)) {
        all.push_back({table.name, table.description});
    }
}

/// The snapshot after which only others wrote there; empty: any row may be theirs.
std::string Losses::others_since(const std::string& name) const {
    const auto base = change_.columns.get<Columns>();
    // Only there does the record prove that everything up to the end of the run is the change's
    // own.
    const bool watched = (!was_there(base, name) || is_written(change_.planned().writes, name)) &&
                         !change_.others_wrote.contains(name);
    return watched ? change_.left_at : "";
}

RowsAtRisk Losses::at_risk(const std::string& name) const {
    return {change_.columns.get<Columns>(), name, others_since(name)};
}

LostRows Losses::dropped(pg::Session& session, const std::string& name, const Fingerprint& now)
    const {
    const bool filled = is_written(change_.planned().writes, name);
    LostRows rows = at_risk(name).dropped(session, filled);
    // Elsewhere every new pour would change it, by getting the column's default.
    const bool in_old_table = change_.columns.contains(name.substr(0, name.rfind('.')));
    if ((filled || !in_old_table) && now.contains(name)) {
        rows.checksum = now.at(name);
    }
    return rows;
}

/// The SQL is on disk before anything is dropped.
void Losses::show(const Loss& loss) {
    if (!loss.rows || !shown_.insert(loss.name + confirmation_token(*loss.rows)).second) {
        return;
    }
    LostRows rows = *loss.rows;
    const auto& lines = rows.lines;
    const std::string& unlisted = rows.unlisted;
    if (narrowed_.contains(loss.name)) {
        report_lines(fmt::format(
            "{}: the change removed a column, and its downgrade may not bring the values back. "
            "These values can't be listed. To get them from the backup, add --restore\n",
            loss.name
        ));
        if (lines.empty() && unlisted.empty()) {
            return;
        }
    }
    if (lines.empty()) {
        report_lines(fmt::format(
            "{}: no rows are listed or saved, because {}\n",
            loss.name,
            unlisted.empty() ? "others only deleted rows there, or wrote NULL or the default value"
                             : unlisted
        ));
        return;
    }
    const bool added = !was_there(change_.columns.get<Columns>(), loss.name);
    const bool run_left_it = began_.contains(loss.name) && change_.left.contains(loss.name) &&
                             change_.left.at(loss.name) == began_.at(loss.name);
    if (!added && !run_left_it &&
        (rows.retyped || is_written(change_.planned().writes, loss.name))) {
        rows.doubt =
            "the change also wrote to this table, so it may have caused some of these differences";
    }
    if (!previewed_.contains(loss.name + confirmation_token(rows))) {
        print_lost_lines(lines, loss.name);
    }
    if (!rows.doubt.empty()) {
        report_lines(
            fmt::format("  {}: {}; the saved SQL is commented out\n", loss.name, rows.doubt)
        );
    }
    if (files_) {
        files_->save(fmt::format("{} {}", loss.name, steps_down_), rows, added);
    }
}

/// Offers the name where a token would be stale again before it can be typed.
std::string Losses::flag_to_accept(const Loss& loss, const std::string& token) const {
    std::string by_name = " --lose " + in_shell_quotes(loss.name);
    if (token.empty() || loss.rows->includes_pours) {
        return by_name;
    }
    std::set<std::string> earlier;
    std::string stale;
    for (const Event& event : record_.events()) {
        if (event.kind() == EventKind::left_behind && event.data.value("name", "") == loss.name) {
            const std::string listed = event.data.value("listed", "");
            earlier.insert(listed);
            stale = std::ranges::contains(signed_off_, listed) ? listed : stale;
        }
    }
    earlier.erase(token);
    if (!stale.empty()) {
        report_lines(fmt::format(
            "{} has changed since it was listed; to accept whatever is written there, add{}\n",
            loss.name,
            by_name
        ));
        // One more row may be a single sale. New values in as many rows look like a heartbeat.
        if (earlier.size() > 1 || stale.starts_with(fmt::format("{}-", loss.rows->lines.size()))) {
            return by_name;
        }
    }
    return " --lose " + token;
}

void Losses::collect(const Loss& loss, bool is_accepted) {
    if (!loss.remark.empty()) {
        report_lines(fmt::format("  {}: {}\n", loss.name, printable_message(loss.remark)));
    }
    if (!is_accepted && !std::ranges::contains(unaccepted_, loss.name)) {
        unaccepted_.push_back(loss.name);
    }
}

void Losses::refuse(const std::vector<Loss>& lost) {
    std::vector<std::string> refused;
    std::string flags;
    for (const Loss& loss : lost) {
        show(loss);
        const std::string word = loss.rows ? confirmation_token(*loss.rows) : "";
        const bool signed_off = std::ranges::contains(signed_off_, loss.name) ||
                                (!word.empty() && std::ranges::contains(signed_off_, word));
        if (mode_ == Mode::preview) {
            collect(loss, signed_off);
            continue;
        }
        const std::string what =
            loss.remark.empty() ? loss.name : fmt::format("{} ({})", loss.name, loss.remark);
        if (reported_.insert(what).second) {
            record_.add(
                EventKind::left_behind,
                {{"what", what}, {"signed_off", signed_off}, {"listed", word}, {"name", loss.name}}
            );
        }
        if (!signed_off) {
            refused.push_back(what);
            flags += flag_to_accept(loss, word);
        }
    }
    if (refused.empty()) {
        return;
    }
    const auto files = lost_files_of(record_);
    throw Error(
        ErrorKind::refused,
        "would_be_lost",
        fmt::format(
            "this rollback would lose data that wasn't written by taps: {}", joined(refused, "; ")
        ),
        fmt::format(
            "{}.{} To accept the loss, repeat the command and add{}",
            steps_down_ == 0
                ? "nothing was rolled back"
                : fmt::format(
                      "{} reverted; the rollback stopped before the step that would lose this data",
                      counted(steps_down_, "step was", "steps were")
                  ),
            files.empty() ? ""
                          : fmt::format(
                                " The rows, and SQL that applies them again, are in {}.",
                                joined(files, " and ")
                            ),
            flags
        )
    );
}

void Losses::check_excluded(const std::set<std::string>& names) const {
    std::string flags;
    for (const std::string& name : names) {
        flags += std::ranges::contains(signed_off_, name) ? "" : " --lose " + in_shell_quotes(name);
    }
    if (!flags.empty()) {
        throw Error(
            ErrorKind::refused,
            "would_be_lost",
            "a restore swaps databases, and these excluded objects would stay behind in the old "
            "one: " +
                joined(names),
            "nothing was rolled back. To accept that, repeat the command and add" + flags
        );
    }
}

}  // namespace tapline::change
