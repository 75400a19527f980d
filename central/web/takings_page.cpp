#include "central/web/takings_page.hpp"

#include <algorithm>

#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/pours/takings_csv.hpp"
#include "central/web/charge_pages.hpp"
#include "central/web/data/read.hpp"
#include "central/web/forms/read_labels.hpp"
#include "central/web/text/search_input.hpp"
#include "central/web/views/view_takings.hpp"
#include "central/web/views/views.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

pours::TakingsReport read_requested_takings(const Fields& query, pg::Session& session) {
    pours::TakingsRequest request;
    request.from = day_in_english(query.trimmed("from"));
    // The form sends `until`; people who type the address may write `to`.
    request.until = day_in_english(query.trimmed(query.has("until") ? "until" : "to"));
    request.bar = selected_bar(query);
    request.by = selected_interval(query);
    try {
        return pours::read_takings(session, request);
    } catch (const Error& error) {
        if (error.code() == "canceled") {
            throw Error(
                ErrorKind::usage, "takings_timeout", error.what(), "choose a shorter period"
            );
        }
        throw;
    }
}

http::Response download_pours(RequestContext& context, pg::Session& session) {
    const auto csv = std::make_shared<pours::PoursCsv>(begin_pours_csv(context.view, session));
    const auto next_lines = [csv, view = context.view](pg::Session& reader) {
        return local_csv(view, csv->next_lines(store_for(view, reader)));
    };
    http::Response response = csv_download("pours", next_lines(session));
    if (!csv->is_done()) {
        context.more_body = next_lines;
    }
    return response;
}

}  // namespace

bool asks_for_takings(std::string_view target) {
    const std::string_view path = take_until(target, '?');
    // Somebody who adds a period to this address must not get yesterday's figures instead.
    if (path == "/yesterday.csv") {
        return std::ranges::any_of(split_at(target, '&'), [](const std::string& field) {
            return field.starts_with("from=") || field.starts_with("until=") ||
                   field.starts_with("to=");
        });
    }
    return path == "/takings" || path == "/takings.csv" || path == "/pours.csv";
}

http::Response answer_takings(RequestContext& context, pg::Session& session) {
    View& view = context.view;
    if (view.path == "/pours.csv") {
        return download_pours(context, session);
    }
    if (view.path.ends_with(".csv")) {
        const pours::TakingsReport report = read_requested_takings(view.query, session);
        return csv_download(
            joined({"takings", report.from, report.until}, "-"),
            local_csv(view, pours::takings_csv(report))
        );
    }
    view.now = read_now(session);
    try {
        return answer_with(
            context, takings_page(view, read_requested_takings(view.query, session))
        );
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::usage) {
            throw;
        }
        const Page again =
            takings_error_page(view, fleet::bar_names(session), error_text(view, error));
        return answer_with(context, again, status_of(error));
    }
}

}  // namespace tapline::page
