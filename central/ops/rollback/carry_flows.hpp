// The backend deducts beer that flows without a sale from its keg. When a restore carries such
// flows over, it has to deduct them too.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::change {

inline constexpr const char* flows_table = "public.non_sale_flows";

class FlowDeduction {
  public:
    /// Notes the flows that the copy has before more are carried over.
    explicit FlowDeduction(pg::Session& copy);

    /// Call it after the flows and the pours. whole_kegs were copied with their present volume.
    void deduct(pg::Session& failed, pg::Session& copy, const std::set<std::string>& whole_kegs);

  private:
    std::map<std::string, std::int64_t> before_ml_;
};

}  // namespace tapline::change
