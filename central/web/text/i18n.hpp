// The page's texts and numbers in one language. Each file in i18n/ is a language, with one
// "key = text" a line. A word after a count has its forms as in common/plurals.hpp. The
// English texts of problems, need.KIND and help.KIND, are those that the commands print. Pure.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "central/web/text/html.hpp"
#include "common/quantity.hpp"

namespace tapline::page {

/// A copy is cheap, and shares the texts.
class Translations {
  public:
    Translations(std::string_view language, std::string_view file);

    Units units = Units::metric;
    bool only_records = false;  ///< a text with "recorded." before its key then takes precedence

    /// Error{bug, "page_text"} if there is no such key.
    [[nodiscard]] Html operator()(std::string_view key, std::initializer_list<Html> parts = {})
        const;

    /// For a word that the database supplies: the text of prefix + word, else the word itself.
    [[nodiscard]] Html term(const std::string& prefix, const std::string& word) const;

    [[nodiscard]] bool has(std::string_view key) const { return texts_->contains(key); }

    [[nodiscard]] const auto& texts() const noexcept { return *texts_; }

    [[nodiscard]] std::string_view language() const noexcept { return language_; }

    /// value: in units of the last decimal. A space groups thousands in every language, because
    /// 1,250 means two things to a mixed team.
    [[nodiscard]] Html number(std::int64_t value, std::size_t decimals = 0) const;

    /// Of a keg or a sum, with its unit.
    [[nodiscard]] Html volume(std::int64_t ml) const { return measure(bulk_measure(ml, units)); }

    /// Of one pour, with its unit.
    [[nodiscard]] Html serving(std::int64_t ml) const {
        return measure(serving_measure(ml, units));
    }

    /// Rounded down to minutes, hours or days.
    [[nodiscard]] Html duration(std::int64_t seconds) const;

  private:
    void add_problem_texts();
    [[nodiscard]] Html measure(const Measure& shown) const;

    std::string_view language_;
    using Texts = std::map<std::string, std::string_view, std::less<>>;
    std::shared_ptr<Texts> texts_ = std::make_shared<Texts>();
};

[[nodiscard]] const std::vector<Translations>& all_languages();

/// wishes: as in Accept-Language, the preferred one first. English if none of them is there.
[[nodiscard]] const Translations& translations_for(std::string_view wishes);

}  // namespace tapline::page
