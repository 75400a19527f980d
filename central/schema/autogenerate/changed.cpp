// An object that both sides have, and that differs: what only adds is written, the rest is asked.
#include <fmt/format.h>

#include "central/schema/autogenerate/builder.hpp"
#include "central/schema/autogenerate/grants.hpp"
#include "central/schema/autogenerate/options.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

using catalog::Attributes;
using catalog::Finding;

/// One object's differences, taken off as they are dealt with.
struct Differences {
    std::string object;
    Word word;
    Attributes expected;
    Attributes found;

    [[nodiscard]] bool has(const std::string& name) const {
        return expected.contains(name) || found.contains(name);
    }

    void done(const std::string& name) {
        expected.erase(name);
        found.erase(name);
    }
};

void change_comment(Builder& builder, Differences& d) {
    if (!d.found.contains("comment")) {
        return;
    }
    const std::string old = value_of(d.expected, "comment");
    const std::string head = "COMMENT ON " + spoken(d.word) + " IS ";
    builder.put(
        {.object = d.object,
         .up = head + literal(d.found.at("comment")) + ";",
         .down = head + (d.expected.contains("comment") ? literal(old) : "NULL") + ";"}
    );
    d.done("comment");
}

void change_privileges(Builder& builder, Differences& d) {
    if (!d.has("privileges")) {
        return;
    }
    const Grants grants =
        grants_on(d.word, value_of(d.expected, "privileges"), value_of(d.found, "privileges"));
    if (!grants.give.empty()) {
        std::vector<std::string> back(grants.back.rbegin(), grants.back.rend());
        builder.put(
            {.object = d.object, .up = joined(grants.give, "\n"), .down = joined(back, "\n")}
        );
    }
    if (!grants.proposed.empty()) {
        builder.propose(
            d.object,
            joined(grants.proposed, "\n"),
            "",
            "privileges are revoked, or the owner's privileges change: decide whether that is "
            "intended"
        );
    }
    d.done("privileges");
}

/// New values of an enumeration whose old ones keep their order.
void change_values(Builder& builder, Differences& d) {
    if (d.word.kind != "type" || !d.expected.contains("values") || !d.found.contains("values")) {
        return;
    }
    const std::vector<std::string> old = split_list(d.expected.at("values"));
    const std::vector<std::string> fresh = split_list(d.found.at("values"));
    std::size_t at = 0;
    for (const std::string& each : fresh) {
        at += at < old.size() && each == old[at] ? 1U : 0U;
    }
    if (at < old.size()) {
        return;
    }
    Item item{.object = d.object, .stage = Stage::values, .rank = Rank::type};
    at = 0;
    for (std::size_t i = 0; i < fresh.size(); ++i) {
        if (at < old.size() && fresh[i] == old[at]) {
            ++at;
            continue;
        }
        std::string place;
        if (at < old.size()) {
            place = i == 0 ? " BEFORE " + old[0] : " AFTER " + fresh[i - 1];
        }
        item.up += fmt::format(
            "{}ALTER TYPE {} ADD VALUE IF NOT EXISTS {}{};",
            item.up.empty() ? "" : "\n",
            d.word.sql(),
            fresh[i],
            place
        );
    }
    builder.put(std::move(item));
    d.done("values");
}

/// NOT VALID here, valid there: nothing else differs.
void change_validity(Builder& builder, Differences& d) {
    const std::string old = value_of(d.expected, "definition");
    if (d.word.part_kind != "constraint" || old != value_of(d.found, "definition") + " NOT VALID") {
        return;
    }
    Item item{.object = d.object, .stage = Stage::validation, .rank = Rank::key};
    item.up = validate_sql(d.word);
    item.down = drop_sql(d.object) + "\n" + add_constraint_sql(d.word, old);
    const std::string comment =
        value_of(builder.sides.head.objects.at(d.object).attributes, "comment");
    if (!comment.empty()) {
        item.down += fmt::format("\nCOMMENT ON {} IS {};", spoken(d.word), literal(comment));
    }
    builder.put(std::move(item));
    d.done("definition");
}

/// A default where there was none changes no row that is there. It may fit the new type alone.
void change_default(Builder& builder, Differences& d) {
    if (d.word.part_kind != "column" || d.expected.contains("default") ||
        !d.found.contains("default") || d.has("type")) {
        return;
    }
    const std::string head = alter_column(d.word);
    builder.put(
        {.object = d.object,
         .up = head + "SET DEFAULT " + d.found.at("default") + ";",
         .down = head + "DROP DEFAULT;"}
    );
    d.done("default");
    for (const std::string& part : builder.parts_of(d.object)) {
        if (!builder.sides.head.objects.contains(part) && part.starts_with("sequence ") &&
            !builder.covers(part)) {
            builder.added(part);
        }
    }
}

constexpr const char* unsupported_change =
    "drafts can't make this change: check that it is intended, and write the SQL by hand";

struct Proposal {
    std::string up;
    std::string down;
    std::string decide;
};

Proposal propose_column(const Differences& d) {
    const std::string head = alter_column(d.word);
    std::vector<std::string> up;
    std::vector<std::string> down;
    std::vector<std::string> decide;
    if (d.has("type")) {
        up.push_back(head + "TYPE " + value_of(d.found, "type") + ";");
        down.push_back(head + "TYPE " + value_of(d.expected, "type") + ";");
        decide.emplace_back(
            "the column's type changes: check that all existing values fit and that a table "
            "rewrite is acceptable (`lint` reports a rewrite). If not, add a new column, fill it "
            "with a batch step and switch the clients to it"
        );
    }
    if (d.has("not null")) {
        const bool set = d.found.contains("not null");
        up.push_back(head + (set ? "SET NOT NULL;" : "DROP NOT NULL;"));
        down.push_back(head + (set ? "DROP NOT NULL;" : "SET NOT NULL;"));
        decide.emplace_back(
            set ? "the column becomes NOT NULL: decide which value replaces existing NULLs. Then "
                  "add CHECK (… IS NOT NULL) NOT VALID and VALIDATE it in a later revision, so "
                  "that SET NOT NULL needs no table scan"
                : "the column becomes nullable: check that all clients can handle NULL"
        );
    }
    if (d.has("default")) {
        const auto set = [&](const Attributes& side) {
            return side.contains("default") ? "SET DEFAULT " + side.at("default") + ";"
                                            : std::string("DROP DEFAULT;");
        };
        up.push_back(head + set(d.found));
        down.push_back(head + set(d.expected));
        decide.emplace_back(
            "the column's default changes: check that clients which omit the column should get the "
            "new default"
        );
    }
    if (decide.empty()) {
        return {"", "", unsupported_change};
    }
    return {joined(up, "\n"), joined(down, "\n"), joined(decide, "; ")};
}

Proposal propose_routine(Builder& builder, const Differences& d) {
    const auto& head = builder.sides.head.objects.at(d.object).attributes;
    const auto& wanted = builder.wanted(d.object).attributes;
    return {
        routine_sql(d.object, wanted, true),
        routine_sql(d.object, head, true),
        "the routine changes: check that this suits all its callers"};
}

Proposal propose_view(Builder& builder, const Differences& d) {
    const auto sql = [&](const Attributes& attributes) {
        return fmt::format(
            "CREATE OR REPLACE VIEW {} AS\n{}", d.word.sql(), value_of(attributes, "definition")
        );
    };
    return {
        sql(builder.wanted(d.object).attributes),
        sql(builder.sides.head.objects.at(d.object).attributes),
        "the view's query changes: check that this suits all its readers. OR REPLACE can only add "
        "columns at the end; other column changes need DROP and CREATE"};
}

Proposal propose_anything(Builder& builder, const Differences& d) {
    if (d.word.part_kind == "column") {
        return propose_column(d);
    }
    if (d.word.kind == "function" || d.word.kind == "procedure") {
        return propose_routine(builder, d);
    }
    if (d.word.kind == "view" && d.has("definition")) {
        return propose_view(builder, d);
    }
    if (d.word.part_kind == "constraint" && d.has("definition")) {
        const std::string drop = drop_sql(d.object) + "\n";
        return {
            drop + add_constraint_sql(d.word, value_of(d.found, "definition")),
            drop + add_constraint_sql(d.word, value_of(d.expected, "definition")),
            "the constraint's definition changes: decide what happens to existing rows that "
            "violate it. Add the new constraint NOT VALID under another name and validate it, then "
            "drop the old one"};
    }
    if (d.word.kind == "type" && d.has("values")) {
        return {
            "",
            "",
            "PostgreSQL can't remove or reorder the values of an enum: check which rows use them. "
            "Create a new type and a column of that type, then switch the clients to it"};
    }
    const std::string& of = builder.wanted(d.object).of;
    if (d.word.kind == "index" && builder.sides.head.objects.at(d.object).of != of) {
        return {
            "", "", fmt::format("the index now belongs to {}: decide about that object first", of)};
    }
    if (d.word.kind == "index" && d.has("definition")) {
        return {
            value_of(d.found, "definition") + ";",
            "",
            "the index's definition changes: build the new index CONCURRENTLY under another name, "
            "then drop the old one"};
    }
    return {"", "", unsupported_change};
}

std::string difference_text(const Differences& d) {
    std::vector<std::string> lines;
    const auto shown = [](const Attributes& side, const std::string& name) {
        const auto value = side.find(name);
        if (value == side.end()) {
            return std::string("nothing");
        }
        constexpr std::size_t longest = 120;
        const bool fits = value->second.size() <= longest &&
                          value->second.find_first_of("\r\n") == std::string::npos;
        return fits ? value->second : std::string("[not shown]");
    };
    for (const std::string& name : attribute_names(d.expected, d.found)) {
        lines.push_back(
            fmt::format("{}: {} -> {}", name, shown(d.expected, name), shown(d.found, name))
        );
    }
    return joined(lines, "; ");
}

}  // namespace

void Builder::changed(const Finding& finding) {
    Differences d{finding.object, read_word(finding.object), finding.expected, finding.found};
    change_comment(*this, d);
    change_privileges(*this, d);
    change_values(*this, d);
    change_validity(*this, d);
    change_default(*this, d);
    if (d.expected.empty() && d.found.empty()) {
        return;
    }
    Proposal proposal = propose_anything(*this, d);
    propose(
        d.object,
        std::move(proposal.up),
        std::move(proposal.down),
        fmt::format("{} ({})", proposal.decide, difference_text(d))
    );
}

}  // namespace tapline::draft
