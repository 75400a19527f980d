// The frame of every page, and the parts that pages share. Pure.
#pragma once

#include <set>
#include <span>

#include "central/web/data/alerts.hpp"
#include "central/web/data/people.hpp"
#include "central/web/text/i18n.hpp"
#include "central/web/text/web.hpp"
#include "common/card_uid.hpp"

namespace tapline::page {

/// A form that is shown again, with what was typed and why it was refused.
struct RefusedForm {
    std::string action;
    Fields fields;
    Html error;
    std::string page{};  ///< the address that has the form
    int status = 400;
    std::string code{};
};

/// Who looks at which address, and in which language.
struct View {
    Translations translate;
    std::string path = "/";
    Fields query{};
    std::string zone{};
    When now{};  ///< when the figures were read
    std::optional<Account> account{};
    bool admitted = false;  ///< also without an account, on the loopback
    bool by_proxy = false;
    std::string form_token{};
    std::string currency{};
    bool masks_cards = false;
    std::set<std::string> empty_tabs{};  ///< by path; they are hidden
    /// form() takes it. If the page has no such form any more, the error stands above it.
    mutable std::optional<RefusedForm> refused{};

    [[nodiscard]] Html money(std::int64_t cents) const {
        return translate.number(cents, 2) + (currency.empty() ? "" : "\u00A0" + currency);
    }

    [[nodiscard]] bool charges() const { return !translate.only_records; }

    /// The takings, or the volume where pours are only recorded.
    [[nodiscard]] Html sales(std::int64_t cents, std::int64_t ml) const {
        return charges() ? money(cents) : translate.volume(ml);
    }

    [[nodiscard]] bool may(Role role) const { return account && account->role >= role; }

    [[nodiscard]] bool hides_cards() const { return masks_cards && !may(Role::settle); }

    [[nodiscard]] std::string card(const std::string& number) const {
        return hides_cards() ? masked_card(number) : number;
    }

    /// The same address with one field of its query changed.
    [[nodiscard]] std::string here_with(const std::string& name, const std::string& value) const {
        return path + query.query_with(name, value);
    }
};

struct Page {
    Html title;
    Html body;
    bool refreshes = false;  ///< never with fields to fill: it would discard what was typed
    int status = 200;
};

[[nodiscard]] std::string document(const View& view, const Page& page);

/// On a phone each row becomes a card, so every cell carries its heading.
class Table {
  public:
    /// headings: keys of texts; '#' in front of one aligns its column as numbers. A '$'
    /// before all that leaves the column out where pours are only recorded.
    Table(const View& view, std::initializer_list<std::string_view> headings);
    void add(std::initializer_list<Html> cells);
    /// strip_error_detail: the key of the sentence that stands for an empty table.
    [[nodiscard]] Html whole(std::string_view strip_error_detail) const;

  private:
    const View& view_;
    std::vector<std::pair<Html, Html>> columns_;  ///< heading and class
    std::vector<bool> is_shown_;
    Html rows_;
};

[[nodiscard]] Html paragraph(const Html& text);
[[nodiscard]] Html note(const Html& text);
[[nodiscard]] Html warning(const Html& text);
[[nodiscard]] Html link_to(const std::string& address, const Html& text);
[[nodiscard]] Html device_link(const std::string& name);
/// name: its id, and the key of its heading after "part.".
[[nodiscard]] Html section(const View& view, const std::string& name, const Html& body);
/// Replaces <details> on pages that refresh, because a reload would close that. The field `open` of
/// the query lists the ids that are open, so an id must not contain a dot.
[[nodiscard]] Html disclosure(
    const View& view, const std::string& id, const Html& summary, const Html& body
);
[[nodiscard]] bool is_disclosed(const View& view, const std::string& id);
/// One entry of a <dl>.
[[nodiscard]] Html fact(const Html& name, const Html& value);
/// What the commands say, which is English in every language.
[[nodiscard]] Html verbatim(const std::string& text);

/// Links to a CSV file in the format of the reader's language. Only the link asks for that format,
/// so the addresses that scripts use keep theirs.
[[nodiscard]] Html csv_link(const View& view, const std::string& address, std::string_view label);
/// The CSV as the address asks for it.
[[nodiscard]] std::string local_csv(const View& view, const std::string& csv);
/// A name from a history, which marks those who have used the page.
[[nodiscard]] Html person_name(std::string_view who);
/// A reason may name a guest or a card, which the role `see` must not read.
[[nodiscard]] Html reason_text(const View& view, const std::string& reason);
/// A volume as a tap has written it, which may be no number.
[[nodiscard]] Html written_volume(const View& view, const std::string& volume_ml);
[[nodiscard]] Html bar_name(const View& view, const std::string& name);
[[nodiscard]] Html time_of(When when);
/// With its age; "never" if it isn't known.
[[nodiscard]] Html time_ago(const View& view, When when);
[[nodiscard]] Html keep_time(const View& view, const KeepTimes& keeps, const std::string& device);
/// Why a pour with this code waits (part "why"), or what helps (part "fix").
[[nodiscard]] Html code_text(const View& view, const std::string& part, const std::string& code);

[[nodiscard]] Html form(
    const View& view, const std::string& action, const Html& fields, const Html& button
);
/// The attribute for a <details> around this form. Call it before form().
[[nodiscard]] Html open_if_refused(const View& view, const std::string& action);
[[nodiscard]] Html hidden(const char* name, const Html& value);
[[nodiscard]] Html input(const Html& label, const char* name, Literal attributes);
/// Says why a form isn't offered.
[[nodiscard]] Html needs_role(const View& view, Role role);

/// The rows of a list that the field `from` of the query selects, and links to the others.
struct Slice {
    std::size_t begin = 0;
    std::size_t end = 0;
    Html links{};
};

[[nodiscard]] Slice slice_of(const View& view, std::size_t rows);

}  // namespace tapline::page
