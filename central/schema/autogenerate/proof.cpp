#include "central/schema/autogenerate/proof.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/catalog/compare.hpp"
#include "common/revision/errors.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

using revision::Direction;

std::string remaining_difference(const catalog::Finding& finding) {
    if (finding.change == catalog::Change::changed) {
        return "it still differs in " +
               joined(catalog::attribute_names(finding.expected, finding.found));
    }
    return finding.change == catalog::Change::added ? "it is still missing" : "it still exists";
}

/// Whether a materialized view is populated is a matter of data, which the trial doesn't compare.
Schema populated_like(Schema schema, const Schema& target) {
    for (auto& [name, object] : schema.objects) {
        object.attributes.erase("populated");
        if (const std::string value = target.value(name, "populated"); !value.empty()) {
            object.attributes["populated"] = value;
        }
    }
    return schema;
}

class Prover {
  public:
    Prover(Chain& chain, Trial& trial) : chain_(chain), trial_(trial) {}

    /// Returns nullopt if the chain was changed and has to run again.
    std::optional<Proof> run(const std::vector<DraftFile>& files) {
        Proof proof;
        trial_.start(files);
        for (const Direction direction : {Direction::upgrade, Direction::downgrade}) {
            for (std::size_t done = 1; done <= files.size(); ++done) {
                const std::size_t index =
                    direction == Direction::upgrade ? done - 1 : files.size() - done;
                Section& section = chain_[index].section(direction);
                if (!run_section(files[index], section, direction)) {
                    return std::nullopt;
                }
                const Schema reached = populated_like(trial_.read(), section.target);
                if (correct(section, reached, direction)) {
                    return std::nullopt;
                }
                if (done == files.size()) {
                    report(reached, section.target, direction, proof);
                }
            }
        }
        return proof;
    }

  private:
    /// One correction can cause another: a REVOKE on a table also removes column privileges.
    static constexpr int max_corrections = 2;

    struct Corrections {
        std::size_t planned_steps = 0;
        int count = 0;
        std::vector<catalog::Finding> last_findings{};
    };

    Corrections& corrections_of(const Section& section) {
        return corrections_.emplace(&section, Corrections{section.steps.size()}).first->second;
    }

    bool run_section(const DraftFile& file, Section& section, Direction direction) {
        Corrections& corrections = corrections_of(section);
        try {
            trial_.run(file, direction);
            return true;
        } catch (const revision::StatementError& error) {
            const auto next = file.lines.upper_bound(error.line());
            if (error.file() != file.file.name || next == file.lines.begin() ||
                error.kind() == ErrorKind::unreachable) {
                throw;
            }
            const std::size_t index = std::prev(next)->second;
            if (index < corrections.planned_steps) {
                section.steps[index].problem =
                    "it didn't run in the draft's trial: " + error.cause();
            } else {
                section.steps.resize(corrections.planned_steps);
                corrections.count = max_corrections;
            }
            return false;
        }
    }

    bool correct(Section& section, const Schema& reached, Direction direction) {
        Corrections& corrections = corrections_of(section);
        const std::vector<catalog::Finding> findings = catalog::compare(reached, section.target);
        if (findings.empty() || findings == corrections.last_findings || !section.transactional ||
            corrections.count == max_corrections) {
            return false;
        }
        const OpenSteps open(chain_, Consent::answer);
        const auto is_open = [&](const ObjectId& object) {
            return open.contains(object, direction);
        };
        Steps steps = plan(trial_.with_dependencies(reached), section.target);
        std::erase_if(steps, [&](const Step& step) {
            return is_open(step.object) || std::ranges::any_of(step.uses, is_open);
        });
        // A correction must neither lose data nor hide that a table or column was lost.
        const bool is_unsafe = std::ranges::any_of(steps, [](const Step& step) {
            return !step.decision.empty() || !step.problem.empty() ||
                   (step.action == Action::create &&
                    (step.kind == Kind::table || step.kind == Kind::column));
        });
        if (steps.empty() || is_unsafe) {
            return false;
        }
        ++corrections.count;
        corrections.last_findings = findings;
        section.steps.insert(section.steps.end(), steps.begin(), steps.end());
        return true;
    }

    void report(const Schema& reached, const Schema& target, Direction direction, Proof& proof)
        const {
        const OpenSteps open(chain_, Consent::answer);
        for (const catalog::Finding& finding : catalog::compare(reached, target)) {
            if (!open.contains(finding.object, direction)) {
                proof.differences.push_back(
                    {direction,
                     finding.object,
                     fmt::format(
                         "the draft doesn't cover this difference: {}. Write the missing SQL by "
                         "hand",
                         remaining_difference(finding)
                     )}
                );
            }
        }
        for (const auto& [name, object] : target.objects) {
            const std::vector<ObjectId> wanted = target.columns_of(name);
            const std::vector<ObjectId> found = reached.columns_of(name);
            if (wanted != found && std::ranges::is_permutation(wanted, found)) {
                proof.notes.push_back(fmt::format(
                    "after the {}, the columns of {} are in another order, because PostgreSQL adds "
                    "columns only at the end",
                    revision::to_string(direction),
                    name
                ));
            }
        }
    }

    Chain& chain_;
    Trial& trial_;
    std::map<const Section*, Corrections> corrections_;
};

}  // namespace

Proof prove(Chain& chain, Trial& trial, const std::function<std::vector<DraftFile>()>& compose) {
    Prover prover(chain, trial);
    for (int run = 0; run < max_trial_runs; ++run) {
        if (std::optional<Proof> proof = prover.run(compose())) {
            return std::move(*proof);
        }
    }
    Proof unfinished;
    unfinished.differences.push_back(
        {Direction::upgrade,
         "the draft",
         fmt::format(
             "its trial was stopped after {} runs: fix the failures, then test it with "
             "`verify-migrations`",
             max_trial_runs
         )}
    );
    return unfinished;
}

}  // namespace tapline::draft
