#include "central/ops/health/reporter.hpp"

#include <algorithm>
#include <utility>

#include "central/db/pg/url.hpp"
#include "central/ingest/fleet/devices/centrals.hpp"
#include "central/ops/health/history_watch.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/version.hpp"

namespace tapline::health {

namespace {

constexpr std::string_view report_central_sql = R"sql(
WITH expired AS (DELETE FROM tapline.central WHERE name <> $1 AND seen_at < now() - interval '30 days')
INSERT INTO tapline.central (name, stopped, version, clock_offset_ms, database_hosts, disk_path, disk_free_bytes,
    root_ids, issuer_id, certificate_ends_at, ca_ends_at, report_s, accepted_problems, page_certificate_ends_at, page_error)
VALUES ($1, $2, $3, $4, $5, $6, $7, nullif($8, ''), nullif($9, ''),
    to_timestamp(nullif($10::bigint, 0)), to_timestamp(nullif($11::bigint, 0)),
    $12, string_to_array($13, ','), to_timestamp(nullif($14::bigint, 0)), nullif($15, ''))
ON CONFLICT (name) DO UPDATE SET seen_at = now(), stopped = $2, version = $3, clock_offset_ms = $4, database_hosts = $5,
    disk_path = $6, disk_free_bytes = $7, root_ids = excluded.root_ids, issuer_id = excluded.issuer_id,
    certificate_ends_at = excluded.certificate_ends_at, ca_ends_at = excluded.ca_ends_at, report_s = excluded.report_s,
    accepted_problems = excluded.accepted_problems, page_certificate_ends_at = excluded.page_certificate_ends_at,
    page_error = excluded.page_error
)sql";

/// A killed central is missed after three of these.
constexpr std::int64_t report_s = 10;

Disk fullest_of(const std::vector<Disk>& disks) {
    return disks.empty() ? Disk() : *std::ranges::min_element(disks, {}, &Disk::free_bytes);
}

}  // namespace

pg::Session connect_for_checks(
    const std::string& database_url, const std::string& application_name
) {
    pg::Session session({database_url, application_name, std::chrono::seconds(3)});
    session.run(
        "SET statement_timeout = '5s'; SET lock_timeout = '500ms';"
        " SET idle_in_transaction_session_timeout = '10s';"
        " SET default_transaction_isolation = 'read committed'; SET synchronous_commit = local"
    );
    return session;
}

Reporter::Reporter(
    std::string database_url,
    std::string name,
    std::vector<std::string> directories,
    std::vector<std::string> accepted
)
    : database_url_(std::move(database_url)),
      name_(std::move(name)),
      directories_(std::move(directories)),
      accepted_(std::move(accepted)) {}

void Reporter::use(const trust::Material& material) {
    const std::lock_guard lock(mutex_);
    certificates_ = describe_certificates(material);
    due_at_ = {};
}

void Reporter::use(const PageState& page) {
    const std::lock_guard lock(mutex_);
    if (std::exchange(page_, page) != page) {
        due_at_ = {};
    }
}

void Reporter::report_if_due() {
    {
        const std::lock_guard lock(mutex_);
        const auto now = std::chrono::steady_clock::now();
        if (now < due_at_) {
            return;
        }
        due_at_ = now + std::chrono::seconds(report_s);
    }
    stored_ = store(false);
}

Reporter::~Reporter() {
    // A database that is known to be away must not delay the shutdown.
    if (stored_ && std::uncaught_exceptions() == 0) {
        static_cast<void>(store(true));
    }
}

bool Reporter::store(bool stopped) {
    std::unique_lock lock(mutex_);
    const ServerCertificates certificates = certificates_;
    const PageState page = page_;
    lock.unlock();
    try {
        const Disk disk = fullest_of(measure_disks(directories_));
        pg::Session session = connect_for_checks(database_url_, "tapline report");
        session.query(
            report_central_sql,
            name_,
            stopped,
            version,
            measure_clock_offset_ms(session),
            std::int64_t{std::ssize(pg::parse_database_url(database_url_, "DATABASE_URL").hosts)},
            printable(disk.path),
            disk.free_bytes,
            certificates.root_ids,
            certificates.issuer_id,
            certificates.ends_s,
            certificates.ca_ends_s,
            report_s,
            joined(accepted_, ","),
            page.certificate_ends_s,
            page.error
        );
        watch_histories(session);
        warned_ = false;
        return true;
    } catch (const Error& error) {
        // Settling already logs a lost database.
        if (error.kind() != ErrorKind::unreachable && !std::exchange(warned_, true)) {
            spdlog::warn("this central can't report its state: {}", one_line(error.what()));
        }
    } catch (const std::exception& error) {
        spdlog::warn("this central can't report its state: {}", one_line(error.what()));
    }
    return false;
}

}  // namespace tapline::health
