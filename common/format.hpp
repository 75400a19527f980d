// Include this to call fmt::format_to(). Unlike format(), it would otherwise compile all of fmt's
// formatting in each unit. common/log.cpp instantiates it once.
#pragma once

#include <fmt/format.h>

extern template void fmt::detail::vformat_to<char>(
    fmt::detail::buffer<char>&,
    fmt::string_view,
    fmt::basic_format_args<fmt::buffer_context<char>>,
    fmt::detail::locale_ref
);
