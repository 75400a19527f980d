#include "central/db/pg/libpq.hpp"

#include <array>
#include <cstdlib>

#include <poll.h>

#include <libpq-events.h>
#include <libpq-fe.h>

namespace tapline::pg::libpq {

namespace {

using OptionList = std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)>;

/// Calls a libpq function that takes the settings as two arrays.
template <typename Function>
auto call_with(const Settings& settings, Function function) {
    std::vector<const char*> names;
    std::vector<const char*> values;
    for (const auto& [name, value] : settings) {
        names.push_back(name.c_str());
        values.push_back(value.c_str());
    }
    names.push_back(nullptr);
    values.push_back(nullptr);
    return function(names.data(), values.data(), 0);
}

std::string_view error_field(const PGresult* result, int field) {
    const char* text = PQresultErrorField(result, field);
    return text == nullptr ? "" : text;
}

void record_result(Outcome& outcome, PGresult* result) {
    const ExecStatusType status = PQresultStatus(result);
    if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK || status == PGRES_EMPTY_QUERY) {
        outcome.affected_rows = std::strtoll(PQcmdTuples(result), nullptr, 10);
    } else if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH) {
        outcome.copy_started = true;
    } else {
        outcome.error = Diagnostics{
            .message = PQresultErrorMessage(result),
            .sqlstate = std::string(error_field(result, PG_DIAG_SQLSTATE)),
            .source_function = std::string(error_field(result, PG_DIAG_SOURCE_FUNCTION)),
            .has_context = !error_field(result, PG_DIAG_CONTEXT).empty(),
        };
    }
}

/// libpq shows each result to this function before libpqxx gets it. Other events may come after
/// `outcome` is gone, because a result can outlive its connection.
int on_event(PGEventId event, void* details, void* outcome) noexcept {
    if (event == PGEVT_RESULTCREATE) {
        PGresult* result = static_cast<PGEventResultCreate*>(details)->result;
        record_result(*static_cast<Outcome*>(outcome), result);
    }
    return 1;
}

}  // namespace

std::optional<Settings> parse_url(const std::string& url) {
    const OptionList options(PQconninfoParse(url.c_str(), nullptr), PQconninfoFree);
    if (!options) {
        return std::nullopt;
    }
    Settings settings;
    for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
        if (option->val != nullptr) {
            settings.emplace_back(option->keyword, option->val);
        }
    }
    return settings;
}

bool is_keyword(std::string_view name) {
    const auto settings = parse_url(std::string(name) + "=1");
    return settings && !settings->empty() && settings->front().first == name;
}

bool ping(const Settings& settings) {
    return call_with(settings, PQpingParams) == PQPING_OK;
}

std::string unescape_bytea(const std::string& text) {
    std::size_t size = 0;
    const std::unique_ptr<unsigned char, decltype(&PQfreemem)> bytes(
        PQunescapeBytea(reinterpret_cast<const unsigned char*>(text.c_str()), &size), PQfreemem
    );
    if (!bytes) {
        throw std::bad_alloc();
    }
    return {bytes.get(), bytes.get() + size};
}

Handle::Handle(const Settings& settings) : cancel_(nullptr, PQfreeCancel) {
    std::unique_ptr<PGconn, decltype(&PQfinish)> opened(
        call_with(settings, PQconnectdbParams), PQfinish
    );
    if (!opened || PQregisterEventProc(opened.get(), on_event, "tapline", &outcome_) == 0) {
        throw std::bad_alloc();
    }
    if (PQstatus(opened.get()) != CONNECTION_OK) {
        throw connect_error(PQerrorMessage(opened.get()));
    }
    PQsetNoticeReceiver(opened.get(), receive_notice, this);
    cancel_.reset(PQgetCancel(opened.get()));
    connection_ = opened.release();
}

void Handle::receive_notice(void* handle, const PGresult* notice) noexcept {
    Handle& self = *static_cast<Handle*>(handle);
    // See PostgreSQL's syncrep.c. The SQLSTATE, 01000, is that of every warning.
    if (error_field(notice, PG_DIAG_SOURCE_FUNCTION) == "SyncRepWaitForLSN") {
        self.outcome_.standby_wait_canceled = true;
    }
    if (self.notice_handler_) {
        self.notice_handler_({
            .severity = error_field(notice, PG_DIAG_SEVERITY_NONLOCALIZED),
            .message = error_field(notice, PG_DIAG_MESSAGE_PRIMARY),
            .detail = error_field(notice, PG_DIAG_MESSAGE_DETAIL),
            .hint = error_field(notice, PG_DIAG_MESSAGE_HINT),
        });
    }
}

std::string Handle::parameter(const char* name) const {
    const char* value = PQparameterStatus(connection_, name);
    return value == nullptr ? "" : value;
}

Diagnostics Handle::last_error() const {
    return outcome_.error ? *outcome_.error : Diagnostics{.message = PQerrorMessage(connection_)};
}

bool Handle::in_transaction() const noexcept {
    const PGTransactionStatusType status = PQtransactionStatus(connection_);
    return status == PQTRANS_INTRANS || status == PQTRANS_INERROR || status == PQTRANS_ACTIVE;
}

bool Handle::in_failed_transaction() const noexcept {
    return PQtransactionStatus(connection_) == PQTRANS_INERROR;
}

void Handle::commit(const std::function<void()>& while_waiting) {
    constexpr int poll_interval_ms = 1'000;
    clear_outcome();
    if (PQsendQuery(connection_, "COMMIT") == 0) {
        outcome_.error = last_error();
        return;
    }
    while (PQisBusy(connection_) != 0) {
        pollfd readable{PQsocket(connection_), POLLIN, 0};
        if (::poll(&readable, 1, poll_interval_ms) > 0 && PQconsumeInput(connection_) == 0) {
            break;
        }
        if (PQisBusy(connection_) != 0) {
            while_waiting();
        }
    }
    // The first result decides: a connection that breaks after it doesn't undo the commit.
    PGresult* result = PQgetResult(connection_);
    std::optional<Diagnostics> error;
    if (PQresultStatus(result) != PGRES_COMMAND_OK) {
        error = last_error();
    }
    for (; result != nullptr; result = PQgetResult(connection_)) {
        PQclear(result);
    }
    outcome_.error = std::move(error);
}

void Handle::cancel() const noexcept {
    std::array<char, 256> message{};
    if (cancel_) {
        // A failure means that the server is gone, which the session's own thread finds out.
        (void)PQcancel(cancel_.get(), message.data(), static_cast<int>(message.size()));
    }
}

}  // namespace tapline::pg::libpq
