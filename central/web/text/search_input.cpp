#include "central/web/text/search_input.hpp"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "central/web/text/i18n.hpp"
#include "common/error.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

/// The text `day.MEANING` lists a word's forms in one language.
bool has_meaning(const std::string& word, std::string_view meaning) {
    const std::string key = fmt::format("day.{}", meaning);
    for (const Translations& language : all_languages()) {
        if (std::ranges::contains(
                split_at(fold_case(std::string(language.texts().at(key))), ' '), word
            )) {
            return true;
        }
    }
    return false;
}

std::string word_in_english(const std::string& word) {
    for (const std::string_view day : day_words) {
        if (has_meaning(word, day)) {
            return std::string(day);
        }
    }
    return has_meaning(word, "last") ? "last" : with_iso_date(word);
}

std::optional<int> minute_of(std::string_view time) {
    if (time.empty()) {
        return std::nullopt;
    }
    constexpr std::string_view digits = "0123456789";
    if (time.size() == 5 && time[2] == ':' && time.find_first_not_of(digits) == 2 &&
        time.find_last_not_of(digits) == 2 && time < "24" && time[3] < '6') {
        const std::string text(time);
        return std::stoi(text) * 60 + std::stoi(text.substr(3));
    }
    throw Error(ErrorKind::usage, "bad_time", "a time isn't HH:MM", "write it like 21:30");
}

}  // namespace

std::string day_in_english(const std::string& typed) {
    std::vector<std::string> words;
    for (const std::string& word : split_at(fold_case(typed), ' ')) {
        if (!word.empty() && !has_meaning(word, "on")) {
            words.push_back(word_in_english(word));
        }
    }
    return joined(words, " ");
}

pours::MinuteRange minutes_of_day(std::string_view from, std::string_view until) {
    return {minute_of(from), minute_of(until)};
}

}  // namespace tapline::page
