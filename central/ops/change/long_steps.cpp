#include "central/ops/change/long_steps.hpp"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/schema/revision/alone.hpp"
#include "central/schema/revision/rules_table.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

struct PlacedPiece {
    std::string step;
    revision::Piece piece;
    bool is_long = false;
    std::string why_held;

    [[nodiscard]] bool is_held() const { return !is_long || !why_held.empty(); }
};

/// It reads or writes a whole table without blocking writers.
bool is_long_piece(const revision::Section& section, const revision::Piece& piece) {
    if (piece.batch != nullptr) {
        return true;
    }
    for (std::size_t i = piece.first; i < piece.end; ++i) {
        const auto alone = revision::find_alone(section.statements[i].text);
        if (!alone || alone->kind == revision::AloneKind::detach_partition ||
            alone->kind == revision::AloneKind::add_enum_value ||
            alone->kind == revision::AloneKind::drop_index) {
            return false;
        }
    }
    return piece.first < piece.end;
}

/// Why settling mustn't see the states between the steps of a plan that has this revision.
std::string why_indivisible(revision::LineageName lineage, const revision::Revision& revision) {
    if (lineage == revision::LineageName::tapline) {
        return revision.id + " changes tapline's own tables";
    }
    if (!revision::rules_table_sql(revision.upgrade).empty()) {
        return revision.id + " changes the settling rules";
    }
    const bool breaks = std::ranges::any_of(revision.upgrade.allowances, [](const auto& allowed) {
        return allowed.hazard == "breaks_clients" || allowed.hazard == "data_loss";
    });
    return breaks || revision.phase == revision::Phase::contract
               ? revision.id + " removes, renames or converts something that is in use"
               : "";
}

std::string bare_name(const std::string& table) {
    std::string name = lower_case(table.substr(table.rfind('.') + 1));
    std::erase(name, '"');
    return name;
}

/// Half-converted prices or balances would charge guests wrongly. Settling only adds to the pours.
std::string why_settling_minds(pg::Session& session, const Json& statement) {
    const std::string sql = lower_case(statement.at("sql").get<std::string>());
    if (sql.starts_with("do") || sql.starts_with("call") || sql.starts_with("select")) {
        return "the change runs code that may write to any table";
    }
    try {
        const bar::Rules& rules = *bar::choose_rules(session).rules;
        for (const Json& lock : statement.at("locks")) {
            const auto table = lock.at("table").get<std::string>();
            const std::string name = bare_name(table);
            const auto names_it = [&name](const bar::Text* text) {
                return lower_case(text->sql).find(name) != std::string::npos;
            };
            if (lock.at("lock") == "ROW EXCLUSIVE" &&
                name != bare_name(bar::target_of(rules).table) &&
                std::ranges::any_of(bar::texts_of(rules), names_it)) {
                return fmt::format("the change writes to {}, which settling uses", table);
            }
        }
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        return "no settling rules fit the database yet";
    }
    return {};
}

/// Whether the SQL may change what settling has booked. It errs on the side of yes.
bool rewrites(const std::string& sql, const bar::Target& pours) {
    std::string words = " ";  // with one space around each word and sign
    for (const char c : lower_case(sql) + " ") {
        const bool in_word = std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_';
        words += in_word ? std::string(1, c) : words.back() == ' ' ? "" : " ";
        words += c == ',' || c == '=' || c == '(' ? std::string{c, ' '} : "";
    }
    const auto has = [&words](const std::string& some) {
        return words.find(" " + some + " ") != std::string::npos;
    };
    const auto assigned = [&has](const std::string& column) {
        const std::string name = bare_name(column);
        return has("set " + name + " =") || has(", " + name + " =") || has(name + " type") ||
               has(name + " set data type");
    };
    return has(bare_name(pours.table)) &&
           (has("delete from") || has("truncate") || (has("update") && has("set (")) ||
            std::ranges::any_of(pours.columns, assigned));
}

/// A restore carries pours over as they are, so none may be settled between backup and rewrite.
bool rewrites_pours(pg::Session& session, const Json& statements) {
    bar::Target pours;
    try {
        pours = bar::target_of(*bar::choose_rules(session).rules);
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        pours = bar::target_of(bar::built_in_rules().front());
    }
    return std::ranges::any_of(statements.at("steps"), [&pours](const Json& step) {
        return step.at("lineage") != "tapline" &&
               std::ranges::any_of(step.at("statements"), [&pours](const Json& statement) {
                   return rewrites(statement.at("text").get<std::string>(), pours);
               });
    });
}

/// One hold covers every batch step and everything between two pieces that need it.
void make_one_hold(std::vector<PlacedPiece>& all, const std::string& why) {
    const auto needs_it = [](const PlacedPiece& one) {
        return one.is_held() || one.piece.batch != nullptr;
    };
    const auto end = std::find_if(all.rbegin(), all.rend(), needs_it).base();
    for (auto one = std::ranges::find_if(all, needs_it); one < end; ++one) {
        one->why_held = why;
    }
}

/// The next statement that needs the hold, SET DEFAULT say, relies on every row being filled.
void hold_behind_batches(std::vector<PlacedPiece>& all) {
    const auto end = std::find_if(all.rbegin(), all.rend(), [](const PlacedPiece& one) {
                         return !one.is_long;
                     }).base();
    bool behind_batch = false;
    for (auto one = all.begin(); one < end; ++one) {
        if (behind_batch && one->is_long) {
            one->why_held = "the batch step before it would miss new pours; move it to the end";
        }
        behind_batch = one->is_long && (behind_batch || one->piece.batch != nullptr);
    }
}

}  // namespace

void place_long_steps(
    pg::Session& session,
    const revision::LineageSet& set,
    const std::vector<revision::PartStep>& steps,
    const Json& statements,
    Plan& plan
) {
    if (rewrites_pours(session, statements)) {
        plan.kept_in_hold = {
            "the backup and every step run with taps on hold, because the change rewrites pours"};
        return;
    }
    plan.backup_outside_hold = true;
    std::vector<PlacedPiece> all;
    std::string indivisible;
    for (std::size_t i = 0; i < steps.size(); ++i) {
        const auto& lineage = set[steps[i].part];
        const revision::Revision& file = lineage.lineage.at(steps[i].step.id);
        if (indivisible.empty()) {
            indivisible = why_indivisible(lineage.name, file);
        }
        for (const auto& piece : revision::pieces_of(file, revision::Direction::upgrade)) {
            all.push_back({file.id, piece, is_long_piece(file.upgrade, piece), {}});
        }
    }
    if (std::ranges::all_of(all, &PlacedPiece::is_held)) {
        return;
    }
    // What one statement has converted may be right only at the end of the plan.
    for (const Json& step : statements.at("steps")) {
        for (const Json& statement : step.at("statements")) {
            indivisible =
                indivisible.empty() ? why_settling_minds(session, statement) : indivisible;
        }
    }
    hold_behind_batches(all);
    if (!indivisible.empty()) {
        make_one_hold(all, indivisible);
    }
    for (const PlacedPiece& one : all) {
        for (std::size_t i = one.piece.first; one.is_long && i < one.piece.end; ++i) {
            if (one.is_held()) {
                plan.kept_in_hold.push_back(fmt::format(
                    "statement {} of {} runs with taps on hold, because {}",
                    i + 1,
                    one.step,
                    one.why_held
                ));
            } else {
                plan.outside_hold[one.step].insert(i);
            }
        }
    }
}

}  // namespace tapline::change
