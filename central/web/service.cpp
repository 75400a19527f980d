#include "central/web/service.hpp"

#include <atomic>
#include <mutex>
#include <thread>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>

#include "central/db/access/current_schema.hpp"
#include "central/ingest/gateway/server.hpp"
#include "central/ops/plan/record_sync.hpp"
#include "central/web/data/changes.hpp"
#include "central/web/data/exports.hpp"
#include "central/web/data/read.hpp"
#include "central/web/forms/actions.hpp"
#include "central/web/pages.hpp"
#include "central/web/takings_page.hpp"
#include "central/web/text/base_path.hpp"
#include "central/web/views/views.hpp"
#include "common/log.hpp"
#include "common/net/run_on.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace tapline::page {

namespace {

namespace asio = boost::asio;

constexpr int max_waiting = 32;
constexpr std::size_t max_browser_connections = 256;
constexpr std::size_t max_connections_of_address = 64;
constexpr std::size_t max_form_bytes = std::size_t{8} * 1024;
constexpr std::chrono::seconds upkeep_pause{30};

// One process and no compiler for each statement: either would cost more than it saves. The page
// reads recent rows, which are in memory, so looking them up beats scanning a year of pours.
constexpr const char* reading_sql =
    "SET default_transaction_read_only = on; SET statement_timeout = '2s'; SET lock_timeout = "
    "'200ms';"
    " SET max_parallel_workers_per_gather = 0; SET jit = off; SET work_mem = '16MB';"
    " SET random_page_cost = 1.1";
// A report may scan a year of pours, but it leaves the other cores to settling.
constexpr const char* reporting_sql =
    "SET default_transaction_read_only = on; SET statement_timeout = '60s';"
    " SET lock_timeout = '200ms'; SET max_parallel_workers_per_gather = 0; SET jit = off;"
    " SET work_mem = '16MB'";
constexpr const char* acting_sql =
    "SET statement_timeout = '10s'; SET lock_timeout = '2s'; SET synchronous_commit = on";
constexpr std::string_view set_zone_sql = "SELECT set_config('TimeZone', $1, false)";
// PostgreSQL reads Etc/GMT+1 and UTC+1 as west of Greenwich, which nobody means.
constexpr std::string_view known_zone_sql =
    "SELECT FROM pg_timezone_names WHERE name = $1 AND name !~ '[+-][0-9]'";
constexpr std::string_view has_rights_sql = R"sql(
SELECT current_user, CASE WHEN has_schema_privilege('tapline', 'USAGE')
    THEN has_table_privilege('tapline.page_account', 'SELECT') ELSE false END
)sql";

pg::ConnectOptions connect_options(const Settings& settings) {
    pg::ConnectOptions options;
    options.url = settings.database_url;
    options.application_name = "tapline page";
    return options;
}

/// A database session that connects again after a failover or a restore.
class KeptSession {
  public:
    KeptSession(const Settings& settings, const char* setup_sql, std::string zone)
        : connect_(connect_options(settings)), setup_sql_(setup_sql), zone_(std::move(zone)) {}

    pg::Session& get() {
        if (!session_ || !session_->is_alive()) {
            drop();
            pg::Session fresh(connect_);
            fresh.run(setup_sql_);
            fresh.query(set_zone_sql, zone_);
            const std::lock_guard lock(mutex_);
            session_ = std::move(fresh);
        }
        return *session_;
    }

    void drop() {
        const std::lock_guard lock(mutex_);
        session_.reset();
    }

    /// Stops the running statement. It is the only member that another thread may call.
    void cancel() {
        const std::lock_guard lock(mutex_);
        if (session_) {
            session_->cancel();
        }
    }

  private:
    std::mutex mutex_;  ///< keeps the session from being replaced during cancel()
    pg::ConnectOptions connect_;
    const char* setup_sql_;
    std::string zone_;
    std::optional<pg::Session> session_;
};

/// A thread with a database session and options that only it uses.
class Worker {
  public:
    Worker(Options of_page, const char* setup_sql, std::string zone)
        : options(std::move(of_page)), session_(options.settings, setup_sql, std::move(zone)) {}

    pg::Session& session() { return session_.get(); }

    void cancel() { session_.cancel(); }

    /// An error ends one request or one round of upkeep, never the process that settles.
    std::optional<Error> attempt(const std::function<void()>& work) {
        std::optional<Error> failure;
        try {
            work();
        } catch (const Error& error) {
            failure = error;
        } catch (const std::exception& other) {
            failure.emplace(ErrorKind::bug, "internal", other.what(), "report it");
        }
        if (failure && failure->kind() != ErrorKind::usage &&
            failure->kind() != ErrorKind::refused) {
            spdlog::warn("page: {}", printable_message(failure->what()));
            session_.drop();
        }
        return failure;
    }

    /// Work that nobody waits for; it is left out while the queue is full.
    void later(std::function<void()> work) {
        if (waiting < max_waiting) {
            ++waiting;
            asio::post(thread, [this, job = std::move(work)] {
                attempt(job);
                --waiting;
            });
        }
    }

    Options options;
    std::atomic<int> waiting = 0;
    asio::thread_pool thread{1};

  private:
    KeptSession session_;
};

gateway::ServerOptions server_options(const Options& options) {
    gateway::ServerOptions made;
    made.address = options.host;
    made.port = options.port;
    made.option = "--page";
    made.max_connections = made.max_connections_per_device = max_browser_connections;
    // Behind a proxy everybody has the same address.
    if (options.settings.url.empty()) {
        made.max_connections_per_address = max_connections_of_address;
    }
    made.max_body_bytes = made.max_stranger_body_bytes = max_form_bytes;
    made.oversized_response = [&options] {
        const http::Request request;
        http::Response response =
            answer_with(RequestContext(options, request), Error(ErrorKind::usage, "too_large", ""));
        add_base_path(base_path(options.settings.url), response);
        response.status = 413;
        return response;
    };
    // A proxy with OpenID Connect passes its tokens and claims along.
    made.max_header_bytes = std::size_t{32} * 1024;
    if (!options.tls_key.empty()) {
        made.tls = gateway::ServerTls{options.tls_key, options.tls_chain, options.proxy_roots};
    }
    return made;
}

Error busy() {
    return {ErrorKind::unreachable, "busy", "too many requests wait", "try again"};
}

void check_database(const Settings& settings) {
    pg::Session session(connect_options(settings));
    access::require_current_schema(session);
    // The gateway's role passes that check too.
    if (const pg::Result rights = session.run(has_rights_sql); !rights[0].boolean(1)) {
        throw Error(
            ErrorKind::refused,
            "missing_grants",
            fmt::format("the role {} may not read the page's tables", rights[0].text(0)),
            "give the page a role of its own with `tapline-central grants --page-role ROLE`, and "
            "name it in database_url under [page] (docs/reference/page.md)"
        );
    }
    require_zone(session, settings);
}

}  // namespace

void require_zone(pg::Session& session, const Settings& settings) {
    const std::string& zone = settings.zone;
    if (zone != "UTC" && session.query(known_zone_sql, zone).empty()) {
        throw Error(
            ErrorKind::usage,
            "bad_zone",
            fmt::format(
                "{}: zone under [page]: '{}' isn't the name of a time zone",
                settings.file,
                printable(zone)
            ),
            "use a time zone name such as Europe/Berlin"
        );
    }
}

class Service::Impl {
  public:
    explicit Impl(Options options)
        : options_(std::move(options)),
          server_(io_.get_executor(), server_options(options_), [this](http::Request request) {
              return handle(std::move(request));
          }) {
        asio::co_spawn(io_, server_.run(), [](const std::exception_ptr& failure) {
            if (failure) {
                std::rethrow_exception(failure);
            }
        });
        reader_.later([this] { pages_.preload(reader_.session()); });
        run_maintenance();
        spdlog::info(
            "the page listens on {}:{}{}",
            options_.host,
            server_.port(),
            options_.tls_key.empty() ? "" : " with TLS"
        );
        thread_ = std::thread([this] { run(); });
    }

    // NOLINTNEXTLINE(bugprone-exception-escape): if the threads can't stop, terminating is right.
    ~Impl() {
        stopping_ = true;
        reporter_.cancel();  // A long report must not delay a restart.
        asio::post(io_, [this] {
            timer_.cancel();
            server_.stop();
        });
        thread_.join();
        // Requests are answered by now, and upkeep can wait for the next start.
        for (Worker* worker : {&reader_, &reporter_, &actor_}) {
            worker->thread.stop();
            worker->thread.join();
        }
    }

    metrics::PageFigures gauges() const {
        const std::lock_guard lock(mutex_);
        return gauges_;
    }

    void use_fleet(const RowHash& root, const std::string& url, When ends) {
        asio::post(actor_.thread, [this, root, url] {
            actor_.options.fleet_root = root;
            actor_.options.fleet_url = url;
        });
        asio::post(reader_.thread, [this, ends] { reader_.options.fleet_certificate_ends = ends; });
    }

    void use_certificate(const std::string& key, const std::string& chain) {
        asio::post(io_, [this, key, chain] { server_.use({key, chain, options_.proxy_roots}); });
    }

  private:
    void run() {
        while (!io_.stopped()) {
            try {
                io_.run();
            } catch (const std::exception& failure) {
                spdlog::error("page: a connection failed: {}", printable_message(failure.what()));
            }
        }
    }

    asio::awaitable<http::Response> handle(http::Request request) {
        const std::string_view base = base_path(options_.settings.url);
        request.target = strip_base_path(base, request.target);
        http::Response response = co_await dispatch(std::move(request));
        add_base_path(base, response);
        co_return response;
    }

    asio::awaitable<http::Response> dispatch(http::Request request) {
        const bool acts = request.method == "POST";
        if (!acts && request.method != "GET" && request.method != "HEAD") {
            http::Response refused = answer_with("text/plain", "Use GET or POST.\n", 405);
            refused.headers.push_back(http::Header{"Allow", "GET, HEAD, POST"});
            co_return refused;
        }
        Worker& worker = acts ? actor_ : asks_for_takings(request.target) ? reporter_ : reader_;
        if (worker.waiting >= max_waiting) {
            co_return answer_with(RequestContext(options_, request), busy());
        }
        ++worker.waiting;
        std::optional<RefusedForm> refused;
        auto job = [this, &worker, &request, &refused] { return answer(worker, request, refused); };
        http::Response response = co_await run_on(worker.thread.get_executor(), std::move(job));
        if (refused && reader_.waiting < max_waiting) {
            ++reader_.waiting;
            auto again = [this, &request, &refused] { return show_again(request, *refused); };
            std::optional<http::Response> page =
                co_await run_on(reader_.thread.get_executor(), std::move(again));
            response = page.value_or(response);
        }
        co_return response;
    }

    std::optional<http::Response> show_again(http::Request request, const RefusedForm& refused) {
        --reader_.waiting;
        request.target = refused.page;
        RequestContext context(reader_.options, request);
        context.view.refused = refused;
        std::optional<http::Response> response;
        reader_.attempt([&] {
            response = show(reader_, context);
            response->status = refused.status;
            std::erase_if(response->headers, [](const http::Header& header) {
                return header.name == "Refresh";
            });
        });
        return response;
    }

    http::Response answer(
        Worker& worker, const http::Request& request, std::optional<RefusedForm>& refused
    ) {
        --worker.waiting;
        RequestContext context(worker.options, request);
        http::Response response;
        const auto work = [&] {
            response = &worker == &actor_ ? act(context, refused) : show(worker, context);
        };
        const std::optional<Error> failure = stopping_ ? busy() : worker.attempt(work);
        if (!failure) {
            response.rest = context.more_body ? body_source(worker, context.more_body) : nullptr;
            return response;
        }
        if (failure->kind() == ErrorKind::refused && failure->code() != "not_found") {
            spdlog::warn(
                "page: {} from {}: {}",
                printable(context.view.path),
                request.peer.address,
                failure->code()
            );
        }
        return answer_with(context, *failure);
    }

    /// Each piece is a job of its own, so that a slow reader keeps no other report waiting.
    std::shared_ptr<http::BodySource> body_source(
        Worker& worker, const std::function<std::string(pg::Session&)>& more
    ) {
        auto job = [this, &worker, more] {
            std::optional<std::string> piece;
            if (!stopping_) {
                worker.attempt([&] { piece = more(worker.session()); });
            }
            return piece;
        };
        auto source = std::make_shared<http::BodySource>();
        source->next = [&worker, job] { return run_on(worker.thread.get_executor(), job); };
        return source;
    }

    /// Tabs follow the last reading of the start page, so that they cost no query.
    void prepare_view(View& view, pg::Session& session) {
        view.translate.only_records = !shows_money(session);
        const std::lock_guard lock(mutex_);
        view.empty_tabs = empty_tabs_;
    }

    http::Response show(Worker& worker, RequestContext& context) {
        if (auto ready = Pages::answer_at_once(context)) {
            return std::move(*ready);
        }
        pg::Session& session = worker.session();
        identify(context, session);
        if (!context.view.admitted) {
            return answer_with(context, login_page(context.view, context.request.target, {}), 403);
        }
        prepare_view(context.view, session);
        if (&worker == &reporter_) {
            return answer_takings(context, session);
        }
        http::Response response = pages_.answer(context, session);
        {
            const std::lock_guard lock(mutex_);
            empty_tabs_ = context.view.empty_tabs;
        }
        // The metrics must not contradict a start page that has just been shown.
        if (options_.gauges && context.view.path == "/") {
            publish_gauges(pages_.last_snapshot());
        }
        return response;
    }

    /// A dashboard must not take old levels for current ones.
    void refresh_gauges() {
        try {
            publish_gauges(pages_.background_snapshot(reader_.session()));
        } catch (const Error&) {
            const std::lock_guard lock(mutex_);
            gauges_.taps_json.clear();
            throw;
        }
    }

    void publish_gauges(const Snapshot& snapshot) {
        metrics::PageFigures fresh{
            gauges_of(snapshot.dashboard, snapshot.findings), taps_json(snapshot.dashboard)};
        const std::lock_guard lock(mutex_);
        std::swap(gauges_, fresh);
    }

    http::Response act(RequestContext& context, std::optional<RefusedForm>& refused) {
        prepare_view(context.view, actor_.session());
        Actions::Answer done = actions_.answer(context, actor_.session());
        if (done.acted) {
            asio::post(reader_.thread, [this] { pages_.forget(); });
            share_changes();
        }
        refused = std::move(done.refused);
        return std::move(done.response);
    }

    /// It only saves time, so the page does without it where connections are scarce.
    pg::Session* second_session() {
        try {
            return &second_reader_.get();
        } catch (const Error& failure) {
            spdlog::debug("page: no second session: {}", printable_message(failure.what()));
            return nullptr;
        }
    }

    void share_changes() {
        actor_.later([this] {
            const std::string& directory = options_.change.directory;
            const auto connect = [this] { return connect_options(options_.settings); };
            if (const auto failure = change::sync_records(connect, directory).failure) {
                spdlog::debug("page: {}", printable_message(failure->what()));
            }
            copy_changes(actor_.session(), directory);
        });
    }

    void run_maintenance() {
        share_changes();
        if (options_.gauges) {
            reader_.later([this] { refresh_gauges(); });
        }
        timer_.expires_after(upkeep_pause);
        timer_.async_wait([this](const boost::system::error_code&) {
            if (!stopping_) {
                run_maintenance();
            }
        });
    }

    Options options_;
    asio::io_context io_{1};
    asio::steady_timer timer_{io_};
    gateway::Server server_;
    Worker reader_{options_, reading_sql, options_.settings.zone};
    Worker reporter_{options_, reporting_sql, options_.settings.zone};
    Worker actor_{options_, acting_sql, "UTC"};  // as the commands have it
    KeptSession second_reader_{options_.settings, reading_sql, options_.settings.zone};
    Pages pages_{reader_.options, [this] { return second_session(); }};
    Actions actions_;
    mutable std::mutex mutex_;
    metrics::PageFigures gauges_;
    std::set<std::string> empty_tabs_;
    std::atomic<bool> stopping_ = false;
    std::thread thread_;
};

Service::Service(Options options) {
    check_database(options.settings);
    impl_ = std::make_unique<Impl>(std::move(options));
}

Service::~Service() = default;

metrics::PageFigures Service::gauges() const {
    return impl_->gauges();
}

void Service::use_fleet(const RowHash& root, const std::string& url, When certificate_ends) {
    impl_->use_fleet(root, url, certificate_ends);
}

void Service::use_certificate(const std::string& key, const std::string& chain) {
    impl_->use_certificate(key, chain);
}

}  // namespace tapline::page
