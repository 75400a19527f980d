// The forms that retry, resolve, write off and dismiss pours in quarantine. Blocking.
#include "central/ingest/actions/quarantine_actions.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/web/data/read.hpp"
#include "central/web/forms/handlers.hpp"
#include "central/web/forms/read_labels.hpp"
#include "central/web/views/views.hpp"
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

/// "retry", "resolve", "write-off" or "dismiss".
std::string command_of(const Action& action) {
    const std::string& target = action.context.request.target;
    return target.substr(target.rfind('/') + 1);
}

actions::Decision decision_of(const Action& action, const std::string& guest_id) {
    using enum actions::Verdict;
    const std::string command = command_of(action);
    actions::Decision decision{
        command == "resolve"     ? resolve
        : command == "write-off" ? write_off
        : command == "dismiss"   ? dismiss
                                 : retry,
        operator_of(action)};
    settle::Override& instead = decision.instead;
    if (action.fields.text("candidate").empty()) {
        instead.given.guest_id = guest_id;
        instead.given.price_cents_per_liter = cents_field(action, "price");
    } else {
        instead.given = actions::find_candidate(
            action.session,
            action.fields.number("id").value_or(0),
            decision,
            action.fields.text("candidate")
        );
    }
    instead.card_uid = action.fields.trimmed("card");
    instead.tap_id = action.fields.number("tap", INT32_MAX);
    instead.volume_ml = volume_field_ml(action);
    instead.keg_id = action.fields.trimmed("keg");
    instead.separate = !action.fields.text("separate").empty();
    return decision;
}

/// One more than max_decided_at_once if there are more.
std::vector<std::int64_t> chosen_pours(const Action& action, const actions::Decision& decision) {
    if (const auto id = action.fields.number("id")) {
        return {*id};
    }
    settle::QuarantineFilter filter;
    filter.code = action.fields.text("code");
    filter.after_id = action.fields.number("after").value_or(0);
    filter.limit = max_decided_at_once + 1;
    const std::int64_t through = action.fields.number("through").value_or(0);
    return actions::select_alike(action.session, filter, through, decision);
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
        hidden("guest", is_guest ? key : "") + hidden("shown", actions::mark_of(previews));
    const Html next = paragraph(view.translate("lost.will_name", {name})) +
                      repeated_form(action, fields, view.translate("lost.confirm"));
    return preview_page(view, previews, labels_of_previews(action, previews), next);
}

/// A mistyped card or volume is easily overlooked, so the person first sees who would pay how much.
http::Response preview_charges(Action& action, const actions::Decision& decision) {
    const settle::Override& instead = decision.instead;
    const View& view = action.context.view;
    const MonoTime until = system_clock().now_mono() + longest_deciding;
    std::vector<settle::Preview> previews;
    std::string shown;
    Html next;
    Html rest;
    for (const std::int64_t id : chosen_pours(action, decision)) {
        if (std::ssize(previews) == max_previewed || system_clock().now_mono() > until) {
            next = form_for_the_rest(action, instead, id - 1);
            rest = hidden("after", id - 1);
            break;
        }
        previews.push_back(actions::preview(action.session, id, decision));
        if (previews.back().result.outcome != "waiting") {
            shown += fmt::format("{}-{}.", id, actions::mark_of(previews.back()));
        }
    }
    if (!shown.empty()) {
        next = (rest.empty() ? rest : paragraph(view.translate("preview.rest"))) +
               repeated_form(
                   action,
                   rest + hidden("guest", instead.given.guest_id) + hidden("shown", shown),
                   view.translate(
                       command_of(action) == "resolve" ? "preview.confirm"
                                                       : "decide." + command_of(action)
                   )
               );
    }
    const Labels labels = labels_of_previews(action, previews);
    if (next.empty() && !previews.empty()) {
        next = resolve_again_form(view, action.fields, previews.front().result.code, labels);
    }
    action.outcome = "previewed";
    return answer_with(action.context, preview_page(view, previews, labels, next));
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
    Labels labels;
    try {
        charges = ids.empty() ? Charges() : read_charges(action.session, ids);
        std::vector<std::string> guests;
        for (const auto& [id, charge] : charges) {
            guests.push_back(charge.guest);
        }
        labels = guests.empty() ? Labels() : read_labels(view, action.session, guests, {});
    } catch (const Error&) {
        // The pours are charged by now, and the person has to see that.
        more += paragraph(warning(view.translate("charged.unread")));
    }
    for (auto& [id, charge] : charges) {
        charge.card = card.empty() ? charge.card : card;
    }
    return decided_page(view, results, charges, labels, more);
}

}  // namespace

http::Response replace_lost(Action& action) {
    const settle::OperatorWord word = operator_of(action);
    const auto guest = choose_guest(action);
    if (!guest) {
        action.outcome = "previewed";
        return answer_with(action.context, guest.error());
    }
    const bool is_guest = action.context.request.target.ends_with("guest");
    const settle::Replacement replacement{
        action.fields.number("id").value_or(0),
        is_guest ? settle::LostKind::guest : settle::LostKind::keg,
        is_guest ? *guest : action.fields.trimmed("keg")};
    const std::string shown = action.fields.text("shown");
    const auto previews = actions::replace_lost(action.session, replacement, word, shown);
    if (actions::mark_of(previews) != shown) {
        action.outcome = "previewed";
        return answer_with(action.context, replacement_preview(action, replacement, previews));
    }
    std::vector<settle::MoveResult> results;
    std::ranges::transform(previews, std::back_inserter(results), &settle::Preview::result);
    return answer_with(action.context, result_of_deciding(action, results, "", {}));
}

http::Response decide_on_pours(Action& action) {
    const View& view = action.context.view;
    const auto guest = choose_guest(action);
    if (!guest) {
        action.outcome = "previewed";
        return answer_with(action.context, guest.error());
    }
    const actions::Decision decision = decision_of(action, *guest);
    const settle::Override& instead = decision.instead;
    const bool is_final = decision.verdict != actions::Verdict::retry;
    const auto marks = shown_charges(action.fields);
    if (is_final && marks.empty()) {
        return preview_charges(action, decision);
    }
    std::vector<std::int64_t> ids;
    Html more;
    if (is_final) {
        for (const auto& [id, mark] : marks) {
            ids.push_back(id);
        }
        if (const auto after = action.fields.number("after")) {
            more = form_for_the_rest(action, instead, *after);
        }
    } else {
        ids = chosen_pours(action, decision);
    }
    const MonoTime until = system_clock().now_mono() + longest_deciding;
    std::vector<settle::MoveResult> results;
    for (const std::int64_t id : ids) {
        if (std::ssize(results) == max_decided_at_once || system_clock().now_mono() > until) {
            more = form_for_the_rest(action, instead, id - 1);
            break;
        }
        try {
            const auto shown = is_final ? std::optional(marks.at(id)) : std::nullopt;
            results.push_back(actions::decide(action.session, id, decision, shown));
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
    const std::string card = is_final ? instead.card_uid : "";
    return answer_with(action.context, result_of_deciding(action, results, card, more));
}

}  // namespace tapline::page
