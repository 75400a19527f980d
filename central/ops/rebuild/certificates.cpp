#include "central/ops/rebuild/certificates.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ingest/fleet/devices/issued_certificates.hpp"
#include "central/ingest/trust/files.hpp"
#include "central/ingest/trust/lost_root.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::rebuild {

namespace {

[[noreturn]] void refuse_ca_key() {
    throw Error(
        ErrorKind::refused,
        "wrong_ca_key",
        "this isn't the key of the CA that the backup's devices trust",
        "give the ca.key of that time. If the CA was replaced after the backup, see "
        "docs/reference/rebuild.md#with-only-cakey"
    );
}

void check_ca_key(const std::string& key, const std::string& roots_pem) {
    const RowHash hash = pki::Key::from_pem(key).public_hash();
    const auto roots = pki::Certificate::all_from_pem(roots_pem);
    const auto matches = [&](const pki::Certificate& root) { return root.public_hash() == hash; };
    if (!roots.empty() && std::none_of(roots.begin(), roots.end(), matches)) {
        refuse_ca_key();
    }
}

void check_named_files(
    ConfigFile& config, const Layout& layout, const FilePlan& plan, setup::Problems& problems
) {
    const std::filesystem::path server = trust::paths_in(layout.tls).certificate;
    for (const char* key : file_settings) {
        const std::string file = config.text(key).value_or("");
        // A bare name is one of the service's credentials. The server's certificate may still have
        // to be issued, and is checked by itself.
        const std::filesystem::path path = layout.tls / file;
        const bool is_server_certificate = path == server && !config.has("tls.cert");
        if (!file.empty() && !is_server_certificate && !plan.content(path)) {
            setup::add_problem(
                problems,
                "tls_files",
                fmt::format("{} names {}, which is missing", key, printable(file)),
                "put that file at " + printable(path.string())
            );
        }
    }
}

}  // namespace

std::vector<std::string> check_certificates(
    const Source& source,
    const Layout& layout,
    const FilePlan& plan,
    std::vector<std::string> names,
    setup::Problems& problems
) {
    ConfigFile config = ConfigFile::parse(plan.content(layout.config).value_or(""), "central.toml");
    check_named_files(config, layout, plan, problems);
    const trust::Paths paths = trust::paths_in(layout.tls);
    const auto key = plan.content(paths.ca_key);
    const auto roots = plan.content(paths.ca);
    if (key) {
        setup::collect(problems, [&] { check_ca_key(*key, roots.value_or("")); });
    }
    const bool uses_tls = key || roots || config.has("tls.dir") || source.needs_certificates();
    if (!uses_tls || config.has("tls.cert") || plan.content(paths.certificate)) {
        const auto served =
            pki::Certificate::all_from_pem(plan.content(paths.certificate).value_or(""));
        std::erase_if(names, [&](const std::string& name) {
            return served.empty() || std::ranges::contains(served.front().names(), name);
        });
        if (!names.empty()) {
            setup::add_problem(
                problems,
                "tls_name",
                "the existing certificate isn't for " + printable(joined(names)),
                "leave --name out, and add it afterwards with `tapline-central tls renew --name "
                "HOST`"
            );
        }
        return {};
    }
    if (!key) {
        setup::add_problem(
            problems,
            "no_ca_key",
            "the backup gives no key of the CA, so no device would trust this server",
            "give the old server's ca.key with --ca-key FILE. If that is lost, run "
            "`tapline-central tls init` first, and enrol every device again"
        );
    }
    if (const auto* old = source.bundle.find(backup::FileKind::tls, "server.crt")) {
        names = trust::changed_names(pki::Certificate::from_pem(old->content).names(), {names});
    }
    if (names.empty()) {
        setup::add_problem(
            problems,
            "no_name",
            "the backup doesn't say under which name the taps reach central",
            "give --name HOST"
        );
    } else {
        trust::check_server_names(names, SystemClock().now_utc());
    }
    return names;
}

void plan_root(pg::Session& restored, const Layout& layout, FilePlan& plan) {
    const trust::Paths paths = trust::paths_in(layout.tls);
    const auto key = plan.content(paths.ca_key);
    if (!key || plan.content(paths.ca)) {
        return;
    }
    const trust::RecoveredRoot recovered = trust::recover_root(
        pki::Key::from_pem(*key), fleet::issued_certificates(restored), SystemClock().now_utc()
    );
    if (recovered.covered.empty() && !recovered.uncovered.empty()) {
        refuse_ca_key();
    }
    plan.files[paths.ca] = {recovered.root.pem()};
    plan.notes.emplace_back(trimmed(trust::recovery_text(recovered)));
}

}  // namespace tapline::rebuild
