#include "central/web/forms/quarantine_actions.hpp"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "central/schema/revision/own_tables.hpp"
#include "central/web/data/read.hpp"
#include "central/web/forms/read_labels.hpp"
#include "central/web/views/views.hpp"
#include "common/hex.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/system/clock.hpp"

namespace tapline::page {

namespace {

constexpr std::chrono::seconds longest_deciding{20};
/// The confirmation names each of them, and has to fit into a form.
constexpr std::int64_t max_previewed = 200;

settle::OperatorWord operator_of(const Action& action) {
    const Options& options = action.context.options;
    return {
        action.who(), required_reason(action), options.price_from_journal, options.guess_uncertain};
}

bool writes_off(const Action& action) {
    return action.context.request.target.ends_with("write-off");
}

settle::Assignment chosen_candidate(const Action& action) {
    const std::int64_t id = action.fields.number("id").value_or(0);
    const settle::OperatorWord options{"", "", action.context.options.price_from_journal};
    for (const settle::Candidate& candidate : settle::candidates_of(action.session, id, options)) {
        if (candidate_key(candidate) == action.fields.text("candidate")) {
            return candidate.assignment();
        }
    }
    refuse(
        settle::find_quarantined(action.session, id).state == "waiting" ? "stale_preview"
                                                                        : "decided"
    );
}

settle::Override values_instead(const Action& action, const std::string& guest_id) {
    settle::Override instead;
    if (action.fields.text("candidate").empty()) {
        instead.given.guest_id = guest_id;
        instead.given.price_cents_per_liter = cents_field(action, "price");
    } else {
        instead.given = chosen_candidate(action);
    }
    instead.card_uid = action.fields.trimmed("card");
    instead.tap_id = action.fields.number("tap", INT32_MAX);
    instead.volume_ml = volume_field_ml(action);
    instead.keg_id = action.fields.trimmed("keg");
    instead.separate = !action.fields.text("separate").empty();
    if (!instead.keg_id.empty() && !is_uuid(instead.keg_id) &&
        !revision::has_own_tables(action.session)) {
        refuse("bad_keg");
    }
    return instead;
}

/// Two pours that both lack a card aren't therefore one guest's, so a blank equals no other.
std::string compared_value(const std::string& value, std::int64_t id) {
    const bool blank = std::ranges::none_of(value, [](unsigned char c) { return std::isalnum(c); });
    return blank ? "\n" + std::to_string(id) : value;
}

/// What the pour has in the places that the person replaces. A write-off counts as replacing the
/// card, so that guests' beer isn't written off along with the line cleaner's.
std::vector<std::string> replaced_values(
    const Action& action, const settle::QuarantineItem& item, const settle::Override& instead
) {
    const PourLine line = line_of(item.raw);
    const bool payer =
        !instead.card_uid.empty() || !instead.given.guest_id.empty() || writes_off(action);
    const bool beer =
        instead.tap_id || !instead.keg_id.empty() || instead.given.price_cents_per_liter;
    return {
        payer ? compared_value(line.card, item.id) : "",
        beer ? item.controller + " " + line.tap : "",
        instead.volume_ml ? compared_value(line.volume_ml, item.id) : ""};
}

/// One more than max_decided_at_once if there are more.
std::vector<std::int64_t> chosen_pours(const Action& action, const settle::Override& instead) {
    if (const auto id = action.fields.number("id")) {
        return {*id};
    }
    settle::QuarantineFilter filter;
    filter.code = action.fields.text("code");
    filter.after_id = action.fields.number("after").value_or(0);
    filter.limit = max_decided_at_once + 1;
    const std::int64_t through = action.fields.number("through").value_or(0);
    std::vector<std::int64_t> ids;
    std::vector<std::string> of_first;
    for (const settle::QuarantineItem& item : settle::list_quarantine(action.session, filter)) {
        if (item.id <= through && item.code == filter.code) {
            // One guest's new card must not pay for everybody whose card is unknown.
            if (ids.empty()) {
                of_first = replaced_values(action, item, instead);
            } else if (replaced_values(action, item, instead) != of_first) {
                refuse(writes_off(action) ? "mixed_write_off" : "mixed_pours");
            }
            ids.push_back(item.id);
        }
    }
    return ids;
}

/// It goes on behind the pours that were tried, which may still wait.
Html form_for_the_rest(const Action& action, const settle::Override& instead, std::int64_t after) {
    const auto& translate = action.context.view.translate;
    return paragraph(warning(translate("decide.rest"))) +
           repeated_form(
               action,
               hidden("guest", instead.given.guest_id) + hidden("after", after),
               translate("decide.go_on")
           );
}

/// Tells one charge from another. It guards against changes, not against the person, who may charge
/// anyway.
std::string mark_of(const settle::Preview& one) {
    const std::string charge = fmt::format(
        "{} {} {} {} {}",
        one.result.outcome,
        one.volume_ml,
        one.amount_cents,
        one.guest_id,
        one.result.keg_id
    );
    return to_hex(sha256(charge)).substr(0, 6);
}

/// The field `shown` of a confirmation: "ID-MARK." for each pour that would leave the quarantine.
std::map<std::int64_t, std::string> shown_charges(const Fields& fields) {
    const std::string listed = fields.text("shown");
    std::map<std::int64_t, std::string> marks;
    for (std::string_view rest = listed; !rest.empty();) {
        std::string_view mark = take_until(rest, '.');
        const std::int64_t id = whole_number("shown", take_until(mark, '-'), 1, INT64_MAX);
        marks[id] = mark;
    }
    return marks;
}

Labels labels_of_previews(const Action& action, const std::vector<settle::Preview>& previews) {
    std::vector<std::string> guests;
    std::vector<std::string> kegs;
    for (const settle::Preview& preview : previews) {
        guests.push_back(preview.guest_id);
        kegs.push_back(preview.result.keg_id);
    }
    return read_labels(action.context.view, action.session, guests, kegs);
}

std::string mark_of_all(const std::vector<settle::Preview>& previews) {
    std::string marks;
    for (const settle::Preview& preview : previews) {
        marks += fmt::format("{}-{}.", preview.result.id, mark_of(preview));
    }
    return to_hex(sha256(marks));
}

/// Names the replacement too, because a pour that goes on waiting doesn't show it.
Page replacement_preview(
    const Action& action,
    const settle::Replacement& replacement,
    const std::vector<settle::Preview>& previews
) {
    const View& view = action.context.view;
    const bool is_guest = replacement.kind == settle::LostKind::guest;
    const std::string& key = replacement.new_key;
    const std::vector<std::string> none;
    const Labels named = read_labels(
        view, action.session, is_guest ? std::vector{key} : none, is_guest ? none : std::vector{key}
    );
    const Html name = is_guest ? guest_link(view, key, name_of(named.guests, key))
                               : keg_label(key, name_of(named.beers, key));
    const Html fields =
        hidden("guest", is_guest ? key : "") + hidden("shown", mark_of_all(previews));
    const Html next = paragraph(view.translate("lost.will_name", {name})) +
                      repeated_form(action, fields, view.translate("lost.confirm"));
    return preview_page(view, previews, labels_of_previews(action, previews), next);
}

/// A mistyped card or volume is easily overlooked, so the person first sees who would pay how much.
http::Response preview_charges(
    Action& action, const settle::Override& instead, const settle::OperatorWord& word
) {
    const View& view = action.context.view;
    const MonoTime until = system_clock().now_mono() + longest_deciding;
    std::vector<settle::Preview> previews;
    std::string shown;
    Html next;
    Html rest;
    for (const std::int64_t id : chosen_pours(action, instead)) {
        if (std::ssize(previews) == max_previewed || system_clock().now_mono() > until) {
            next = form_for_the_rest(action, instead, id - 1);
            rest = hidden("after", id - 1);
            break;
        }
        previews.push_back(settle::preview_resolving(action.session, id, instead, word));
        if (previews.back().result.outcome != "waiting") {
            shown += fmt::format("{}-{}.", id, mark_of(previews.back()));
        }
    }
    if (!shown.empty()) {
        next = (rest.empty() ? rest : paragraph(view.translate("preview.rest"))) +
               repeated_form(
                   action,
                   rest + hidden("guest", instead.given.guest_id) + hidden("shown", shown),
                   view.translate("preview.confirm")
               );
    }
    const Labels labels = labels_of_previews(action, previews);
    if (next.empty() && !previews.empty()) {
        next = resolve_again_form(view, action.fields, previews.front().result.code, labels);
    }
    action.outcome = "previewed";
    return answer_with(action.context, preview_page(view, previews, labels, next));
}

/// A price, a card or a keg may have changed since the preview. Then the pour goes on waiting.
settle::MoveResult charge_as_shown(
    const Action& action,
    std::int64_t id,
    const std::string& mark,
    const settle::Override& instead,
    const settle::OperatorWord& word
) {
    // The second copy of a pour is shown as a charge, and is a duplicate once the first is charged.
    const auto as_shown = [&mark](const settle::Preview& now) {
        return now.result.outcome != "settled" || mark_of(now) == mark;
    };
    const auto done = settle::resolve_if(action.session, id, instead, word, as_shown);
    return done ? done->result : settle::MoveResult{id, "waiting", "changed", "", ""};
}

settle::MoveResult decide_without_preview(
    const Action& action,
    std::int64_t id,
    const settle::Override& instead,
    const settle::OperatorWord& word
) {
    if (writes_off(action)) {
        return settle::write_off_quarantined(
            action.session, id, word, {instead.tap_id, instead.volume_ml, instead.keg_id}
        );
    }
    return action.context.request.target.ends_with("retry")
               ? settle::retry_quarantined(action.session, id, word)
               : settle::dismiss_quarantined(action.session, id, word);
}

/// card: the one that paid in the place of the pours' own; may be empty.
Page result_of_deciding(
    const Action& action,
    const std::vector<settle::MoveResult>& results,
    const std::string& card,
    Html more
) {
    const View& view = action.context.view;
    std::vector<std::int64_t> ids;
    for (const settle::MoveResult& result : results) {
        if (result.outcome == "settled") {
            ids.push_back(result.id);
        }
    }
    Charges charges;
    try {
        charges = ids.empty() ? Charges() : read_charges(action.session, ids);
    } catch (const Error&) {
        // The pours are charged by now, and the person has to see that.
        more += paragraph(warning(view.translate("charged.unread")));
    }
    for (auto& [id, charge] : charges) {
        charge.card = card.empty() ? charge.card : card;
    }
    return decided_page(view, results, charges, more);
}

}  // namespace

http::Response replace_lost(Action& action) {
    const settle::OperatorWord word = operator_of(action);
    const auto guest = choose_guest(action);
    if (const auto* choice = std::get_if<Page>(&guest)) {
        action.outcome = "previewed";
        return answer_with(action.context, *choice);
    }
    const bool is_guest = action.context.request.target.ends_with("guest");
    const settle::Replacement replacement{
        action.fields.number("id").value_or(0),
        is_guest ? settle::LostKind::guest : settle::LostKind::keg,
        is_guest ? std::get<std::string>(guest) : action.fields.trimmed("keg")};
    const auto is_as_shown = [&action](const std::vector<settle::Preview>& now) {
        return mark_of_all(now) == action.fields.text("shown");
    };
    const auto previews =
        settle::replace_lost_entry(action.session, replacement, word, is_as_shown);
    if (!is_as_shown(previews)) {
        action.outcome = "previewed";
        return answer_with(action.context, replacement_preview(action, replacement, previews));
    }
    std::vector<settle::MoveResult> results;
    std::ranges::transform(previews, std::back_inserter(results), &settle::Preview::result);
    return answer_with(action.context, result_of_deciding(action, results, "", {}));
}

http::Response decide_on_pours(Action& action) {
    const View& view = action.context.view;
    const std::string& target = action.context.request.target;
    const settle::OperatorWord word = operator_of(action);
    const auto guest = choose_guest(action);
    if (const auto* choice = std::get_if<Page>(&guest)) {
        action.outcome = "previewed";
        return answer_with(action.context, *choice);
    }
    const settle::Override instead = values_instead(action, std::get<std::string>(guest));
    const bool resolves = target.ends_with("resolve");
    const auto marks = shown_charges(action.fields);
    if (resolves && marks.empty()) {
        return preview_charges(action, instead, word);
    }
    std::vector<std::int64_t> ids;
    Html more;
    if (resolves) {
        for (const auto& [id, mark] : marks) {
            ids.push_back(id);
        }
        if (const auto after = action.fields.number("after")) {
            more = form_for_the_rest(action, instead, *after);
        }
    } else {
        ids = chosen_pours(action, instead);
    }
    const MonoTime until = system_clock().now_mono() + longest_deciding;
    std::vector<settle::MoveResult> results;
    for (const std::int64_t id : ids) {
        if (std::ssize(results) == max_decided_at_once || system_clock().now_mono() > until) {
            more = form_for_the_rest(action, instead, id - 1);
            break;
        }
        try {
            results.push_back(
                resolves ? charge_as_shown(action, id, marks.at(id), instead, word)
                         : decide_without_preview(action, id, instead, word)
            );
        } catch (const Error& error) {
            if (results.empty()) {
                throw;
            }
            // The pours before it are charged, and the person has to see that.
            action.outcome = error.code();
            more = error_text(view, error) + form_for_the_rest(action, instead, id - 1);
            break;
        }
    }
    if (action.outcome == "done" &&
        std::ranges::count(results, "waiting", &settle::MoveResult::outcome) > 0) {
        action.outcome = "still_waiting";
    }
    const std::string card = resolves ? instead.card_uid : "";
    return answer_with(action.context, result_of_deciding(action, results, card, more));
}

}  // namespace tapline::page
