// Without optimisation, these templates take a large part of the programs' time. This unit is
// optimised and linked before the libraries, so its copies win, as those of string_impl.cpp do.
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

// NOLINTBEGIN(bugprone-std-namespace-modification): libstdc++ allows these instantiations.
template class std::basic_string_view<char>;
template class std::vector<std::string>;
// NOLINTEND(bugprone-std-namespace-modification)
template class nlohmann::basic_json<>;
template class nlohmann::basic_json<nlohmann::ordered_map>;
