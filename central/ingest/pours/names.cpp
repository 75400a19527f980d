#include "central/ingest/pours/names.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/store.hpp"
#include "common/card_uid.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::pours {

namespace {

// {0} the guests, {1} their name and {2} a word, both without accents; $1 the words, $2 the limit
constexpr std::string_view guests_by_name_sql = R"sql(
SELECT n.key, n.name FROM {0}
WHERE lower({1}) LIKE ALL (ARRAY(
    SELECT '%' || regexp_replace(lower({2}), '([\\%_])', '\\\1', 'g') || '%' FROM string_to_table(replace($1::text, ',', ' '), ' ') AS w))
LIMIT $2::int
)sql";

// {0} is the rules' `on tap`.
constexpr std::string_view kegs_on_tap_sql = R"sql(
SELECT t.keg, left(concat(coalesce(t.name::text, t.tap::text), ': ', t.beer), 100) FROM ({0}
) AS t (tap, name, keg, beer, ml) ORDER BY t.tap LIMIT $1
)sql";

// {} is the rules' `on tap`, and $1 what was typed.
constexpr std::string_view kegs_by_tap_sql = R"sql(
SELECT t.keg::text, concat(t.beer, ' on tap ', t.tap) FROM ({}
) AS t (tap, name, keg, beer, ml)
WHERE lower($1::text) IN (lower(t.beer::text), lower(t.name::text), 'tap ' || t.tap) LIMIT 6
)sql";

// $1 the start and $2 the end of a shortened UUID
constexpr std::string_view kegs_by_key_ends_sql = R"sql(
SELECT n.key::text, n.name FROM {}
WHERE length(n.key::text) = 36 AND starts_with(n.key::text, $1::text) AND right(n.key::text, length($2::text)) = $2::text LIMIT 6
)sql";

std::string names_relation(const bar::SqlStatement& section) {
    return fmt::format("({}\n) AS n (key, name)", section.sql);
}

/// Takes and returns SQL. PostgreSQL can decompose letters only in UTF-8.
std::string without_accents(pg::Session& session, std::string_view text) {
    return session.run("SHOW server_encoding")[0].text(0) != "UTF8"
               ? std::string(text)
               : fmt::format(
                     R"(regexp_replace(normalize({}::text, NFD), E'[\u0300-\u036f]', '', 'g'))",
                     text
                 );
}

NamesByKey to_names(const pg::Result& rows) {
    NamesByKey names;
    for (const pg::Row row : rows) {
        names.emplace(row.text(0), row.text(1));
    }
    return names;
}

NamesByKey read_names(
    pg::Session& session, const bar::SqlStatement& section, const std::vector<std::string>& keys
) {
    if (section.empty() || keys.empty()) {
        return {};
    }
    const std::string relation = names_relation(section);
    const std::string sql = fmt::format(
        "SELECT n.key, n.name FROM unnest($1::text[]) AS i(key) JOIN {} ON {}",
        relation,
        key_equals("n.key", column_type(session, relation, "n.key"), "i.key")
    );
    return to_names(bar::query(session, sql, keys));
}

/// Reads "1a2b…9f3c", "…9f3c" and "9f3c".
NamesByKey kegs_by_short_key(
    pg::Session& session, const bar::Rules& rules, const std::string& text
) {
    constexpr std::string_view hex_digits = "0123456789abcdef";
    constexpr std::size_t min_digits = 4;
    const std::string key = lower_case(text);
    const std::size_t cut = key.find_first_not_of(hex_digits);
    const std::string end = key.substr(key.find_last_not_of(hex_digits) + 1);
    const bool is_whole = cut == std::string::npos;
    const bool has_ellipsis = !is_whole && (key.find("…") == cut || key.find("...") == cut);
    if (rules.kegs.empty() || end.size() < min_digits || !(is_whole || has_ellipsis)) {
        return {};
    }
    const std::string sql = fmt::format(kegs_by_key_ends_sql, names_relation(rules.kegs));
    return to_names(bar::query(session, sql, key.substr(0, is_whole ? 0 : cut), end));
}

}  // namespace

NamesByKey guest_names(
    pg::Session& session, const bar::Rules& rules, const std::vector<std::string>& guest_ids
) {
    return read_names(session, rules.guests, guest_ids);
}

NamesByKey beer_names(
    pg::Session& session, const bar::Rules& rules, const std::vector<std::string>& keg_ids
) {
    return read_names(session, rules.kegs, keg_ids);
}

NamesByKey find_guests(pg::Session& session, const bar::Rules& rules, const std::string& text) {
    NamesByKey guests = guest_names(session, rules, {text});
    if (!guests.empty() || rules.guests.empty() || trimmed(text, " \t\r\n,").empty()) {
        return guests;
    }
    const pg::Result rows = bar::query(
        session,
        fmt::format(
            guests_by_name_sql,
            names_relation(rules.guests),
            without_accents(session, "n.name"),
            without_accents(session, "w")
        ),
        text,
        max_matching_guests + 1
    );
    if (rows.rows() > max_matching_guests) {
        throw Error(
            ErrorKind::usage,
            "too_many_guests",
            fmt::format(
                "more than {} guests match '{}'", max_matching_guests, printable(text, 100)
            ),
            "give more of the name, or the guest's key or card"
        );
    }
    return to_names(rows);
}

bool is_whole_name(std::string typed, std::string name) {
    std::ranges::replace(typed, ',', ' ');
    std::ranges::replace(name, ',', ' ');
    return std::ranges::is_permutation(folded_words(typed), folded_words(name));
}

NamesByKey find_one_guest(pg::Session& session, const bar::Rules& rules, const std::string& text) {
    NamesByKey guests = find_guests(session, rules, text);
    // "Anna Müller" also matches Johanna Müller.
    const auto is_partial = [&](const auto& guest) { return !is_whole_name(text, guest.second); };
    if (!std::ranges::all_of(guests, is_partial)) {
        std::erase_if(guests, is_partial);
    }
    if (guests.size() > 1) {
        std::vector<std::string> choices;
        for (const auto& [key, name] : guests) {
            choices.push_back(printable(fmt::format("{} ({})", key, name)));
        }
        throw Error(
            ErrorKind::usage,
            "ambiguous_guest",
            fmt::format("{} guests match '{}'", guests.size(), printable(text, 100)),
            "give the key of one: " + first_few(choices, 5)
        );
    }
    return guests;
}

NamesByKey kegs_on_tap(pg::Session& session, const bar::Rules& rules, std::int64_t limit) {
    if (rules.on_tap.empty()) {
        return {};
    }
    return to_names(bar::query(session, fmt::format(kegs_on_tap_sql, rules.on_tap.sql), limit));
}

std::string find_keg_key(pg::Session& session, const bar::Rules& rules, const std::string& text) {
    if (is_uuid(text) || !beer_names(session, rules, {text}).empty()) {
        return text;
    }
    NamesByKey kegs;
    if (!rules.on_tap.empty()) {
        const std::string sql = fmt::format(kegs_by_tap_sql, rules.on_tap.sql);
        kegs = to_names(bar::query(session, sql, text));
    }
    kegs = kegs.empty() ? kegs_by_short_key(session, rules, text) : kegs;
    if (kegs.size() == 1 || (kegs.empty() && rules.kegs.empty())) {
        return kegs.empty() ? text : kegs.begin()->first;
    }
    std::vector<std::string> choices;
    for (const auto& [key, name] : kegs) {
        choices.push_back(printable(fmt::format("{} ({})", key, name)));
    }
    throw Error(
        ErrorKind::usage,
        kegs.empty() ? "unknown_keg" : "ambiguous_keg",
        fmt::format(
            "{} '{}'", kegs.empty() ? "there is no keg" : "several kegs match", printable(text, 100)
        ),
        kegs.empty() ? "give the beer of a keg that is on a tap now, 'tap N', or the keg's key"
                     : "give 'tap N', or the key of one: " + first_few(choices, 5)
    );
}

bool is_card_ending(std::string_view text) {
    return text.size() == 4 &&
           text.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos;
}

std::vector<std::string> usual_spellings(const std::string& card) {
    const std::string digits = normalised_card(card);
    std::vector<std::string> bytes;
    for (std::size_t i = 0; i < digits.size(); i += 2) {
        bytes.push_back(digits.substr(i, 2));
    }
    std::vector<std::string> spellings{card};
    for (const std::string_view separator : {"", " ", ":", "-"}) {
        spellings.push_back(joined(bytes, separator));
        spellings.push_back(upper_case(spellings.back()));
    }
    return spellings;
}

std::vector<std::string> stored_spellings(
    pg::Session& session, const bar::Rules& rules, const std::string& card
) {
    std::vector<std::string> spellings;
    if (rules.spellings.empty()) {
        return spellings;
    }
    pg::ArrayBuilder cards;
    cards.text(normalised_card(card));
    for (const pg::Row row : bar::ask(session, rules.spellings, 2, cards)) {
        spellings.emplace_back(row.text(1));
    }
    return spellings;
}

}  // namespace tapline::pours
