#include "central/ops/rebuild/backup_check.hpp"

#include <algorithm>

#include "central/ops/rebuild/certificates.hpp"
#include "central/ops/rebuild/files.hpp"

namespace tapline::rebuild {

std::vector<std::string> check_bundle(
    const backup::Store& store, backup::Bundle bundle, bool has_devices
) {
    // A secret file follows its public form, and must take its place as it does when unsealed.
    std::ranges::reverse(bundle.files);
    Source source{store, {}, std::move(bundle)};
    source.manifest.database = "database";
    source.manifest.tables["tapline.certificate"].rows = has_devices ? 1 : 0;
    // Nothing lies below this path, so no file of this machine can stand in for a missing one.
    const std::filesystem::path empty = "/nonexistent/tapline";
    const Layout layout{
        empty / "central.toml", empty / "tls", empty / "backups", empty / "changes", empty, true};
    setup::Problems problems;
    setup::collect(problems, [&] {
        const auto server = pg::parse_database_url("postgresql://", "");
        const FilePlan plan = plan_files(source, layout, server, "");
        return check_certificates(source, layout, plan, {}, problems);
    });
    std::vector<std::string> lines;
    for (const checks::Check& problem : problems) {
        lines.push_back("what `rebuild` needs: " + problem.measured);
    }
    return lines;
}

}  // namespace tapline::rebuild
