// fmt, compiled once for the programs that can't use its shared library. In fmt's header-only mode,
// every unit would compile the formatting of numbers again.
#include <locale>

#include <fmt/format-inl.h>

// <fmt/format.h> declares these templates without defining them.
namespace detail = fmt::detail;
template detail::locale_ref::locale_ref(const std::locale&);
template std::locale detail::locale_ref::get<std::locale>() const;
template char detail::decimal_point_impl<char>(detail::locale_ref);
template detail::thousands_sep_result<char> detail::thousands_sep_impl<char>(detail::locale_ref);
template detail::dragonbox::decimal_fp<float> detail::dragonbox::to_decimal(float) noexcept;
template detail::dragonbox::decimal_fp<double> detail::dragonbox::to_decimal(double) noexcept;
#if FMT_VERSION >= 100000
template void detail::vformat_to(
    detail::buffer<char>&, fmt::string_view, fmt::format_args, detail::locale_ref
);
#endif
