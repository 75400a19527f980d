#include <algorithm>
#include <cerrno>

#include <unistd.h>

#include <fmt/format.h>

#include "central/ops/backup/bundle.hpp"
#include "central/ops/doctor/backup_audit.hpp"
#include "central/ops/doctor/checks.hpp"
#include "central/ops/health/machine.hpp"
#include "central/ops/health/server_problems.hpp"
#include "central/ops/webhook/curl.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::central_doctor {

namespace {

class MachineChecks {
  public:
    MachineChecks(const Scope& scope, const std::optional<DatabaseFacts>& facts, Report& report)
        : scope_(scope), facts_(facts), report_(report) {}

    void run(const std::string& id, void (MachineChecks::*check)()) {
        id_ = id;
        try {
            (this->*check)();
        } catch (const Error& error) {
            report_.add_error(id, error);
        } catch (const std::filesystem::filesystem_error& error) {
            report_.add({id, Verdict::unknown, error.what(), "Run the doctor with sudo."});
        }
    }

    void check_certificates() {
        const auto paths = scope_.tls();
        if (!paths) {
            report_certificates(std::nullopt, {}, {});
            return;
        }
        require_permission(paths->key);
        const UtcTime now = system_clock().now_utc();
        const trust::Material stored = trust::load(*paths);
        // The packaged service renews only in memory, so an old date in the file is no problem.
        const auto served =
            health::describe_certificates(trust::extend_if_due(stored, now).value_or(stored));
        std::vector<health::Problem> problems;
        health::add_expiry_problems(
            served, {now.time_since_epoch() / std::chrono::seconds(1)}, problems
        );
        if (problems.empty() && awaits_reload(served)) {
            report_.add_finding(
                id_,
                "tls_not_loaded",
                "The running central has other CAs than " + paths->ca.string()
            );
            return;
        }
        if (problems.empty() && !paths->ca_key.empty() && !stored.authority) {
            report_.add_finding(
                id_,
                "no_ca_key",
                paths->ca_key.string() + " is missing, so no device can enrol or renew."
            );
            return;
        }
        const std::string measured = fmt::format(
            "the server's lasts until {}, and the CA's until {}",
            health::When{served.ends_s}.day(),
            health::When{served.ca_ends_s}.day()
        );
        report_certificates(stored, std::move(problems), {measured});
    }

    void check_recovery_key() {
        require_permission(scope_.public_key_file);
        if (const auto key = backup::read_public_key(scope_.public_key_file)) {
            report_.add({id_, Verdict::ok, "secrets are encrypted to " + key->fingerprint()});
        } else {
            report_.add_finding(
                id_,
                "no_recovery_key",
                "There is no recovery key, so backups hold no keys or passwords."
            );
        }
    }

    void check_backup_files() {
        require_permission(scope_.backup_directory);
        const bool has_list = facts_ && !facts_->state.backups.empty();
        const Backups backups =
            has_list ? facts_->state.backups : backups_in(scope_.backup_directory);
        std::vector<health::Problem> problems;
        health::add_backup_faults(
            BackupAudit(scope_.backup_directory, {}).inspect(backups), problems
        );
        if (problems.empty()) {
            check_newest_bundle();
        } else {
            report_.add_problems(id_, problems, "");
        }
    }

    void check_newest_bundle() {
        require_permission(scope_.backup_directory);
        const auto all = verified_manifests();
        // A backup of a change may be newer, but a rebuild normally starts from a nightly one.
        const auto newest = std::ranges::find(all, "", &backup::Manifest::change);
        if (newest == all.end()) {
            report_.add(
                {id_,
                 Verdict::skip,
                 "no verified backup of `backup take` is in " + scope_.backup_directory}
            );
        } else {
            check_files_of(*newest);
        }
    }

    void check_disks() {
        std::vector<health::Problem> problems;
        std::vector<std::string> measured;
        for (const health::Disk& disk : measure_disks()) {
            health::add_disk_problem(health::host_name(), disk, problems);
            measured.push_back(
                fmt::format("{} GiB are free for {}", disk.free_bytes >> 30, disk.path)
            );
        }
        report_.add_problems(id_, problems, joined(measured, "; "));
    }

    void check_inodes() {
        constexpr std::int64_t few_inodes = 100;
        bool has_enough = true;
        for (const health::Disk& disk : measure_disks()) {
            if (disk.free_inodes.value_or(few_inodes) < few_inodes) {
                has_enough = false;
                const auto text = fmt::format(
                    "A disk of {} ({}) has room for only {} more files.",
                    health::host_name(),
                    disk.path,
                    *disk.free_inodes
                );
                report_.add_finding(id_, "disk_inodes", text, disk.path);
            }
        }
        if (has_enough) {
            report_.add({id_, Verdict::ok, "the disks have room for more files"});
        }
    }

    void check_curl() {
        if (!scope_.needs_curl) {
            report_.add({id_, Verdict::skip, "no webhook or ping is set"});
        } else if (::access(webhook::curl_program, X_OK) == 0) {
            report_.add({id_, Verdict::ok, "it is installed"});
        } else {
            report_.add_finding(
                id_, "no_curl", "curl isn't installed on " + health::host_name() + "."
            );
        }
    }

    void check_clock_offset() {
        if (!facts_) {
            report_.add({id_, Verdict::skip, "this needs the database"});
            return;
        }
        std::vector<health::Problem> problems;
        health::add_clock_problem(health::host_name(), facts_->clock_offset_ms, problems);
        report_.add_problems(
            id_, problems, fmt::format("{} ms from PostgreSQL's clock", facts_->clock_offset_ms)
        );
    }

    void check_time_server() {
        if (clock_synchronized()) {
            report_.add({id_, Verdict::ok, "synchronized"});
        } else {
            report_.add_finding(id_, "clock_synchronized", "not synchronized");
        }
    }

  private:
    /// A file that this user may not read is no fault of the server.
    static void require_permission(const std::filesystem::path& path) {
        if (::access(path.c_str(), R_OK) != 0 && errno == EACCES) {
            throw std::filesystem::filesystem_error(
                "can't read", path, std::make_error_code(std::errc::permission_denied)
            );
        }
    }

    [[nodiscard]] std::vector<health::Disk> measure_disks() const {
        std::vector<std::string> directories{scope_.backup_directory, scope_.changes_directory};
        if (facts_ && !facts_->data_directory.empty()) {
            directories.push_back(facts_->data_directory);
        }
        return health::measure_disks(directories);
    }

    [[nodiscard]] std::vector<backup::Manifest> verified_manifests() const {
        // A Store would create the directory.
        auto all = std::filesystem::is_directory(scope_.backup_directory)
                       ? backup::Store(scope_.backup_directory).list()
                       : std::vector<backup::Manifest>();
        std::erase_if(all, [](const backup::Manifest& one) { return one.verified_at.empty(); });
        return all;
    }

    /// Adds the page's certificate to what was found about the devices' one.
    void report_certificates(
        const std::optional<trust::Material>& fleet,
        std::vector<health::Problem> problems,
        std::vector<std::string> measured
    ) {
        const UtcTime now = system_clock().now_utc();
        health::PageState page;
        if (!scope_.page_certificate.empty()) {
            page.certificate_ends_s = health::page_certificate_end_s(
                trust::extended_chain(read_file(scope_.page_certificate), fleet, now), fleet
            );
        } else if (facts_) {
            // Only the service can read a credential, so its report has to do.
            const auto running = health::running_centrals(facts_->state);
            const auto local =
                std::ranges::find_if(running, health::is_on_this_host, &health::Central::name);
            page.certificate_ends_s = local == running.end() ? 0 : local->page.certificate_ends_s;
        }
        if (page.certificate_ends_s != 0) {
            const health::When today{now.time_since_epoch() / std::chrono::seconds(1)};
            health::add_page_problems(health::host_name(), page, today, problems);
            measured.push_back(
                "the page's lasts until " + health::When{page.certificate_ends_s}.day()
            );
        }
        if (measured.empty()) {
            report_.add({id_, Verdict::skip, "TLS isn't set up on this machine"});
        } else {
            report_.add_problems(id_, problems, joined(measured, "; "));
        }
    }

    [[nodiscard]] bool awaits_reload(const health::ServerCertificates& files) const {
        if (!facts_) {
            return false;
        }
        auto local = health::running_centrals(facts_->state);
        std::erase_if(local, [](const health::Central& one) {
            return !health::is_on_this_host(one.name);
        });
        return !local.empty() && std::ranges::none_of(local, [&files](const health::Central& one) {
            return one.certificates.root_ids == files.root_ids &&
                   one.certificates.issuer_id == files.issuer_id;
        });
    }

    void check_files_of(const backup::Manifest& manifest) {
        require_permission(scope_.public_key_file);
        const auto key = backup::read_public_key(scope_.public_key_file);
        const backup::Store store(scope_.backup_directory);
        const auto bundle = backup::read_bundle(store, manifest.id);
        const auto bytes = static_cast<std::uintmax_t>(manifest.bytes);
        // Only a superuser can read the roles' passwords, so it is normal that they are missing.
        const bool is_complete = bundle && !bundle->sealed_to.empty() &&
                                 bundle->missing.size() <= (bundle->has_passwords ? 0U : 1U);
        // Without a key, the check of the key says what is missing.
        if (key && bundle && bundle->sealed_to.empty()) {
            // The backup's own list would advise making the key, which exists by now.
            report_.add_finding(
                id_, "backup_incomplete", "The backup " + manifest.id + " holds no secrets."
            );
        } else if (key && !is_complete) {
            const std::string lacks =
                bundle ? first_few(bundle->missing, 5, "; ") : "all but the database";
            report_.add_finding(
                id_, "backup_incomplete", "The backup " + manifest.id + " lacks: " + lacks
            );
        } else if (key && key->fingerprint() != bundle->sealed_to) {
            report_.add_finding(
                id_,
                "backup_incomplete",
                "The secrets of " + manifest.id + " need a recovery key that has been replaced."
            );
        } else if (std::filesystem::space(store.directory()).available < 2 * bytes) {
            report_.add_finding(
                id_, "backup_space", "The next backup and its encrypted copy may not fit."
            );
        } else if (!is_complete) {
            report_.add(
                {id_,
                 Verdict::skip,
                 manifest.id + " holds no secrets, because there is no recovery key"}
            );
        } else {
            const char* but = bundle->has_passwords ? "" : ", except for the roles' passwords";
            report_.add({id_, Verdict::ok, manifest.id + " is complete" + but});
        }
    }

    const Scope& scope_;
    const std::optional<DatabaseFacts>& facts_;
    Report& report_;
    std::string id_;  ///< of the check that runs
};

}  // namespace

void check_backup_setup(const Scope& scope, Report& report) {
    const std::optional<DatabaseFacts> no_facts;
    MachineChecks checks(scope, no_facts, report);
    checks.run("recovery_key", &MachineChecks::check_recovery_key);
    checks.run("backup_files", &MachineChecks::check_newest_bundle);
}

void check_equipment(
    const Scope& scope, const std::optional<DatabaseFacts>& facts, Report& report
) {
    MachineChecks checks(scope, facts, report);
    checks.run("disk_inodes", &MachineChecks::check_inodes);
    checks.run("curl", &MachineChecks::check_curl);
}

void check_machine(const Scope& scope, const std::optional<DatabaseFacts>& facts, Report& report) {
    MachineChecks checks(scope, facts, report);
    checks.run("certificates", &MachineChecks::check_certificates);
    checks.run("recovery_key", &MachineChecks::check_recovery_key);
    checks.run("backup_files", &MachineChecks::check_backup_files);
    checks.run("disk_space", &MachineChecks::check_disks);
    check_equipment(scope, facts, report);
    checks.run("clock_offset", &MachineChecks::check_clock_offset);
    checks.run("clock_synchronized", &MachineChecks::check_time_server);
}

}  // namespace tapline::central_doctor
