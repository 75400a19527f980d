// Sums up the table's rows for `journal connect`, and finds what looks wrong with them. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "agent/own_table/connect.hpp"
#include "agent/own_table/table_query.hpp"

namespace tapline::own_table {

class Preview {
  public:
    /// Takes complete, evaluated rows in the table's order. Returns the volume in millilitres.
    std::int64_t add(const Row& row);

    /// Throws Error{usage, "wrong_unit"}.
    void check_unit() const;
    /// Sets the figures, samples and warnings.
    void fill(ConnectReport& report, const Definition& definition) const;

  private:
    ConnectReport sums_;
    std::int64_t first_us_ = 0;
    std::int64_t last_us_ = 0;
    double largest_ml_ = 0;
    std::int64_t oversized_ = 0;
    std::int64_t empty_ = 0;
    std::int64_t unusable_ = 0;
    std::string unusable_example_;
    std::int64_t timeless_ = 0;
    std::int64_t zoneless_ = 0;
};

}  // namespace tapline::own_table
