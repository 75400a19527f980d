#include "central/web/views/view_lost.hpp"

#include "common/strings.hpp"

namespace tapline::page {

namespace {

std::string lost_text_key(const settle::LostEntry& entry, const std::string& part) {
    return (entry.kind == settle::LostKind::guest ? "lost.guest" : "lost.keg") + part;
}

Html lost_table(
    const View& view, const std::vector<settle::LostEntry>& entries, const Labels& labels
) {
    const auto& translate = view.translate;
    Table table(
        view,
        {"lost.what", "column.poured_at", "#column.pours", "#column.ml", "#lost.amount", "lost.now"}
    );
    for (const settle::LostEntry& entry : entries) {
        const bool is_guest = entry.kind == settle::LostKind::guest;
        const std::string& key = entry.named_key.empty() ? entry.current_key : entry.named_key;
        std::vector<std::string> cards;
        for (const std::string& card : entry.cards) {
            cards.push_back(view.card(card));
        }
        const Html what =
            translate(lost_text_key(entry, ""), {is_guest ? joined(cards) : joined(entry.tap_ids)});
        // Without names, the form needs the guest's whole key.
        const std::string name = name_of(labels.guests, key);
        Html current = "–";
        if (!key.empty()) {
            current = is_guest ? guest_link(view, key, name.empty() ? key : name)
                               : keg_label(key, name_of(labels.beers, key));
        }
        table.add(
            {link_to("/pour?id=" + std::to_string(entry.ids.front()), what),
             precise_time(labels.times, entry.from_us) + " – " +
                 precise_time(labels.times, entry.until_us),
             translate.number(std::ssize(entry.ids)),
             translate.serving(entry.volume_ml),
             view.money(entry.amount_cents),
             entry.named_key.empty() ? current : translate("lost.decided", {current})}
        );
    }
    return note(translate("lost.about")) + table.whole("list.none");
}

}  // namespace

Html lost_section(
    const View& view, const std::vector<settle::LostEntry>& entries, const Labels& labels
) {
    return entries.empty() ? Html() : section(view, "lost", lost_table(view, entries, labels));
}

Html lost_forms_section(
    const View& view,
    const std::vector<settle::LostEntry>& entries,
    const Labels& labels,
    std::int64_t pour_id
) {
    if (entries.empty() || !view.may(Role::settle)) {
        return lost_section(view, entries, labels);
    }
    Html body = lost_table(view, entries, labels);
    for (const settle::LostEntry& entry : entries) {
        const bool is_guest = entry.kind == settle::LostKind::guest;
        const Html key = is_guest ? guest_input(view, labels) : keg_input(view);
        body += html("<h3>{}</h3>", {view.translate(lost_text_key(entry, "_replace"))}) +
                form(
                    view,
                    is_guest ? "/quarantine/lost-guest" : "/quarantine/lost-keg",
                    hidden("id", pour_id) + key + reason_input(view),
                    view.translate("preview.show")
                );
    }
    return section(view, "lost", body);
}

}  // namespace tapline::page
