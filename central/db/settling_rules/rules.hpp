// Settling rules are the SQL with which settling reads and writes the bar's tables, one set per
// version of the bar's schema. The rest of central accesses these tables only through the rules.
// They are in migrations/postgres/rules, and one file may inherit the rules of another.
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::bar {

/// A right that `serve` needs on a table: "SELECT (pour_id, client_tx_id)".
struct Right {
    std::string table;
    std::string right;
};

/// One SQL text. A session that has run it looks at it again, so it must outlive the session.
struct SqlStatement {
    std::string name;  ///< unique per text
    std::string sql;   ///< empty: these rules have no use for it
    /// The `Uses` lines of an optional section. Without one of them the section is switched off.
    std::vector<Right> uses{};
    std::string_view section{};  ///< "lock kegs"

    // NOLINTNEXTLINE(google-explicit-constructor): a session takes it wherever it takes a statement
    operator pg::Statement() const noexcept { return {name, sql}; }

    [[nodiscard]] bool empty() const noexcept { return sql.empty(); }
};

/// A column of the bar's tables, as far as an added value must fit it.
struct ColumnType {
    enum class Kind { other, boolean, smallint, integer, bigint, number, time };

    Kind kind = Kind::other;
    bool is_required = false;  ///< NOT NULL
};

/// Texts that a schema has no use for are empty. Parameters and columns stand in the files, at the
/// oldest rules that have the text.
struct Rules {
    std::string name;   ///< "bar_0004"
    std::string title;  ///< what is new in this shape, for people
    std::vector<std::string>
        needs;  ///< "pours.sync_status", "till.pours.id": without one of them these rules don't fit
    std::vector<Right> rights;
    std::vector<std::string> no_longer_needs;  ///< columns of the base rules that may be gone
    SqlStatement fits;  ///< a question whose answer is true where these rules fit; beside `needs`
    SqlStatement mark;  ///< another text after each ALTER of the tables; `facts` ends with it
    bool facts_has_mark = false;
    std::string written_facts;  ///< that section, as its file has it
    /// The line `Needs No History`: of cards, kegs and prices, those that the rules date
    /// themselves.
    std::vector<std::string> needs_no_history;
    bool stops_charging = false;  ///< the line `Stops Charging`: leaving out `charge` is intended

    SqlStatement facts;        ///< of a pour: its card, payer, tap, keg, price and visit
    SqlStatement spellings;    ///< cards that are written otherwise than the tap reads them
    SqlStatement keg;          ///< that an operator names instead of the tap's
    SqlStatement lock_visits;  ///< before anything is looked up that a visit's lock protects
    SqlStatement
        open_pours;  ///< rows of pours that wait for a pour, or were booked by hand instead of one
    SqlStatement book;         ///< new rows of pours
    SqlStatement fill;         ///< rows of pours that were waiting
    SqlStatement lock_payers;  ///< in one order
    SqlStatement charge;       ///< money from those who pay
    SqlStatement lock_kegs;    ///< in one order; tells what is in them
    SqlStatement draw;         ///< millilitres out of kegs
    SqlStatement empty_taps;   ///< those of kegs that are empty now
    SqlStatement idle_taps;    ///< whose authorisations come to no pour any more
    SqlStatement release;      ///< visits and taps that are free again
    SqlStatement proof;        ///< what is wrong with pours that were settled by way of trial
    SqlStatement tell;         ///< whom else the bar tells of a paid pour

    /// The `Added Column` lines: for each column of the pours, the SQL of its value.
    std::map<std::string, std::string> added_columns;
    SqlStatement copy_added;  ///< made from them; see copy_columns_sql() in added_columns.hpp

    SqlStatement accounts;  ///< for `reconcile`, as those below: balances and kegs
    SqlStatement pours;     ///< rows of pours, whoever wrote them
    SqlStatement changes;   ///< what else the bar's programs changed in balances and kegs
    SqlStatement beers;     ///< what a litre costs
    SqlStatement correct;   ///< books what pours cost too much or too little

    SqlStatement on_tap;  ///< for the page: the keg on each tap

    // Optional sections, which apply only where their `Uses` lines are met.
    SqlStatement authorisations;  ///< pending rows and locks at some taps
    SqlStatement reported_flow;  ///< flow that a tap reported, and whose journal row hasn't arrived
    SqlStatement unfinished_taps;  ///< where such a row may never arrive
    SqlStatement bookings;         ///< details of rows that staff booked by hand
    SqlStatement claim_booking;    ///< gives a booking the id of its pour
    SqlStatement correct_booking;  ///< replaces the booked volume and amount with the pour's
    SqlStatement booked_pours;     ///< rows of pours that somebody else has booked
    SqlStatement reopen_refused;   ///< makes a pour that the backend refused a pending row again
    SqlStatement reject_empty;     ///< marks sessions of 0 ml as no sale
    SqlStatement backdate;         ///< moves late pours into their own shift
    SqlStatement rounds_price;  ///< asks whether the price per ml is rounded before it is charged
    SqlStatement shifts;        ///< for `reconcile`: closed shifts and their Z reports
    SqlStatement payer;         ///< a guest by key, instead of by card
    SqlStatement visit_times;   ///< when the visits of some cards opened and closed

    // Optional sections that only people's commands use. The role of `serve` doesn't get them.
    SqlStatement search;          ///< the ids, card, tap and payer of each row of pours
    SqlStatement booked_by_hand;  ///< the keys of those that staff have booked
    SqlStatement guests;          ///< their names, which `grants` gives to no role
    SqlStatement kegs;            ///< the names of their beers
    SqlStatement amend;           ///< rewrites the row of a corrected pour
    SqlStatement amend_visit;     ///< moves that row to a visit of its new payer
    SqlStatement tell_amendment;  ///< tells the till of a corrected pour
    SqlStatement undo_correct;    ///< reverses what `correct` booked for a pour
    SqlStatement held_cards;      ///< those that a guest can pay with today
    SqlStatement handovers;       ///< for `gap`: new cards and visits
    SqlStatement guest_cards;     ///< for `erase`: the cards of a guest's visits

    // These describe one database and role, and are set by `inspect_schema` (choose.hpp).
    bool price_is_rounded = false;
    std::vector<std::string>
        unread_histories;  ///< the subjects that lack one (history_sources.hpp)
    /// "pours.kind": NOT NULL columns that `book` leaves out, so only pending rows can be filled.
    std::vector<std::string> unfilled_columns;
    std::vector<std::string> missing_columns;                     ///< that a column rule names
    std::map<std::string, ColumnType, std::less<>> pour_columns;  ///< that take added values
    std::set<std::string, std::less<>> read_values;  ///< see values_read_by() in added_columns.hpp
    std::vector<std::string> denied_operator_sections;  ///< off only for lack of a privilege
    std::vector<Right> operator_rights;  ///< what the page's role needs in addition to `rights`

    /// Without the section `charge`, pours are only recorded, and cost nothing.
    [[nodiscard]] bool charges() const noexcept { return !charge.empty(); }
};

/// Sessions prepare a statement once per name, so the name changes with the SQL. `section` must
/// be a literal.
[[nodiscard]] SqlStatement make_statement(std::string_view section, std::string sql);

/// The privilege and columns of "SELECT (a, b)". A whole table has one empty column name.
struct ParsedRight {
    std::string privilege;
    std::vector<std::string> columns;
};

[[nodiscard]] ParsedRight parse_right(const Right& right);

/// The optional sections that `rules` have.
[[nodiscard]] std::vector<SqlStatement*> optional_sections(Rules& rules);

/// Whether only people's commands use this section, and settling never does.
[[nodiscard]] bool is_operator_section(const SqlStatement& text);

/// The mark of rules for the bar's own revisions, and of those based on them.
[[nodiscard]] const SqlStatement& bar_mark();

/// The newest first. Made once; lives as long as the program.
[[nodiscard]] const std::vector<Rules>& built_in_rules();

/// The text of built-in rules as their file has it; empty: there are none of that name.
[[nodiscard]] std::string_view built_in_text(std::string_view name);

struct RulesFile {
    std::string_view name;
    std::string_view body;
};

/// files: in the order of what they are based on, which may be among `known`. -> in the same order.
/// Throws Error{data, "bad_rules"}.
[[nodiscard]] std::vector<Rules> read_rules(
    std::span<const RulesFile> files, const std::vector<Rules>& known = {}
);

/// Of tapline.settling_rules: what revisions of the bar have brought, the oldest first. The same
/// texts give the same rules, which live as long as the program. Throws Error{data, "bad_rules"}.
struct StoredRules {
    std::string name;
    std::string body;
};

[[nodiscard]] const std::vector<Rules>& stored_rules(const std::vector<StoredRules>& stored);

/// A column rule has only `Added Column` lines. It adds them to whichever rules are in use.
[[nodiscard]] bool is_column_rule(std::string_view body);

/// Removes the column rules from `stored`, and returns their Rules::added_columns. Throws as above.
[[nodiscard]] std::map<std::string, std::string> take_column_rules(std::vector<StoredRules>& stored
);

/// Makes `rules` fill these columns too, except those that their `book` writes. Throws as above.
void add_columns(Rules& rules, const std::map<std::string, std::string>& columns);

/// Returns the name in the file's `Based On` line, or "".
[[nodiscard]] std::string base_name(std::string_view body);

/// Throws Error{data, "bad_rules"} about a whole file of rules.
[[noreturn]] void throw_invalid_rules(std::string_view file, const std::string& what);

/// Throws Error{data, "bad_rules"}, which stops settling and blames no pour.
[[noreturn]] void refuse_text(const SqlStatement& text, const std::string& what);

/// What a text gives. Throws as refuse_text where it has another number of columns.
template <typename... Values>
[[nodiscard]] pg::Result ask(
    pg::Session& session, const SqlStatement& text, int columns, Values&... parameters
) {
    pg::Result result = session.exec(text, parameters...);
    if (result.columns() != columns) {
        refuse_text(text, "it gives another number of columns");
    }
    return result;
}

/// Returns the sections that aren't empty.
[[nodiscard]] std::vector<const SqlStatement*> sections_of(const Rules& rules);

/// found: parameters that the SQL has. -> what is wrong with that; empty: nothing
[[nodiscard]] std::string wrong_parameters(const SqlStatement& text, int found);

}  // namespace tapline::bar
