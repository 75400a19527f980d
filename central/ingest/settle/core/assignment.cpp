#include "central/ingest/settle/core/assignment.hpp"

#include <array>
#include <utility>

namespace tapline::settle {

namespace {

constexpr std::array<std::pair<Basis, std::string_view>, 8> basis_names{{
    {Basis::unchanged, "unchanged"},
    {Basis::only_candidate, "only_candidate"},
    {Basis::tap_price, "tap_price"},
    {Basis::authorisation, "authorisation"},
    {Basis::guessed, "guessed"},
    {Basis::by_operator, "by_operator"},
    {Basis::first_charge, "first_charge"},
    {Basis::booking, "booking"},
}};

}  // namespace

std::string_view to_string(Basis basis) noexcept {
    for (const auto& [value, name] : basis_names) {
        if (value == basis) {
            return name;
        }
    }
    return {};
}

std::optional<Basis> parse_basis(std::string_view name) noexcept {
    for (const auto& [value, known_name] : basis_names) {
        if (known_name == name) {
            return value;
        }
    }
    return std::nullopt;
}

}  // namespace tapline::settle
