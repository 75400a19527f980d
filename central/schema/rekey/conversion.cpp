#include "central/schema/rekey/conversion.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/schema/autogenerate/model/name.hpp"

namespace tapline::rekey {

namespace {

constexpr std::array<std::string_view, 7> stage_words = {
    "map", "expand", "fill", "indexes", "dual", "promote", "contract"};

std::string_view without_number(std::string_view word) {
    return word.substr(0, word.find_last_not_of("0123456789") + 1);
}

}  // namespace

Renames Member::renames() const {
    Renames all;
    for (const Pair& pair : pairs) {
        all[pair.old_column] = pair.new_column;
    }
    return all;
}

Names Member::old_columns() const {
    Names all;
    std::ranges::transform(pairs, std::back_inserter(all), &Pair::old_column);
    return all;
}

Names Member::new_columns() const {
    Names all;
    std::ranges::transform(pairs, std::back_inserter(all), &Pair::new_column);
    return all;
}

const Member& Conversion::member(int number) const {
    return members.at(static_cast<std::size_t>(number - 1));
}

int Conversion::groups() const {
    return static_cast<int>(std::ranges::count(members, true, &Member::has_key));
}

std::string Conversion::map(int key) const {
    // The number keeps equal names from two schemas apart, and names that were cut.
    return schema() + "." + clipped_name(fmt::format("map{}_{}", key, bare(member(key).name)));
}

std::string Conversion::stored_twins() const {
    return early_promotion
               ? schema() + ".twin"
               : fmt::format("(TABLE {0}.twin UNION ALL TABLE {0}.primary_twin)", schema());
}

std::string Conversion::spare_index(const Member& table) const {
    return clipped_name(fmt::format("{}_old{}_{}", name, table.number, bare(table.name)));
}

Names Conversion::steps() const {
    Names ids;
    for (const std::string_view word : stage_words) {
        // The last group has no number, so that `rekey1_promote` means all of them.
        for (int group = 1; early_promotion && word == "promote" && group < groups(); ++group) {
            ids.push_back(fmt::format("{}_promote{}", name, group));
        }
        ids.push_back(fmt::format("{}_{}", name, word));
    }
    return ids;
}

std::string Conversion::new_value(const Pair& pair, const std::string& row) const {
    if (!is_uuid()) {
        return row + "." + pair.old_column;
    }
    return fmt::format(
        "coalesce((SELECT m.new_key FROM {0} m WHERE m.old_id = {1}),\n"
        "        {2}.derive{3}((SELECT namespace FROM {2}.conversion), {1}))",
        map(pair.key),
        row + "." + pair.old_column,
        schema(),
        pair.key
    );
}

std::string Conversion::is_mismatched(const Member& table, const Pair& pair) const {
    if (is_uuid() && table.is_key(pair)) {
        return fmt::format(
            "t.{0} IS NOT NULL AND t.{0} IS DISTINCT FROM "
            "(SELECT m.new_key FROM {1} m WHERE m.old_id = t.{2})",
            pair.new_column,
            map(pair.key),
            pair.old_column
        );
    }
    return fmt::format(
        "t.{0} IS NOT NULL AND t.{0} IS DISTINCT FROM {1}", pair.new_column, new_value(pair)
    );
}

std::string Conversion::is_not_filling() const {
    // Anybody can set the variable, so it counts only for the owner of the conversion.
    return fmt::format(
        "(current_setting('tapline.rekey_fill', true) IS DISTINCT FROM 'on'\n"
        "            OR pg_trigger_depth() > 0 OR NOT has_schema_privilege('{}', 'CREATE'))",
        schema()
    );
}

std::string Conversion::copy_grants(const Member& table, const Pair& pair) const {
    return fmt::format(
        "    PERFORM {}.copy_grants({}, {}, {});\n",
        schema(),
        draft::literal(table.name),
        draft::literal(bare(pair.old_column)),
        draft::literal(bare(pair.new_column))
    );
}

std::string text_array(const Names& texts) {
    return pg::text_array(texts, draft::literal);
}

std::string is_promoted(const Member& table) {
    return fmt::format(
        "EXISTS (SELECT FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY "
        "(indkey)\n"
        "        WHERE indrelid = to_regclass({}) AND indisprimary AND quote_ident(attname) = ANY "
        "({}))",
        draft::literal(table.name),
        text_array(table.new_columns())
    );
}

std::string is_unfilled(const Member& table) {
    Names parts;
    for (const Pair& pair : table.pairs) {
        parts.push_back(
            fmt::format("({} IS NULL AND {} IS NOT NULL)", pair.new_column, pair.old_column)
        );
    }
    return joined(parts, " OR ");
}

std::optional<StepName> read_step_name(std::string_view id) {
    const std::size_t cut = id.find('_');
    if (cut == std::string_view::npos || without_number(id.substr(0, cut)) != "rekey") {
        return std::nullopt;
    }
    const auto* word = std::ranges::find(stage_words, without_number(id.substr(cut + 1)));
    if (word == stage_words.end()) {
        return std::nullopt;
    }
    return StepName{std::string(id.substr(0, cut)), static_cast<Stage>(word - stage_words.begin())};
}

}  // namespace tapline::rekey
