// The two formats that people write: revision files and settling rules.

#include "central/db/settling_rules/rules.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/file.hpp"
#include "common/revision/tokens.hpp"
#include "tests/fuzz/formats.hpp"

namespace tapline::fuzz {

namespace {

constexpr std::string_view postgres_revision = R"sql(-- Fill the glasses
-- Revision ID: r0002
-- Revises: r0001, q0001
-- Create Date: 2026-11-20
-- Phase: contract
-- Requires Journal: j0001
-- Branch Labels: glass
-- Depends On: p0001

-- tapline: upgrade transaction=off lock_timeout=2s statement_timeout=5min
-- tapline: allow drop_column: nothing reads it
ALTER TABLE "Pours" DROP COLUMN U&"d\0061ta"; /* a /* nested */ comment; */
-- tapline: batch table=public.pours key=id rows=500 pause=10ms until="glass IS NULL"
UPDATE pours SET glass = E'пиво\';' || 1.5e3 WHERE id = ANY(:keys);
CREATE FUNCTION f(int) RETURNS int BEGIN ATOMIC SELECT CASE WHEN true THEN $1 END; END;

-- tapline: downgrade
DO $body$ BEGIN PERFORM 1; END $body$
)sql";

constexpr std::string_view sqlite_revision = R"sql(-- Revision ID: r0002
-- Revises: r0001
-- Create Date: 2026-11-20
-- Phase: expand
-- Irreversible: the notes are gone

-- tapline: upgrade
-- tapline: rebuild table=cleaning drop=note
CREATE TABLE cleaning ([day] TEXT, `by` BLOB DEFAULT x'00');
CREATE TRIGGER t AFTER INSERT ON cleaning BEGIN SELECT 'it''s;'; SELECT 2; END;
)sql";

constexpr std::string_view rules_with_added_columns = R"sql(-- With glasses
-- Rules: glasses
-- Based On: bar_0016
-- Needs: pours.glass, "till".pours.id
-- No Longer Needs: pours.foam
-- Right: pours SELECT (glass)
-- Added Column: glass
-- Added Column: "Foam" = added -> 'foam'

-- tapline: book
INSERT INTO pours (client_tx_id) SELECT unnest($1::text[])
ON CONFLICT (client_tx_id) DO NOTHING RETURNING pour_id;

-- tapline: shifts
-- Uses: shifts SELECT (id)
SELECT id FROM shifts;
)sql";

std::string with_crlf(std::string_view text) {
    std::string result;
    for (const char c : text) {
        if (c == '\n' && !result.ends_with('\r')) {
            result += '\r';
        }
        result += c;
    }
    return result;
}

bool check_revision_in(revision::Dialect dialect, std::string_view input) {
    std::string rejoined;
    for (const auto& token : revision::tokenize(input, dialect)) {
        expect(!token.text.empty() && token.offset == rejoined.size(), "tokens follow each other");
        rejoined += token.text;
    }
    expect(rejoined == input, "the tokens are the whole input");

    const std::string name = "r0002_glass.sql";
    revision::Revision parsed;
    try {
        parsed = revision::parse({name, std::string(input)}, dialect);
    } catch (const Error& error) {
        expect(
            error.code() == "revision_syntax" || error.code() == "transaction_control",
            "the error has a documented code"
        );
        return false;
    }
    const auto digest = revision::digest(parsed);
    const auto edited =
        revision::parse({name, with_crlf(std::string(input) + "\n-- a comment\n")}, dialect);
    expect(revision::digest(edited) == digest, "line ends and comments don't change the digest");

    parsed.upgrade =
        revision::parse_section(parsed.upgrade.raw, dialect, revision::Direction::upgrade, name);
    if (parsed.downgrade.line != 0) {
        parsed.downgrade = revision::parse_section(
            parsed.downgrade.raw, dialect, revision::Direction::downgrade, name
        );
    }
    expect(revision::digest(parsed) == digest, "a stored section reads back the same");
    return true;
}

bool check_revision(std::string_view input) {
    const bool for_postgres = check_revision_in(revision::Dialect::postgres, input);
    return check_revision_in(revision::Dialect::sqlite, input) || for_postgres;
}

bar::Rules parse_rules(std::string_view body, const std::vector<bar::Rules>& known) {
    const std::array files{bar::RulesFile{"rules.sql", body}};
    return bar::read_rules(files, known).at(0);
}

/// The text of each section, without carriage returns.
std::vector<std::string> section_texts(const bar::Rules& rules) {
    std::vector<std::string> texts;
    for (const auto* section : bar::sections_of(rules)) {
        std::erase(texts.emplace_back(std::string(section->section) + ": " + section->sql), '\r');
    }
    return texts;
}

bool check_rules(std::string_view input) {
    bar::Rules rules;
    try {
        rules = parse_rules(input, bar::built_in_rules());
    } catch (const Error& error) {
        expect(error.code() == "bad_rules", "the error has the documented code");
        return false;
    }
    expect(
        !rules.name.empty() && !rules.book.empty() && !rules.facts.empty(),
        "accepted rules find and book pours"
    );
    const auto windows = parse_rules(with_crlf(input), bar::built_in_rules());
    expect(
        windows.name == rules.name && windows.needs == rules.needs &&
            section_texts(windows) == section_texts(rules),
        "line ends don't change the rules"
    );

    const auto child = parse_rules("-- Rules: child\n-- Based On: " + rules.name, {rules});
    rules.fits = {};
    expect(
        child.needs == rules.needs && section_texts(child) == section_texts(rules),
        "all sections but `fits` are inherited"
    );
    return true;
}

std::vector<std::string> revision_seeds() {
    return {std::string(postgres_revision), std::string(sqlite_revision)};
}

std::vector<std::string> rules_seeds() {
    std::vector seeds{std::string(rules_with_added_columns)};
    for (const auto& rules : bar::built_in_rules()) {
        seeds.emplace_back(bar::built_in_text(rules.name));
    }
    return seeds;
}

}  // namespace

Format revision_format() {
    return {"revision", revision_seeds, check_revision};
}

Format rules_format() {
    return {"rules", rules_seeds, check_rules};
}

}  // namespace tapline::fuzz
