// What an oracle finds wrong.
#pragma once

#include <map>
#include <string>
#include <vector>

#include <fmt/format.h>

namespace tapline::test {

/// Keeps only the first few of each kind, because one bug can cause a hundred thousand.
class Findings {
  public:
    void add(const std::string& kind, const std::string& what) {
        if (++counts_[kind] <= most_of_a_kind) {
            lines_.push_back(fmt::format("{}: {}", kind, what));
        }
    }

    [[nodiscard]] std::vector<std::string> list() const {
        auto lines = lines_;
        for (const auto& [kind, count] : counts_) {
            if (count > most_of_a_kind) {
                lines.push_back(fmt::format("{}: {} in all", kind, count));
            }
        }
        return lines;
    }

  private:
    static constexpr int most_of_a_kind = 20;

    std::map<std::string, int> counts_;
    std::vector<std::string> lines_;
};

}  // namespace tapline::test
