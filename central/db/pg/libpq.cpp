#include "central/db/pg/libpq.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <future>
#include <thread>

#include <fcntl.h>
#include <sys/socket.h>

#include <libpq-events.h>
#include <libpq-fe.h>

#include "common/system/periodic_task.hpp"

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

/// Only an existing PGconn takes a notice receiver, and only the blocking calls keep
/// connect_timeout for each address. So this begins a connection, and lets PQreset replace it.
PGconn* connect_quietly(const Settings& settings) {
    PGconn* connection = call_with(settings, PQconnectStartParams);
    if (PQstatus(connection) != CONNECTION_BAD) {
        PQsetNoticeReceiver(
            connection, [](void*, const PGresult*) {}, nullptr
        );
        PQreset(connection);
    }
    return connection;
}

std::string_view error_field(const PGresult* result, int field) {
    const char* text = PQresultErrorField(result, field);
    return text == nullptr ? "" : text;
}

bool is_success(ExecStatusType status) {
    return status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK || status == PGRES_EMPTY_QUERY;
}

bool send_request(PGconn* connection, const Request& request) {
    std::vector<const char*> values;
    values.reserve(request.values.size());
    for (const auto& value : request.values) {
        values.push_back(value ? value->c_str() : nullptr);
    }
    const char* text = request.name_or_sql.c_str();
    const int count = static_cast<int>(values.size());
    const int sent =
        request.prepared
            ? PQsendQueryPrepared(connection, text, count, values.data(), nullptr, nullptr, 0)
            : PQsendQueryParams(
                  connection, text, count, nullptr, values.data(), nullptr, nullptr, 0
              );
    return sent == 1;
}

void record_result(Outcome& outcome, PGresult* result) {
    const ExecStatusType status = PQresultStatus(result);
    if (is_success(status)) {
        outcome.last_result = result;
    } else if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH) {
        outcome.copy_started = true;
    } else if (status != PGRES_PIPELINE_SYNC && status != PGRES_PIPELINE_ABORTED) {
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
    if (event == PGEVT_RESULTCREATE && !static_cast<Outcome*>(outcome)->paused) {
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

bool responds(const Settings& settings) {
    return call_with(settings, PQpingParams) != PQPING_NO_RESPONSE;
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

int row_count(const PGresult* result) noexcept {
    return PQntuples(result);
}

int column_count(const PGresult* result) noexcept {
    return PQnfields(result);
}

std::int64_t affected_rows(const PGresult* result) noexcept {
    // PQcmdTuples only reads.
    return std::strtoll(PQcmdTuples(const_cast<PGresult*>(result)), nullptr, 10);
}

std::string_view column_name(const PGresult* result, int column) noexcept {
    return PQfname(result, column);
}

bool is_bytea(const PGresult* result, int column) noexcept {
    constexpr Oid bytea_oid = 17;
    return PQftype(result, column) == bytea_oid;
}

std::optional<std::string_view> cell(const PGresult* result, int row, int column) noexcept {
    const auto size = static_cast<std::size_t>(PQgetlength(result, row, column));
    if (size == 0 && PQgetisnull(result, row, column) == 1) {
        return std::nullopt;
    }
    return std::string_view(PQgetvalue(result, row, column), size);
}

Handle::Handle(Settings settings, bool quiet)
    : settings_(std::move(settings)),
      owned_(
          quiet ? connect_quietly(settings_) : call_with(settings_, PQconnectdbParams), PQfinish
      ),
      connection_(owned_.get()) {
    if (!owned_ || PQregisterEventProc(connection_, on_event, "tapline", &outcome_) == 0) {
        throw std::bad_alloc();
    }
    if (!is_open()) {
        return;
    }
    PQsetNoticeReceiver(connection_, receive_notice, this);
    cancel_.reset(PQgetCancel(connection_), PQfreeCancel);
    socket_.reset(::fcntl(PQsocket(connection_), F_DUPFD_CLOEXEC, 0));
    if (!socket_) {
        throw connect_error("this process has too many open files");
    }
}

void Handle::receive_notice(void* handle, const PGresult* notice) noexcept {
    Handle& self = *static_cast<Handle*>(handle);
    if (self.outcome_.paused) {
        return;
    }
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

bool Handle::is_open() const noexcept {
    const std::lock_guard lock(mutex_);
    return PQstatus(connection_) == CONNECTION_OK;
}

bool Handle::in_transaction() const noexcept {
    const std::lock_guard lock(mutex_);
    const PGTransactionStatusType status = PQtransactionStatus(connection_);
    return status == PQTRANS_INTRANS || status == PQTRANS_INERROR || status == PQTRANS_ACTIVE;
}

bool Handle::in_failed_transaction() const noexcept {
    const std::lock_guard lock(mutex_);
    return PQtransactionStatus(connection_) == PQTRANS_INERROR;
}

void Handle::commit() {
    if (PQsendQuery(connection_, "COMMIT") == 0) {
        outcome_.error = last_error();
        return;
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

std::vector<ResultPtr> Handle::run_pipeline(const std::vector<const Request*>& requests) {
    const auto send = [this](const Request* request) {
        return send_request(connection_, *request);
    };
    const auto next_result = [this] { return ResultPtr(PQgetResult(connection_), PQclear); };
    bool intact = is_open() && PQenterPipelineMode(connection_) == 1 &&
                  std::all_of(requests.begin(), requests.end(), send) &&
                  PQpipelineSync(connection_) == 1;
    std::vector<ResultPtr> results;
    std::optional<Diagnostics> error;
    for (std::size_t i = 0; intact && i < requests.size(); ++i) {
        const ResultPtr result = next_result();
        if (!error && is_success(PQresultStatus(result.get()))) {
            results.push_back(result);
        } else if (!error) {
            error = last_error();
        }
        // A null result ends each statement's answer.
        intact = result && is_open() && !next_result();
    }
    intact = intact && PQresultStatus(next_result().get()) == PGRES_PIPELINE_SYNC &&
             PQexitPipelineMode(connection_) == 1;
    if (!intact && !error) {
        error = last_error();
    }
    outcome_.error = std::move(error);
    outcome_.pipeline_broken = !intact;
    return results;
}

std::vector<std::string> Handle::query_row(
    const std::string& sql, std::optional<std::chrono::milliseconds> limit
) {
    std::optional<PeriodicTask> timer;
    if (limit) {
        timer.emplace(*limit, [this] { shut_down(); });
    }
    outcome_.paused = true;
    const std::unique_ptr<PGresult, decltype(&PQclear)> result(
        PQexec(connection_, sql.c_str()), PQclear
    );
    outcome_.paused = false;
    std::vector<std::string> row;
    for (int i = 0; PQntuples(result.get()) == 1 && i < PQnfields(result.get()); ++i) {
        row.emplace_back(PQgetvalue(result.get(), 0, i));
    }
    return row;
}

// PQcancel waits for the server without a limit, so it gets a thread that can be left behind.
void Handle::cancel() const noexcept {
    constexpr std::chrono::seconds limit{3};
    try {
        std::packaged_task<void()> request([cancel = cancel_] {
            std::array<char, 256> message{};
            // A failure means that the server is gone, which the session's own thread finds out.
            (void)PQcancel(cancel.get(), message.data(), static_cast<int>(message.size()));
        });
        const auto sent = request.get_future();
        std::thread(std::move(request)).detach();
        sent.wait_for(limit);
    } catch (const std::exception&) {
        shut_down();  // Without a thread, this still ends the call.
    }
}

void Handle::shut_down() const noexcept {
    ::shutdown(socket_.get(), SHUT_RDWR);
}

}  // namespace tapline::pg::libpq
