#include "central/ops/health/machine.hpp"

#include <algorithm>
#include <array>
#include <set>

#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/strings.hpp"

namespace tapline::health {

namespace {

/// Only privileged roles may ask PostgreSQL where its files are.
constexpr const char* debian_postgres_directory = "/var/lib/postgresql";

std::int64_t expiry_s(const pki::Certificate& certificate) {
    return certificate.not_after().time_since_epoch() / std::chrono::seconds(1);
}

}  // namespace

std::string host_name() {
    std::array<char, 256> name{};
    return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "an unknown host";
}

std::string central_name(const std::string& address, std::uint16_t port) {
    const bool is_usual = address == "0.0.0.0" || address == "::" || address == "127.0.0.1";
    return fmt::format("{}{}:{}", host_name(), is_usual ? "" : "/" + address, port);
}

bool is_on_this_host(const std::string& central_name) {
    return central_name.substr(0, central_name.find_first_of("/:")) == host_name();
}

std::vector<Disk> measure_disks(std::vector<std::string> directories) {
    std::error_code failure;
    if (std::filesystem::exists(debian_postgres_directory, failure)) {
        directories.emplace_back(debian_postgres_directory);
    }
    std::vector<Disk> disks;
    std::set<dev_t> measured;
    for (const std::string& directory : directories) {
        auto path = std::filesystem::absolute(directory, failure);

        struct stat status {};

        while (::stat(path.c_str(), &status) != 0 && path.has_relative_path()) {
            path = path.parent_path();
        }

        struct statvfs space {};

        // Some network file systems report no size, and some have no fixed number of inodes.
        if (::statvfs(path.c_str(), &space) == 0 && space.f_blocks > 0 &&
            measured.insert(status.st_dev).second) {
            disks.push_back({directory, static_cast<std::int64_t>(space.f_bavail * space.f_frsize)}
            );
            if (space.f_files > 0) {
                disks.back().free_inodes = static_cast<std::int64_t>(space.f_favail);
            }
        }
    }
    return disks;
}

std::int64_t measure_clock_offset_ms(pg::Session& session) {
    const auto now_ms = [] {
        return system_clock().now_utc().time_since_epoch() / std::chrono::milliseconds(1);
    };
    const std::int64_t before_ms = now_ms();
    const std::int64_t server_ms =
        session.integer("SELECT (extract(epoch FROM clock_timestamp()) * 1000)::bigint");
    return std::min<std::int64_t>(std::max(server_ms, before_ms), now_ms()) - server_ms;
}

ServerCertificates describe_certificates(const trust::Material& material) {
    const auto chain = pki::Certificate::all_from_pem(material.server_chain);
    ServerCertificates described;
    described.root_ids = joined(pki::root_ids(material.roots), ",");
    described.issuer_id = material.authority ? pki::root_id(material.authority->root) : "";
    described.ends_s = expiry_s(chain.front());
    described.ca_ends_s = expiry_s(chain.back());
    return described;
}

std::int64_t page_certificate_end_s(
    const std::string& chain, const std::optional<trust::Material>& fleet
) {
    const auto page = pki::Certificate::from_pem(chain);
    if (fleet) {
        const auto server = pki::Certificate::from_pem(fleet->server_chain);
        if (page.public_hash() == server.public_hash() && page.not_after() >= server.not_after()) {
            return 0;
        }
    }
    return expiry_s(page);
}

}  // namespace tapline::health
