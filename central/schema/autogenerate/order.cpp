// What comes first: what is mentioned before what mentions it.
#include <algorithm>
#include <numeric>
#include <tuple>

#include <fmt/format.h>

#include "central/schema/autogenerate/draft.hpp"
#include "central/schema/catalog/names.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

using Name = std::pair<std::string, std::string>;

/// Names in a text of SQL, also inside its strings: '…'::regclass mentions a sequence.
struct Mentions {
    std::set<Name> qualified;
    std::set<std::string> words;
};

bool is_word(char c) noexcept {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '$' || static_cast<unsigned char>(c) >= 0x80;
}

/// Removes the identifier at the front of the text; returns "" if there is none.
std::string take_word(std::string_view& text) {
    if (text.starts_with('"')) {
        return catalog::take_identifier(text);
    }
    std::string word(text.begin(), std::ranges::find_if_not(text, is_word));
    text.remove_prefix(word.size());
    return word;
}

Mentions mentions_in(std::string_view text) {
    Mentions mentions;
    std::string before;
    while (!text.empty()) {
        std::string word = take_word(text);
        if (word.empty()) {
            before.clear();
            text.remove_prefix(text.empty() ? 0 : 1);
            continue;
        }
        if (!before.empty()) {
            mentions.qualified.emplace(before, word);
        }
        mentions.words.insert(word);
        before = take_prefix(text, ".") ? std::move(word) : std::string();
    }
    return mentions;
}

/// Of each item, the indices of those that it needs.
using Needs = std::vector<std::set<std::size_t>>;

Needs find_needs(const std::vector<Item>& items) {
    Needs needs(items.size());
    std::map<Name, std::vector<std::size_t>> makers;
    std::map<Name, std::vector<std::size_t>> columns;
    for (std::size_t i = 0; i < items.size(); ++i) {
        for (const Name& name : items[i].provides) {
            makers[name].push_back(i);
        }
        if (!items[i].column.empty()) {
            columns[items[i].table].push_back(i);
        }
    }
    for (std::size_t i = 0; i < items.size(); ++i) {
        const Mentions mentions = mentions_in(items[i].up);
        for (const Name& name : mentions.qualified) {
            for (const std::size_t maker : makers[name]) {
                needs[i].insert(maker);
            }
            for (const std::size_t maker : columns[name]) {
                if (mentions.words.contains(items[maker].column)) {
                    needs[i].insert(maker);
                }
            }
        }
        needs[i].erase(i);
    }
    return needs;
}

/// A proposal runs nothing, so what stands on it can't be written out either.
void propose_dependents(std::vector<Item>& items, const Needs& needs) {
    for (bool again = true; again;) {
        again = false;
        for (std::size_t i = 0; i < items.size(); ++i) {
            for (const std::size_t maker : needs[i]) {
                // Only what makes something holds others up: a proposed comment doesn't.
                const bool makes = !items[maker].provides.empty() || !items[maker].column.empty();
                if (!items[i].proposed() && items[maker].proposed() && makes) {
                    items[i].decide = fmt::format(
                        "it depends on {}: decide about that object first", items[maker].object
                    );
                    again = true;
                }
            }
        }
    }
}

/// Steps of one object that span files: without the first, the later ones can't run.
void propose_later_steps(std::vector<Item>& items) {
    for (const Item& first : std::vector<Item>(items)) {
        if (!first.proposed() || first.up.empty() || first.rank == Rank::proposal) {
            continue;
        }
        for (Item& item : items) {
            if (item.object == first.object && !item.proposed()) {
                item.decide =
                    "this step belongs to another proposal for the same object: decide that "
                    "proposal first";
            }
        }
    }
}

}  // namespace

void put_in_order(std::vector<Item>& items) {
    const Needs needs = find_needs(items);
    const auto proposals = [&items] { return std::ranges::count_if(items, &Item::proposed); };
    for (auto before = proposals() - 1; before != proposals();) {
        before = proposals();
        propose_later_steps(items);
        propose_dependents(items, needs);
    }
    std::vector<std::size_t> left(items.size());
    std::iota(left.begin(), left.end(), std::size_t{0});
    std::stable_sort(left.begin(), left.end(), [&](std::size_t a, std::size_t b) {
        const auto key = [](const Item& item) {
            return std::tie(item.stage, item.rank, item.table, item.position, item.object);
        };
        return key(items[a]) < key(items[b]);
    });
    std::vector<std::size_t> order;
    std::set<std::size_t> done;
    while (!left.empty()) {
        auto next = std::find_if(left.begin(), left.end(), [&](std::size_t each) {
            const std::set<std::size_t>& wanted = needs[each];
            return std::all_of(wanted.begin(), wanted.end(), [&](std::size_t maker) {
                return done.contains(maker) || items[maker].stage > items[each].stage;
            });
        });
        // A circle, which only names in strings can make: the first by rank goes first.
        next = next == left.end() ? left.begin() : next;
        order.push_back(*next);
        done.insert(*next);
        left.erase(next);
    }
    std::vector<Item> sorted;
    for (const std::size_t each : order) {
        sorted.push_back(items[each]);
        Item& item = sorted.back();
        // Goes with its container, unless something that it needs has to go before that.
        bool waits = false;
        for (const std::size_t maker : needs[each]) {
            const auto at = [&](const std::string& object) {
                return std::ranges::find(sorted, object, &Item::object);
            };
            waits = waits || at(items[maker].object) > at(item.container);
        }
        if (!item.container.empty() && !waits && !item.proposed()) {
            item.down.clear();
        }
    }
    items = std::move(sorted);
}

}  // namespace tapline::draft
