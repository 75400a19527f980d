#include "central/db/settling_rules/rules.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <mutex>
#include <utility>

#include <fmt/format.h>

#include "central/db/settling_rules/added_columns.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/schema_mark.hpp"
#include "central/db/sql/analyze.hpp"
#include "central/db/sql/text.hpp"
#include "common/error.hpp"
#include "common/revision/embedded.hpp"
#include "common/strings.hpp"

namespace tapline::bar {

std::span<const revision::EmbeddedFile> embedded_rules();

namespace {

constexpr std::string_view section_mark = "-- tapline: ";

struct Section {
    std::string_view name;
    SqlStatement Rules::*text;
    int parameters = 0;
    int at_most = parameters;
    bool optional = false;
    bool for_operators = false;
};

constexpr std::array<Section, 48> sections{{
    {"fits", &Rules::fits},
    {"facts", &Rules::facts, 4},
    {"spellings", &Rules::spellings, 1},
    {"keg", &Rules::keg, 2},
    {"lock visits", &Rules::lock_visits, 1},
    {"open pours", &Rules::open_pours, 1, 2},
    {"book", &Rules::book, 13, 14},
    {"fill", &Rules::fill, 13, 14},
    {"lock payers", &Rules::lock_payers, 1},
    {"charge", &Rules::charge, 2},
    {"lock kegs", &Rules::lock_kegs, 1},
    {"draw", &Rules::draw, 3},
    {"empty taps", &Rules::empty_taps, 1},
    {"idle taps", &Rules::idle_taps},
    {"release", &Rules::release, 4},
    {"proof", &Rules::proof, 1},
    {"tell", &Rules::tell, 1, 2},
    {"accounts", &Rules::accounts},
    {"pours", &Rules::pours},
    {"other changes", &Rules::changes},
    {"beers", &Rules::beers},
    {"correct", &Rules::correct, 6},
    {"on tap", &Rules::on_tap},
    {"authorisations", &Rules::authorisations, 1, 1, true},
    {"reported flow", &Rules::reported_flow, 2, 2, true},
    {"unfinished taps", &Rules::unfinished_taps, 0, 0, true},
    {"bookings", &Rules::bookings, 1, 1, true},
    {"claim booking", &Rules::claim_booking, 3, 3, true},
    {"correct booking", &Rules::correct_booking, 6, 6, true},
    {"booked pours", &Rules::booked_pours, 1, 1, true},
    {"reopen refused", &Rules::reopen_refused, 1, 1, true},
    {"reject empty", &Rules::reject_empty, 1, 1, true},
    {"backdate", &Rules::backdate, 2, 2, true},
    {"rounds price", &Rules::rounds_price, 0, 0, true},
    {"shifts", &Rules::shifts, 0, 0, true},
    {"payer", &Rules::payer, 3, 3, true},
    {"visit times", &Rules::visit_times, 2, 2, true},
    {"search", &Rules::search, 0, 0, true, true},
    {"booked by hand", &Rules::booked_by_hand, 0, 0, true, true},
    {"guests", &Rules::guests, 0, 0, true, true},
    {"kegs", &Rules::kegs, 0, 0, true, true},
    {"amend", &Rules::amend, 5, 8, true, true},
    {"amend visit", &Rules::amend_visit, 2, 2, true, true},
    {"tell amendment", &Rules::tell_amendment, 2, 2, true, true},
    {"undo correct", &Rules::undo_correct, 1, 1, true, true},
    {"held cards", &Rules::held_cards, 1, 1, true, true},
    {"handovers", &Rules::handovers, 0, 0, true, true},
    {"guest cards", &Rules::guest_cards, 1, 1, true, true},
}};

/// Splits "(a, b)" or "a, b". An empty text gives one empty name.
std::vector<std::string> split_list(std::string_view text) {
    text = trimmed(text);
    if (text.starts_with('(') && text.ends_with(')')) {
        text = text.substr(1, text.size() - 2);
    }
    std::vector<std::string> names;
    for (const std::string& part : split_at(text, ',')) {
        names.emplace_back(trimmed(part));
    }
    return names;
}

/// What follows `key` in a line that begins with it, or an empty text.
std::string_view value_of(std::string_view line, std::string_view key) {
    return take_prefix(line, key) ? trimmed(line) : std::string_view();
}

std::string header_value(std::string_view body, std::string_view key) {
    for (const std::string& line : split_at(body.substr(0, body.find(section_mark)), '\n')) {
        if (const auto value = value_of(trimmed(line), key); !value.empty()) {
            return std::string(value);
        }
    }
    return {};
}

const Rules& based_on(
    const std::vector<Rules>& known, std::string_view name, std::string_view file
) {
    const auto found = std::ranges::find(known, name, &Rules::name);
    if (found == known.end()) {
        throw_invalid_rules(file, fmt::format("no earlier file has the rules {}", name));
    }
    return *found;
}

/// Names are compared with the catalog's, which have no quotes.
std::vector<std::string> catalog_names(std::string_view list) {
    std::string unquoted(list);
    std::erase(unquoted, '"');
    return split_list(unquoted);
}

Right read_right(std::string_view text) {
    const auto space = std::min(text.find(' '), text.size());
    return {std::string(text.substr(0, space)), std::string(trimmed(text.substr(space)))};
}

Rules read_header(std::string_view head, std::string_view file, const std::vector<Rules>& known) {
    Rules rules;
    std::string title;
    bool stops_charging = false;
    std::vector<std::string> obsolete, added_lines;
    for (const std::string& untrimmed : split_at(head, '\n')) {
        const auto line = trimmed(untrimmed);
        if (const auto name = value_of(line, "-- Rules:"); !name.empty()) {
            rules.name = name;
        } else if (const auto base = value_of(line, "-- Based On:"); !base.empty()) {
            // Whatever stands before this line is added to the base as well.
            const Rules own = std::exchange(rules, based_on(known, base, file));
            rules.name = own.name;
            rules.needs.insert(rules.needs.end(), own.needs.begin(), own.needs.end());
            rules.rights.insert(rules.rights.end(), own.rights.begin(), own.rights.end());
            // What the base fits is told by its own question.
            rules.fits = {};
        } else if (const auto needs = value_of(line, "-- Needs:"); !needs.empty()) {
            const auto names = catalog_names(needs);
            rules.needs.insert(rules.needs.end(), names.begin(), names.end());
        } else if (const auto right = value_of(line, "-- Right:"); !right.empty()) {
            rules.rights.push_back(read_right(right));
        } else if (const auto gone = value_of(line, "-- No Longer Needs:"); !gone.empty()) {
            const auto names = catalog_names(gone);
            obsolete.insert(obsolete.end(), names.begin(), names.end());
        } else if (line.starts_with("-- Added Column:")) {
            added_lines.emplace_back(value_of(line, "-- Added Column:"));
        } else if (const auto dated = value_of(line, "-- Needs No History:"); !dated.empty()) {
            rules.needs_no_history = split_list(dated);
        } else if (line.starts_with("-- Stops Charging:")) {
            stops_charging = true;
        } else if (title.empty()) {
            title = value_of(line, "--");
        }
    }
    rules.title = title;
    rules.stops_charging = stops_charging || (rules.stops_charging && !rules.charges());
    for (const std::string& column : obsolete) {
        std::erase(rules.needs, column);
        rules.no_longer_needs.push_back(column);
        forget_added_column(rules, column);
    }
    for (const std::string& line : added_lines) {
        read_added_column(rules, line, file);
    }
    if (rules.name.empty()) {
        throw_invalid_rules(file, "the line `-- Rules: NAME` is missing");
    }
    return rules;
}

/// Returns the section that it has set.
const SqlStatement* read_section(Rules& rules, std::string_view text, std::string_view file) {
    const auto end = std::min(text.find('\n'), text.size());
    const auto name = trimmed(text.substr(0, end));
    const auto known = std::ranges::find(sections, name, &Section::name);
    if (known == sections.end()) {
        throw_invalid_rules(file, fmt::format("`{}` is not a known section", name));
    }
    SqlStatement& section = rules.*(known->text);
    section = make_statement(known->name, sql::strip_terminator(text.substr(end)));
    if (&section == &rules.facts) {
        rules.facts_has_mark = false;
        rules.written_facts = section.sql;
    }
    for (const std::string& line : split_at(section.sql, '\n')) {
        const auto use = value_of(trimmed(line), "-- Uses:");
        if (known->optional && !use.empty()) {
            section.uses.push_back(read_right(use));
        }
    }
    return &section;
}

/// Rules with their own way to find bookings, end authorisations or read pours may have other keys
/// or states, so they don't inherit the optional section that goes with the replaced one.
void drop_outdated_sections(Rules& rules, const std::vector<const SqlStatement*>& own) {
    for (const auto& [replaced, dependent] :
         {std::pair{&rules.open_pours, &rules.bookings},
          {&rules.release, &rules.authorisations},
          {&rules.pours, &rules.booked_pours},
          {&rules.pours, &rules.booked_by_hand},
          {&rules.pours, &rules.search},
          {&rules.pours, &rules.amend}}) {
        if (std::ranges::contains(own, replaced) && !std::ranges::contains(own, dependent)) {
            *dependent = {};
        }
    }
}

/// `facts` tells which schema it has read.
void add_mark(Rules& rules) {
    if (!std::exchange(rules.facts_has_mark, true)) {
        rules.facts = make_statement(
            "facts",
            fmt::format("SELECT f.*, ({}) FROM (\n{}\n) AS f", rules.mark.sql, rules.facts.sql)
        );
    }
}

/// "pours.pour_id" -> "pours", "till.pours.pour_id" -> "till.pours", each once.
std::vector<std::string> tables_of(const std::vector<std::string>& columns) {
    std::vector<std::string> tables;
    for (const std::string& column : columns) {
        const std::string table = column.substr(0, column.rfind('.'));
        if (!std::ranges::contains(tables, table)) {
            tables.push_back(table);
        }
    }
    return tables;
}

Rules read_one(const RulesFile& file, const std::vector<Rules>& known) {
    auto rest = file.body;
    auto mark = std::min(rest.find(section_mark), rest.size());
    Rules rules = read_header(rest.substr(0, mark), file.name, known);
    std::vector<const SqlStatement*> own;
    while (mark < rest.size()) {
        rest.remove_prefix(mark + section_mark.size());
        mark = std::min(rest.find(section_mark), rest.size());
        own.push_back(read_section(rules, rest.substr(0, mark), file.name));
    }
    drop_outdated_sections(rules, own);
    for (const auto& [name, text] : {std::pair{"facts", &rules.facts}, {"book", &rules.book}}) {
        if (text->empty()) {
            throw_invalid_rules(file.name, fmt::format("the section `{}` is missing", name));
        }
    }
    rules.copy_added = make_statement("Added Column", resolve_added_columns(rules, file.name));
    if (rules.mark.empty()) {
        rules.mark = make_statement("mark", schema_mark_sql(tables_of(rules.needs)));
    }
    return rules;
}

}  // namespace

SqlStatement make_statement(std::string_view section, std::string sql) {
    auto name = fmt::format("{} {:016x}", section, std::hash<std::string>{}(sql));
    return {std::move(name), std::move(sql), {}, section};
}

std::vector<Rules> read_rules(std::span<const RulesFile> files, const std::vector<Rules>& known) {
    std::vector<Rules> all = known;
    for (const auto& file : files) {
        all.push_back(read_one(file, all));
    }
    all.erase(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(known.size()));
    return all;
}

const SqlStatement& bar_mark() {
    static const SqlStatement mark = make_statement("mark", schema_mark_sql(bar_tables));
    return mark;
}

const std::vector<Rules>& built_in_rules() {
    static const std::vector<Rules> rules = [] {
        std::vector<RulesFile> files;
        for (const auto& file : embedded_rules()) {
            files.push_back({file.name, file.body});
        }
        auto read = read_rules(files);
        std::reverse(read.begin(), read.end());
        for (Rules& one : read) {
            one.mark = bar_mark();
            add_mark(one);
        }
        return read;
    }();
    return rules;
}

std::string_view built_in_text(std::string_view name) {
    for (const auto& file : embedded_rules()) {
        if (header_value(file.body, "-- Rules:") == name) {
            return file.body;
        }
    }
    return {};
}

void throw_invalid_rules(std::string_view file, const std::string& what) {
    throw Error(
        ErrorKind::data,
        "bad_rules",
        fmt::format("the settling rules in {}: {}", file, what),
        "`tapline-central rules show bar_0001` has an example of each section"
    );
}

bool is_column_rule(std::string_view body) {
    return base_name(body).empty() && body.find(section_mark) == std::string_view::npos &&
           !header_value(body, "-- Added Column:").empty();
}

std::map<std::string, std::string> take_column_rules(std::vector<StoredRules>& stored) {
    std::map<std::string, std::string> columns;
    for (const auto& [name, body] : stored) {
        if (is_column_rule(body)) {
            auto newer = read_header(body, name, {}).added_columns;
            newer.merge(columns);
            columns = std::move(newer);
        }
    }
    std::erase_if(stored, [](const StoredRules& rules) { return is_column_rule(rules.body); });
    return columns;
}

void add_columns(Rules& rules, const std::map<std::string, std::string>& columns) {
    if (columns.empty()) {
        return;
    }
    for (const auto& [name, expression] : columns) {
        if (!std::ranges::contains(pour_insert(rules).columns, name)) {
            rules.added_columns[name] = expression;
        }
        // A column rule has no `Right` lines, but its SQL may look a value up.
        for (const sql::Name& table : sql::analyze("SELECT " + expression).reads) {
            if (!table.name.starts_with("pg_")) {
                rules.rights.push_back({sql::quote(table), "SELECT"});
            }
        }
    }
    rules.copy_added = make_statement("Added Column", resolve_added_columns(rules, rules.name));
}

std::string base_name(std::string_view body) {
    return header_value(body, "-- Based On:");
}

void refuse_text(const SqlStatement& text, const std::string& what) {
    throw Error(
        ErrorKind::data,
        "bad_rules",
        fmt::format("section `{}` of the settling rules: {}", text.section, what),
        "`tapline-central rules check` tests the rules; docs/reference/settling.md describes each "
        "column"
    );
}

std::vector<const SqlStatement*> sections_of(const Rules& rules) {
    std::vector<const SqlStatement*> texts;
    for (const Section& section : sections) {
        if (const SqlStatement& text = rules.*(section.text); !text.empty()) {
            texts.push_back(&text);
        }
    }
    if (!rules.copy_added.empty()) {
        texts.push_back(&rules.copy_added);
    }
    return texts;
}

std::vector<SqlStatement*> optional_sections(Rules& rules) {
    std::vector<SqlStatement*> texts;
    for (const Section& section : sections) {
        if (SqlStatement& text = rules.*(section.text); section.optional && !text.empty()) {
            texts.push_back(&text);
        }
    }
    return texts;
}

bool is_operator_section(const SqlStatement& text) {
    const auto section = std::ranges::find(sections, text.section, &Section::name);
    return section != sections.end() && section->for_operators;
}

ParsedRight parse_right(const Right& right) {
    const std::string_view text = right.right;
    const auto open = std::min(text.find('('), text.size());
    return {upper_case(trimmed(text.substr(0, open))), split_list(text.substr(open))};
}

std::string wrong_parameters(const SqlStatement& text, int found) {
    const auto section = std::ranges::find(sections, text.section, &Section::name);
    if (section == sections.end() || (found >= section->parameters && found <= section->at_most)) {
        return {};
    }
    return fmt::format(
        "the section is given {} parameters, but its SQL uses {}; every parameter must appear in "
        "the SQL, even an unused one",
        section->parameters,
        found
    );
}

const std::vector<Rules>& stored_rules(const std::vector<StoredRules>& stored) {
    static std::mutex mutex;
    static std::map<std::string, std::vector<Rules>> read;
    std::string key;
    std::vector<RulesFile> files;
    for (const auto& each : stored) {
        key += each.name + '\0' + each.body + '\0';
        files.push_back({each.name, each.body});
    }
    const std::lock_guard lock(mutex);
    const auto known = read.find(key);
    if (known != read.end()) {
        return known->second;
    }
    auto made = read_rules(files, built_in_rules());
    for (Rules& rules : made) {
        add_mark(rules);
    }
    return read.emplace(std::move(key), std::move(made)).first->second;
}

}  // namespace tapline::bar
