#include "central/web/views/device_forms.hpp"

#include "central/web/views/labels.hpp"
#include "common/strings.hpp"

namespace tapline::page {

Html bar_input(const View& view, const std::vector<std::string>& bars, bool is_required) {
    // The box appears with the question, so that nobody ticks it by habit.
    const bool asks =
        view.refused && (view.refused->fields.has("create") || view.refused->code == "new_bar");
    const std::string chosen = view.refused ? view.refused->fields.text("bar") : "";
    return bar_menu(view, bars, chosen, is_required ? "bar.choose" : "bar.unchanged") +
           input(
               view.translate(bars.empty() ? "bar.first" : "bar.new"),
               "new_bar",
               "autocomplete='off'"
           ) +
           (asks ? input(view.translate("bar.create"), "create", "type='checkbox'") : Html());
}

Html device_forms(const View& view, const DeviceDetails& details) {
    if (!details.device.is_in_service() || !view.may(Role::approve)) {
        return {};
    }
    Html forms;
    for (const std::string command : {"move", "revoke"}) {
        const std::string action = "/device/" + command;
        const Html title = view.translate("device." + command);
        const Html field =
            command == "move" ? bar_input(view, details.bars, true) : reason_input(view);
        forms += html(
            "<details id='{}'{}><summary>{}</summary>{}{}</details>",
            {command,
             open_if_refused(view, action),
             title,
             paragraph(view.translate("about." + command)),
             form(view, action, hidden("name", details.device.name) + field, title)}
        );
    }
    return section(view, "manage", forms);
}

Page approval_page(
    const View& view,
    const std::vector<fleet::WaitingDevice>& devices,
    const std::vector<std::string>& bars
) {
    const auto& translate = view.translate;
    Table table(view, {"column.device", "device.taps", "column.remark"});
    std::vector<std::string> routine;
    for (const fleet::WaitingDevice& device : devices) {
        if (device.is_routine()) {
            routine.push_back(device.name);
        }
        table.add(
            {device_link(device.name),
             device.taps.empty() ? translate("device.every_tap") : Html(joined(device.taps)),
             device.is_routine()
                 ? Html()
                 : shared_tap_warnings(view, device.shared_taps) + translate("approve.alone")}
        );
    }
    Html body = table.whole("approve.none");
    if (!routine.empty()) {
        body += view.may(Role::approve)
                    ? form(
                          view,
                          "/approve",
                          paragraph(translate("approve.about")) +
                              hidden("name", joined(routine, " ")) + bar_input(view, bars),
                          translate("approve.all", {std::ssize(routine)})
                      )
                    : needs_role(view, Role::approve);
    }
    return {translate("part.approve"), html("<section>{}</section>", {body})};
}

}  // namespace tapline::page
