#include "central/service/page_run.hpp"

#include <algorithm>

#include "central/ingest/gateway/server_tls.hpp"
#include "central/ingest/trust/address.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"
#include "common/system/files.hpp"

namespace tapline::cli {

PageRun::PageRun(
    page::Options options,
    std::optional<trust::Material> fleet,
    std::uint16_t fleet_port,
    health::Reporter& reporter
)
    : options_(std::move(options)),
      fleet_port_(fleet_port),
      reporter_(reporter),
      files_(options_.tls_key + options_.tls_chain),
      fleet_(std::move(fleet)) {
    maintain(true);
    task_.emplace(std::chrono::seconds(5), [this] { maintain(false); });
}

metrics::PageFigures PageRun::gauges() const {
    const std::lock_guard lock(mutex_);
    return page_ ? page_->gauges() : metrics::PageFigures();
}

void PageRun::use_fleet(const trust::Material& fleet) {
    const std::lock_guard lock(mutex_);
    fleet_ = fleet;
    pass_fleet_to_page();
}

void PageRun::pass_fleet_to_page() {
    if (page_ && fleet_) {
        const auto chain = pki::Certificate::all_from_pem(fleet_->server_chain);
        const auto hosts = chain.front().names();
        page_->use_fleet(
            chain.back().fingerprint(),
            trust::https_url(hosts.empty() ? "HOST" : hosts.front(), fleet_port_),
            page::When{health::describe_certificates(*fleet_).ends_s}
        );
    }
}

void PageRun::maintain(bool is_first) {
    if (!options_.tls_key.empty()) {
        std::unique_lock lock(mutex_);
        const std::optional<trust::Material> fleet = fleet_;
        lock.unlock();
        update_certificate(fleet);
    }
    if (!page_ && std::chrono::steady_clock::now() >= retry_at_) {
        start(is_first);
    }
    reporter_.use(state_);
}

/// A renewed certificate stays in memory, because its file may be a credential or the operator's.
void PageRun::update_certificate(const std::optional<trust::Material>& fleet) {
    gateway::ServerTls next{options_.tls_key, options_.tls_chain, options_.proxy_roots};
    const std::string key = try_read_file(options_.key_file).value_or("");
    const std::string chain = try_read_file(options_.certificate_file).value_or("");
    if (key + chain != files_) {
        files_ = key + chain;
        next = {key, chain, options_.proxy_roots};
    }
    try {
        next.chain = trust::extended_chain(next.chain, fleet, system_clock().now_utc());
        if (next.chain != options_.tls_chain || next.key != options_.tls_key) {
            static_cast<void>(gateway::make_context(next));
            options_.tls_key = next.key;
            options_.tls_chain = next.chain;
            if (page_) {
                page_->use_certificate(next.key, next.chain);
            }
            spdlog::info("the page has a new certificate");
        }
        state_.certificate_ends_s = health::page_certificate_end_s(options_.tls_chain, fleet);
    } catch (const std::exception& error) {
        spdlog::warn("the page keeps its certificate: {}", printable_message(error.what()));
    }
}

/// A rollback can take the page's tables or rights away, and central must still settle.
void PageRun::start(bool is_first) {
    std::optional<Error> failure;
    try {
        auto page = std::make_unique<page::Service>(options_);
        const std::lock_guard lock(mutex_);
        page_ = std::move(page);
        pass_fleet_to_page();
        state_.error.clear();
        return;
    } catch (const Error& error) {
        if (is_first && error.kind() == ErrorKind::usage) {
            throw;
        }
        failure = error;
    } catch (const std::exception& other) {
        failure.emplace(ErrorKind::bug, "internal", other.what(), "report it");
    }
    // Each refused login is a line in PostgreSQL's log.
    retry_at_ = std::chrono::steady_clock::now() + retry_pause_;
    retry_pause_ = std::min(2 * retry_pause_, std::chrono::seconds(60));
    const std::string text = printable_message(failure->what()) + "; " + failure->hint();
    if (text != state_.error) {
        state_.error = text;
        spdlog::error("the page is off, and central keeps trying ({}): {}", failure->code(), text);
    }
}

}  // namespace tapline::cli
