#include "central/schema/migration/scope.hpp"

#include "central/schema/revision/own_tables.hpp"

namespace tapline::migration {

catalog::CheckOptions Scope::check_options() const {
    catalog::CheckOptions options;
    options.connect = connect;
    options.directory = root();
    return options;
}

revision::LineageSet load_with_dependencies(const Scope& scope) {
    const bool has_both = scope.directory.empty() || revision::has_lineage_folders(scope.directory);
    const bool both = scope.lineage == "tapline" || (has_both && scope.lineage != "app");
    revision::LineageSet set = revision::load_lineages(
        {.directory = scope.root(),
         .only = both ? std::nullopt : scope.only(),
         .need_files = true,
         .both = both}
    );
    if (!both || !scope.directory.empty()) {
        return set;
    }
    pg::Session session(scope.connect);
    return revision::without_foreign_app(std::move(set), session);
}

}  // namespace tapline::migration
