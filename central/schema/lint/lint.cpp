#include "central/schema/lint/lint.hpp"

#include <algorithm>
#include <map>
#include <optional>

#include <fmt/format.h>

#include "central/db/sql/text.hpp"
#include "central/schema/lint/decisions.hpp"
#include "central/schema/lint/rekey_seal.hpp"
#include "central/schema/lint/remake.hpp"
#include "central/schema/lint/statement.hpp"
#include "central/schema/lint/transaction.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

using revision::Direction;
using revision::Section;

int line_of(const std::string& text, std::size_t offset) {
    const auto end = text.begin() + static_cast<std::ptrdiff_t>(std::min(offset, text.size()));
    return static_cast<int>(std::count(text.begin(), end, '\n'));
}

class SectionLint {
  public:
    SectionLint(Catalog& catalog, const Section& section, const SectionContext& context)
        : catalog_(catalog), section_(section), context_(context) {
        state_.open = section.transaction;
    }

    /// check: also read the allowances.
    Report run(bool check);

  private:
    void read_allowances();
    void collect_remakes();
    void judge_one(std::size_t index);
    void judge_rules();
    void report_unreadable(std::size_t index, const sql::SyntaxProblem& problem);
    void report(std::size_t index, Statement& statement);
    void note_locks(std::size_t index, const Statement& statement);
    [[nodiscard]] bool silenced(std::size_t index, Hazard hazard);
    [[nodiscard]] Severity severity_of(const Draft& draft) const;

    Catalog& catalog_;
    const Section& section_;
    const SectionContext& context_;
    TransactionState state_;
    std::vector<std::vector<std::string>> remakes_;  ///< per statement, see remake.hpp
    std::multiset<std::string> made_later_;
    std::multimap<std::pair<std::size_t, Hazard>, std::size_t> silences_;  ///< to allowances
    std::vector<std::pair<std::size_t, std::pair<std::string, std::string>>> gone_columns_;
    std::set<std::size_t> used_;
    Report report_;
};

void SectionLint::read_allowances() {
    for (std::size_t i = 0; i < section_.allowances.size(); ++i) {
        const revision::Allowance& allowance = section_.allowances[i];
        if (allowance.hazard == price_history_hazard) {
            used_.insert(i);
            continue;
        }
        const auto hazard = parse_hazard(allowance.hazard);
        if (!hazard) {
            std::vector<std::string_view> names;
            for (const HazardPolicy& each : hazard_policies()) {
                names.push_back(each.name);
            }
            throw Error(
                ErrorKind::usage,
                "unknown_hazard",
                fmt::format(
                    "{}:{}: there is no hazard '{}'",
                    context_.file,
                    allowance.line,
                    allowance.hazard
                ),
                fmt::format("one of {}", joined(names))
            );
        }
        const auto& statements = section_.statements;
        const auto found = std::partition_point(
            statements.begin(),
            statements.end(),
            [&](const revision::Statement& each) {
                return each.line + line_of(each.text, each.text.size()) < allowance.line;
            }
        );
        if (found != statements.end()) {
            silences_.insert({{static_cast<std::size_t>(found - statements.begin()), *hazard}, i});
        }
    }
}

void SectionLint::collect_remakes() {
    for (const revision::Statement& each : section_.statements) {
        const Tree tree = Tree::parse(sql::bind_keys(each.text));
        auto& remakes = remakes_.emplace_back();
        for (const Node node : tree.statements()) {
            for (std::string& name : remade_by(node)) {
                if (section_.transaction || name.starts_with("setting ")) {
                    made_later_.insert(name);
                    remakes.push_back(std::move(name));
                }
            }
        }
    }
}

bool SectionLint::silenced(std::size_t index, Hazard hazard) {
    const auto [first, end] = silences_.equal_range({index, hazard});
    std::for_each(first, end, [this](const auto& silence) { used_.insert(silence.second); });
    return first != end;
}

Severity SectionLint::severity_of(const Draft& draft) const {
    const Severity severity = draft.severity.value_or(policy(draft.hazard).severity);
    // A way back takes away what newer clients use; that is what it is for.
    const bool expected =
        context_.direction == Direction::downgrade && draft.hazard == Hazard::breaks_clients;
    return expected ? Severity::warn : severity;
}

void SectionLint::report(std::size_t index, Statement& statement) {
    std::map<Hazard, Finding> merged;
    for (const Draft& draft : statement.drafts) {
        if (silenced(index, draft.hazard)) {
            continue;
        }
        auto& finding = merged[draft.hazard];
        const bool empties_another =
            !draft.emptied_table.empty() &&
            !std::ranges::contains(finding.emptied_tables, draft.emptied_table);
        if (empties_another) {
            finding.emptied_tables.push_back(draft.emptied_table);
        }
        if (finding.message.empty()) {
            finding.file = context_.file;
            finding.line = section_.statements[index].line;
            finding.direction = context_.direction;
            finding.hazard = draft.hazard;
            finding.object = draft.object;
            finding.lock = statement.strongest();
            finding.message = draft.message;
            finding.safe_way = draft.safe_way.empty() ? std::string(policy(draft.hazard).safe_way)
                                                      : draft.safe_way;
        } else if (empties_another || finding.object.find(draft.object) == std::string::npos) {
            finding.object += ", " + draft.object;
        }
        finding.severity = std::max(finding.severity, severity_of(draft));
    }
    for (auto& each : merged) {
        report_.findings.push_back(std::move(each.second));
    }
}

void SectionLint::note_locks(std::size_t index, const Statement& statement) {
    std::map<std::string, Lock> strongest;
    for (const TableLock& each : statement.locks) {
        Lock& lock = strongest[each.table];
        lock = std::max(lock, each.lock);
    }
    StatementLocks& noted = report_.locks.emplace_back();
    noted.statement = index;
    noted.slow = statement.slow;
    for (const auto& [table, lock] : strongest) {
        noted.locks.push_back({table, lock});
    }
}

/// The server may accept the statement, so assume the worst about whatever it names.
void SectionLint::report_unreadable(std::size_t index, const sql::SyntaxProblem& problem) {
    const revision::Statement& source = section_.statements[index];
    Statement statement(catalog_, state_);
    const bool alters = sql::mentions(source.text, {"", "alter"});
    for (const auto& [table, known] : catalog_.relations) {
        if (!sql::mentions(source.text, {"", table.substr(table.rfind('.') + 1)})) {
            continue;
        }
        statement.lock(table, Lock::access_exclusive);
        Relation& relation = catalog_.relations[table];
        relation.complete = relation.complete && !alters;
        for (Column& column : relation.columns) {
            column.blank = false;
            if (alters && sql::mentions(source.text, {"", column.name})) {
                column.type = {};
                column.not_null = false;
            }
        }
    }
    statement.find(
        Hazard::cannot_be_checked,
        "statement",
        fmt::format(
            "line {} can't be parsed: {}",
            source.line + line_of(sql::bind_keys(source.text), problem.offset),
            problem.message
        ),
        "correct the statement; if your server accepts it, review it and put "
        "'-- tapline: allow cannot_be_checked: <reason>' before it",
        Severity::block
    );
    report(index, statement);
    note_locks(index, statement);
}

/// A tree is many times as large as its text, so each is made again and only one is held.
void SectionLint::judge_one(std::size_t index) {
    const Tree tree = Tree::parse(sql::bind_keys(section_.statements[index].text));
    if (tree.problem()) {
        report_unreadable(index, *tree.problem());
    }
    for (const Node node : tree.statements()) {
        const bool alone = !state_.open;
        if (alone) {
            state_ = TransactionState{};
            state_.open = false;
        }
        Statement statement(catalog_, state_);
        statement.undo = context_.direction == Direction::downgrade;
        statement.made_later = &made_later_;
        statement.batched =
            std::any_of(section_.batches.begin(), section_.batches.end(), [&](const auto& each) {
                return each.statement == index;
            });
        judge_names(statement, section_.statements[index].text);
        judge(statement, node);
        for (auto& column : statement.gone_columns) {
            gone_columns_.emplace_back(index, std::move(column));
        }
        if (!statement.undo) {
            report_.cascaded.merge(statement.cascaded);
        }
        report(index, statement);
        note_locks(index, statement);
    }
    catalog_.update_links();
    for (const std::string& name : remakes_[index]) {
        made_later_.erase(made_later_.find(name));
    }
}

/// Settling rules are judged by the tables as the whole section leaves them.
void SectionLint::judge_rules() {
    const auto& statements = section_.statements;
    if (context_.direction == Direction::downgrade && !statements.empty()) {
        Statement last(catalog_, state_);
        judge_left_settling_rules(last);
        report(statements.size() - 1, last);
    }
    for (std::size_t i = 0; i < statements.size(); ++i) {
        if (!sql::mentions(statements[i].text, {"", "settling_rules"})) {
            continue;
        }
        const Tree tree = Tree::parse(sql::bind_keys(statements[i].text));
        for (const Node node : tree.statements()) {
            Statement statement(catalog_, state_);
            judge_settling_rules(statement, node);
            report(i, statement);
        }
    }
}

Report SectionLint::run(bool check) {
    if (check) {
        read_allowances();
    }
    collect_remakes();
    for (std::size_t i = 0; i < section_.statements.size(); ++i) {
        judge_one(i);
    }
    if (check) {
        judge_rules();
        // A key conversion's own guard searches the live functions, and honours --ignore.
        if (context_.is_key_conversion) {
            gone_columns_.clear();
        }
        for (const auto& [index, column] : gone_columns_) {
            Statement statement(catalog_, state_);
            judge_function_bodies(statement, column.first, column.second);
            report(index, statement);
        }
        report_.append({open_decisions(section_, context_), {}, {}});
        std::ranges::stable_sort(report_.findings, {}, &Finding::line);
    }
    for (std::size_t i = 0; check && i < section_.allowances.size(); ++i) {
        if (!used_.contains(i)) {
            const revision::Allowance& allowance = section_.allowances[i];
            report_.unused.push_back({context_.file, allowance.line, allowance.hazard});
        }
    }
    return std::move(report_);
}

}  // namespace

bool Report::blocks() const noexcept {
    return std::any_of(findings.begin(), findings.end(), [](const Finding& each) {
        return each.severity == Severity::block;
    });
}

void Report::append(Report other) {
    std::move(other.findings.begin(), other.findings.end(), std::back_inserter(findings));
    std::move(other.unused.begin(), other.unused.end(), std::back_inserter(unused));
    cascaded.merge(other.cascaded);
}

Report lint_section(Catalog& catalog, const Section& section, const SectionContext& context) {
    return SectionLint(catalog, section, context).run(true);
}

Report lint_revision(Catalog& catalog, const revision::Revision& revision) {
    Report report = lint_section(
        catalog, revision.upgrade, {revision.file, Direction::upgrade, is_sealed(revision)}
    );
    if (revision.upgrade.statements.empty() && revision.revises.size() < 2 &&
        report.findings.empty()) {
        report.findings.push_back(
            {.file = revision.file,
             .line = revision.upgrade.line,
             .hazard = Hazard::empty_upgrade,
             .object = "revision " + revision.id,
             .message = "the upgrade has no statement",
             .safe_way = std::string(policy(Hazard::empty_upgrade).safe_way)}
        );
    }
    catalog.try_out([&] {
        report.append(
            lint_section(catalog, revision.downgrade, {revision.file, Direction::downgrade})
        );
    });
    catalog.mark_in_use();
    return report;
}

void apply(Catalog& catalog, const Section& section, const std::string& file) {
    const SectionContext context{file, Direction::upgrade};
    (void)SectionLint(catalog, section, context).run(false);
}

}  // namespace tapline::lint
