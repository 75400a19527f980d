// The forms that approve and reject a production change. Blocking.
#include <algorithm>

#include "central/ops/change/approve.hpp"
#include "central/ops/plan/shared_lock.hpp"
#include "central/web/data/changes.hpp"
#include "central/web/forms/handlers.hpp"

namespace tapline::page {

namespace {

change::LockRequest lock_request(const Action& action, const char* verb) {
    const Options& options = action.context.options;
    const auto connect = [&options] {
        return pg::ConnectOptions{options.settings.database_url, "tapline page"};
    };
    return {connect, options.change.directory, verb, action.who()};
}

/// Call it before the lock, which would create the directory on a central that has only copies.
ChangeDetails fetch_change(const Action& action, const change::LockRequest& request) {
    const std::string& directory = action.context.options.change.directory;
    change::sync_records(request.connect, directory);
    auto found = read_change(action.session, directory, action.fields.text("id"));
    if (!found.first.here) {
        refuse("not_found");
    }
    return std::move(found.second);
}

change::Record open_reviewed_record(const Action& action) {
    change::Record record(
        action.context.options.change.directory,
        action.fields.text("id"),
        {action.who(), action.context.request.peer.address}
    );
    if (change::fold(record).planned().digest != action.fields.text("plan")) {
        refuse("other_plan");
    }
    return record;
}

}  // namespace

http::Response approve_change(Action& action) {
    const change::Settings& settings = action.context.options.change;
    const std::string role = action.fields.text("as");
    if (role == "author" || !std::ranges::contains(change::roles, role)) {
        refuse("not_found");
    }
    change::LockRequest request = lock_request(action, "approve");
    request.allow_unshared = true;
    if (fetch_change(action, request).clipped) {
        refuse("clipped");
    }
    const change::SharedLock lock(request);
    change::Record record = open_reviewed_record(action);
    const change::Change found = change::fold(record);
    if (found.is_stopped_by_rehearsal()) {
        refuse("rehearsal_failed");
    }
    change::check_approval(found, role, action.who(), settings);
    change::approve(record, found, role);
    return redirect_to("/change?id=" + url_encoded(found.id) + "#approvals");
}

http::Response reject_change(Action& action) {
    // It needs the shared records, or else another central could still run the change.
    const change::LockRequest request = lock_request(action, "reject");
    fetch_change(action, request);
    const change::SharedLock lock(request);
    change::Record record = open_reviewed_record(action);
    change::reject(action.session, record, action.fields.text("comment"));
    return redirect_to("/change?id=" + url_encoded(record.id()));
}

}  // namespace tapline::page
