#include "agent/salvage/table_keys.hpp"

#include <set>

#include "agent/salvage/btree.hpp"
#include "agent/salvage/record.hpp"

namespace tapline::salvage {

void for_each_key(
    Pages& pages, PageNumber root, const std::function<void(const std::vector<Value>&)>& take
) {
    std::vector<PageNumber> left{root};
    std::set<PageNumber> visited;
    std::vector<std::uint8_t> page;
    while (!left.empty()) {
        const PageNumber number = left.back();
        left.pop_back();
        if (number > pages.last_real() || !visited.insert(number).second ||
            !pages.read(number, page)) {
            continue;
        }
        const auto children = children_of(page, number);
        left.insert(left.end(), children.rbegin(), children.rend());
        const PageKind kind = kind_of(page, number);
        if (kind == PageKind::other || kind == PageKind::table_interior) {
            continue;
        }
        for (const CellPlace& place : cells_of(page, number, kind)) {
            const auto cell = place.counted
                                  ? read_cell(pages, page, kind, place.at, Overflow::follow)
                                  : std::nullopt;
            if (cell && kind == PageKind::table_leaf) {
                take({cell->rowid});
            } else if (const auto values = cell ? decode_record(cell->payload) : std::nullopt) {
                take(*values);
            }
        }
    }
}

}  // namespace tapline::salvage
