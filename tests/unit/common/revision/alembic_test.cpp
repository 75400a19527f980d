// Every answer of the real Alembic in alembic_expectations.json against ours: the same set of steps
// in an order that respects the graph, the same version rows, the same kind of error. The table of
// deliberate differences is at the top, with reasons.
// tests/support/revision/alembic_expectations.py asked Alembic.
#include <algorithm>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/revision/plan.hpp"
#include "common/revision/range.hpp"
#include "common/revision/resolve.hpp"
#include "common/strings.hpp"
#include "tests/unit/common/revision/sample.hpp"

using namespace tapline;
using namespace tapline::revision;
using nlohmann::json;
using Ids = std::vector<std::string>;

namespace {

struct Case {
    std::string graph;
    const Lineage& lineage;
    Ids rows;
    std::string operation;
    std::string argument;
    std::string alembic;
    std::string ours;

    [[nodiscard]] std::string text() const {
        return fmt::format(
            "{} at [{}]: {} '{}': alembic says '{}', we say '{}'",
            graph,
            joined(rows, " "),
            operation,
            argument,
            alembic,
            ours
        );
    }
};

struct Difference {
    const char* name;
    int cases;  ///< of the fixture that it explains: a difference mustn't grow unseen
    const char* reason;
    std::function<bool(const Case&)> applies;
};

Ids words(const std::string& text) {
    std::istringstream in(text);
    return {std::istream_iterator<std::string>(in), std::istream_iterator<std::string>()};
}

std::string sorted(Ids ids) {
    std::sort(ids.begin(), ids.end());
    return joined(ids, " ");
}

bool is_plan(const std::string& answer) {
    return answer.find('|') != std::string::npos;
}

/// Kinds have letters and no id of the fixture is one.
bool is_error(const std::string& answer) {
    static const std::set<std::string> kinds = {
        "ambiguous",
        "not_found",
        "multiple_heads",
        "not_ancestor",
        "too_many_steps",
        "wrong_direction",
        "not_on_branch",
        "bad_range"};
    return kinds.contains(answer);
}

std::string lower_end(const Case& one) {
    return one.argument.substr(0, one.argument.find(':'));
}

bool knows(const Lineage& lineage, const std::string& name) {
    return sample::code_of([&] { return find_one(lineage, name); }) == "no error";
}

/// The rows without those that others stand on.
std::string without_redundant_rows(const Case& one) {
    const std::size_t bar = one.alembic.find('|');
    const Ids rows = words(one.alembic.substr(bar + 1));
    const Lineage& lineage = one.lineage;
    return one.alembic.substr(0, bar + 1) + sorted(lineage.heads_of(lineage.with_ancestors(rows)));
}

const std::vector<Difference>& differences() {
    static const std::vector<Difference> table = {
        {"alembic_crashes",
         831,
         "an assertion or a KeyError is no answer; ours is an error with a kind, or a valid plan",
         [](const Case& one) { return one.alembic == "crash"; }},
        {"downgrade_steps_from_several_heads",
         96,
         "Alembic takes whichever row the database returns first, warns, and announces to refuse "
         "it",
         [](const Case& one) { return one.alembic == "warned" && one.ours == "ambiguous"; }},
        {"rows_that_stand_on_each_other",
         362,
         "Alembic 1.8 leaves a row behind that another row implies, and then refuses its own rows; "
         "later versions don't",
         [](const Case& one) {
             return is_plan(one.alembic) && one.ours == without_redundant_rows(one);
         }},
        {"overlap",
         8,
         "rows or targets that stand on each other: Alembic refuses; what to do is plain",
         [](const Case& one) { return one.alembic == "overlap"; }},
        {"names_with_steps_everywhere",
         501,
         "show, stamp and the lower end of a range take rev+N and rev-N as well",
         [](const Case& one) {
             const Name name = parse_name(lower_end(one));
             return one.operation != "up" && one.operation != "down" &&
                    one.alembic == "not_found" && name.steps && !name.symbol.empty();
         }},
        {"unknown_label",
         55,
         "Alembic ignores a mistyped branch where one way leads down; ours stops",
         [](const Case& one) {
             const auto label = parse_name(one.argument).label;
             return label && (one.ours == "not_found" || one.ours == "ambiguous") &&
                    !knows(one.lineage, *label);
         }},
        {"not_on_branch_in_a_downgrade",
         14,
         "Alembic has one message for what isn't applied and for what isn't on the branch",
         [](const Case& one) {
             return one.operation == "down" && one.alembic == "not_ancestor" &&
                    one.ours == "not_on_branch";
         }},
        {"id_as_branch_below_the_heads",
         38,
         "id@-N in show: everywhere else an id before @ names its branch",
         [](const Case& one) {
             const Name name = parse_name(one.argument);
             return one.operation == "show" && name.label && name.steps && name.symbol.empty() &&
                    one.lineage.find(*name.label) != nullptr;
         }},
        {"which_of_two_errors",
         2,
         "-N below several heads: one walk comes to a fork, another runs off the end",
         [](const Case& one) {
             return one.operation == "show" && one.alembic == "ambiguous" &&
                    one.ours == "too_many_steps";
         }},
        {"down_from_base",
         2,
         "below base Alembic goes on with the heads; ours says that there is nothing",
         [](const Case& one) {
             const Name name = parse_name(one.argument);
             return one.ours == "too_many_steps" && name.steps && *name.steps < 0 &&
                    (name.symbol == "base" || one.lineage.empty());
         }},
        {"range_counts_to_its_end",
         33,
         "history -r -N:+M stops at the ends of the graph, also at base and in an empty one",
         [](const Case& one) {
             const std::string upper = one.argument.substr(one.argument.find(':') + 1);
             if (lower_end(one).starts_with('-') && upper.starts_with('+')) {
                 return one.operation == "history" && one.alembic == "not_found";
             }
             return one.operation == "history" && !is_error(one.ours) && is_error(one.alembic) &&
                    (lower_end(one).starts_with('-') || upper.starts_with('+'));
         }},
        {"current_of_an_empty_database",
         17,
         "Alembic takes it for an open end and lists what isn't applied",
         [](const Case& one) {
             return one.operation == "history" && one.rows.empty() &&
                    one.argument.find("current") != std::string::npos;
         }},
        {"stamp_keeps_what_is_named",
         109,
         "stamp A B with A in the table already: Alembic may drop A for B",
         [](const Case& one) {
             if (one.operation != "stamp" || !is_plan(one.ours)) {
                 return false;
             }
             Ids named;
             for (const std::string& each : words(one.argument)) {
                 const Ids ids = resolve(one.lineage, each);
                 named.insert(named.end(), ids.begin(), ids.end());
             }
             const Ids rows = words(one.ours.substr(one.ours.find('|') + 1));
             const IdSet applied = one.lineage.with_ancestors(rows);
             return named.size() > 1 &&
                    std::all_of(named.begin(), named.end(), [&](const auto& id) {
                        return applied.contains(id);
                    });
         }},
    };
    return table;
}

Lineage lineage_of(const json& graph) {
    std::vector<Revision> revisions;
    for (const json& node : graph.at("nodes")) {
        Revision revision = sample::node(node.at(0), node.at(1), node.at(2));
        revision.branch_labels = node.at(3).get<Ids>();
        revisions.push_back(std::move(revision));
    }
    return Lineage(std::move(revisions));
}

/// Each step is possible where it stands, and its heads are those of what is applied then.
void check_order(const Lineage& lineage, const Ids& rows, const Plan& plan) {
    IdSet applied = lineage.with_ancestors(rows);
    for (const Step& step : plan.steps) {
        const Ids& around = step.direction == Direction::upgrade ? lineage.needs(step.id)
                                                                 : lineage.dependents(step.id);
        for (const std::string& each : around) {
            CHECK(applied.contains(each) == (step.direction == Direction::upgrade));
        }
        if (step.direction == Direction::upgrade) {
            CHECK(applied.insert(step.id).second);
        } else {
            CHECK(applied.erase(step.id) == 1);
        }
        CHECK(step.heads_after == lineage.heads_of(applied));
    }
    CHECK(plan.heads_after == lineage.heads_of(applied));
}

std::string show_steps(const Lineage& lineage, const Ids& rows, const Plan& plan) {
    check_order(lineage, rows, plan);
    Ids ids;
    for (const Step& step : plan.steps) {
        ids.push_back(step.id);
    }
    return sorted(ids) + "|" + sorted(plan.heads_after);
}

std::string answer(
    const Lineage& lineage,
    const Ids& rows,
    const std::string& operation,
    const std::string& argument
) {
    try {
        if (operation == "up") {
            return show_steps(lineage, rows, plan_upgrade(lineage, rows, argument));
        }
        if (operation == "down") {
            return show_steps(lineage, rows, plan_downgrade(lineage, rows, argument));
        }
        if (operation == "stamp") {
            return "|" + sorted(plan_stamp(lineage, rows, words(argument)).heads_after);
        }
        if (operation == "history") {
            return sorted(list_range(lineage, rows, split_range(argument).value()));
        }
        if (operation == "offline") {
            const OfflinePlan offline = plan_offline(lineage, Direction::upgrade, argument);
            return show_steps(lineage, offline.from, offline.plan);
        }
        return sorted(resolve(lineage, argument));
    } catch (const Error& error) {
        CHECK_FALSE(error.hint().empty());
        CHECK(std::string(error.what()).find('\n') == std::string::npos);
        return error.code();
    }
}

class Judge {
  public:
    void compare(const Case& one) {
        ++cases_;
        if (one.ours == one.alembic) {
            return;
        }
        for (const Difference& difference : differences()) {
            if (difference.applies(one)) {
                ++named_[difference.name];
                return;
            }
        }
        if (++failures_ <= 40) {
            UNSCOPED_INFO(one.text());
            CHECK(one.ours == one.alembic);
        }
    }

    void compare_all(
        const std::string& graph,
        const Lineage& lineage,
        const json& answers,
        const std::string& rows,
        const std::string& operation
    ) {
        for (const auto& [argument, alembic] : answers.items()) {
            const Ids heads = words(rows);
            compare(
                {graph,
                 lineage,
                 heads,
                 operation,
                 argument,
                 alembic,
                 answer(lineage, heads, operation, argument)}
            );
        }
    }

    [[nodiscard]] int cases() const { return cases_; }

    [[nodiscard]] int failures() const { return failures_; }

    [[nodiscard]] int cases_of(const char* difference) const {
        const auto found = named_.find(difference);
        return found == named_.end() ? 0 : found->second;
    }

  private:
    int cases_ = 0;
    int failures_ = 0;
    std::map<std::string, int> named_;
};

}  // namespace

TEST_CASE("Names, plans, rows and errors are Alembic's, but for the differences named here") {
    std::ifstream file(TAPLINE_SOURCE "/tests/unit/common/revision/alembic_expectations.json");
    const json fixture = json::parse(file);
    Judge judge;
    for (const json& graph : fixture.at("graphs")) {
        const std::string name = graph.at("name");
        const Lineage lineage = lineage_of(graph);
        for (const auto& [id, labels] : graph.at("labels").items()) {
            const IdSet& ours = lineage.labels_of(id);
            judge.compare(
                {name, lineage, {}, "labels", id, labels, sorted({ours.begin(), ours.end()})}
            );
        }
        judge.compare_all(name, lineage, graph.at("resolve"), "", "show");
        judge.compare_all(name, lineage, graph.at("offline"), "", "offline");
        for (const json& state : graph.at("states")) {
            for (const char* operation : {"up", "down", "stamp", "history"}) {
                judge.compare_all(name, lineage, state.at(operation), state.at("rows"), operation);
            }
        }
    }
    CHECK(judge.failures() == 0);
    CHECK(judge.cases() > 20'000);
    for (const Difference& difference : differences()) {
        INFO(difference.name << ": " << difference.reason);
        CHECK(judge.cases_of(difference.name) == difference.cases);
    }
}
