#include "central/db/pg/pipeline.hpp"

#include "central/db/pg/connection.hpp"
#include "common/error.hpp"

namespace tapline::pg {

namespace {

/// libpq writes up to 8 KB at once, and a pipeline must fit into one write. Between its statements
/// no timeout of the server runs, so a client that froze there would keep its locks for ever.
/// A larger statement travels alone, and takes far longer than its round trip.
constexpr std::size_t max_pipeline_bytes = 8'000;

/// An upper bound of its Parse, Bind, Describe and Execute messages.
std::size_t message_bytes(const libpq::Request& request) {
    std::size_t bytes = 48 + request.name_or_sql.size();
    for (const auto& value : request.values) {
        bytes += 4 + (value ? value->size() : 0);
    }
    return bytes;
}

}  // namespace

std::shared_ptr<QueuedStatement> Connection::enqueue(libpq::Request request) {
    std::size_t bytes = message_bytes(request);
    for (const auto& queued : queue_) {
        bytes += message_bytes(queued->request);
    }
    if (bytes > max_pipeline_bytes) {
        flush();
    }
    auto statement = std::make_shared<QueuedStatement>();
    statement->request = std::move(request);
    statement->number = ++statement_count_;
    return queue_.emplace_back(std::move(statement));
}

void Connection::flush() {
    if (queue_.empty()) {
        return;
    }
    const auto sent = std::exchange(queue_, {});
    std::vector<const libpq::Request*> requests;
    requests.reserve(sent.size());
    for (const auto& statement : sent) {
        requests.push_back(&statement->request);
    }
    std::vector<libpq::ResultPtr> results;
    guarded([&] {
        results = handle_->run_pipeline(requests);
        if (handle_->outcome().pipeline_broken) {
            close();
        }
    });
    // A failed check may be the cause of a later statement's error, so it comes first.
    for (std::size_t i = 0; i < results.size(); ++i) {
        const Result& result = sent[i]->result.emplace(std::move(results[i]));
        for (const auto& check : sent[i]->checks) {
            check(result);
        }
    }
    if (handle_->outcome().error) {
        throw failure();
    }
}

Result Pending::get() const {
    if (!statement_) {
        return {};
    }
    if (!statement_->result) {
        connection_->flush();
    }
    TAPLINE_CHECK(statement_->result.has_value());
    return *statement_->result;
}

Result Pending::get_current() const {
    if (!statement_ || statement_->number == connection_->statement_count()) {
        return get();
    }
    return Pending(connection_, connection_->enqueue(statement_->request)).get();
}

void Pending::then(std::function<void(const Result&)> check) const {
    if (statement_ && !statement_->result) {
        statement_->checks.push_back(std::move(check));
    } else {
        check(get());
    }
}

Pending enqueue_prepared(Session& session, const Statement& statement, const Params& params) {
    const auto& connection = session.connection();
    const bool may_wait = session.in_transaction();
    libpq::Request request{connection->prepare(statement.name, statement.sql)};
    request.values.reserve(params.values().size());
    for (const char* value : params.values()) {
        value == nullptr ? request.values.emplace_back() : request.values.emplace_back(value);
    }
    Pending pending(connection, connection->enqueue(std::move(request)));
    if (!may_wait) {
        connection->flush();
    }
    return pending;
}

void flush(Session& session) {
    session.connection()->flush();
}

Pending last_queued(Session& session) {
    const auto& queue = session.connection()->queue();
    return queue.empty() ? Pending() : Pending(session.connection(), queue.back());
}

}  // namespace tapline::pg
