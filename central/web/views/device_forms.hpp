// The forms that approve, move and revoke devices. Pure.
#pragma once

#include "central/web/views/views.hpp"

namespace tapline::page {

/// A field that suggests the known bars.
[[nodiscard]] Html bar_input(
    const View& view, const std::vector<std::string>& bars, bool is_required = false
);
[[nodiscard]] Html device_forms(const View& view, const DeviceDetails& details);
[[nodiscard]] Page approval_page(
    const View& view,
    const std::vector<fleet::WaitingDevice>& devices,
    const std::vector<std::string>& bars
);

}  // namespace tapline::page
