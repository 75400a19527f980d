// The form that says what is on a tap.
#include "central/ingest/pours/kegs.hpp"
#include "central/web/forms/handlers.hpp"
#include "central/web/forms/read_labels.hpp"

namespace tapline::page {

http::Response change_keg(Action& action) {
    const Fields& fields = action.fields;
    const View& view = action.context.view;
    const std::string what = fields.text("as");
    const pours::KegRequest request{
        what == "correct"  ? pours::KegAction::correct
        : what == "remove" ? pours::KegAction::remove
                           : pours::KegAction::tap,
        whole_number("tap", fields.trimmed("tap"), 0, INT32_MAX),
        fields.trimmed("beer"),
        fields.trimmed("size"),
        fields.trimmed("left"),
        view.translate.units};
    const pours::Store store = store_for(view, action.session);
    pg::Transaction transaction(action.session);
    pours::change_keg(action.session, store.rules(), request);
    transaction.commit();
    return redirect_to("/kegs");
}

}  // namespace tapline::page
