// export-alembic: stub files for a project of the real Alembic, so that it knows the revisions that
// tapline applied to the bar's schema.
#include <memory>

#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "central/schema/alembic_import/stubs.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/revision/retirement.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

void export_alembic(const Context& context, const RevisionOptions& options) {
    RevisionOptions app = options;
    app.lineage = options.lineage.empty() ? "app" : options.lineage;
    const revision::LineageSet set = app.load();
    const revision::Lineage& lineage = set.front().lineage;
    if (const auto& heads = lineage.heads();
        heads.size() > 1 && revision::main_heads(lineage, heads).size() == 1) {
        throw Error(
            ErrorKind::refused,
            "multiple_heads",
            "a retired column's contract stands on a side branch, and Alembic's `upgrade head` "
            "fails with several heads",
            "join them with `tapline-central merge " + joined(heads, " ") +
                "`; later revisions then wait for that contract"
        );
    }
    const auto [written, existing] = alembic::export_stubs(lineage, options.targets.front());
    print(
        context,
        {{"written", written}, {"there", existing}},
        written.empty() ? "Alembic knows all revisions\n" : joined(written, "\n") + "\n"
    );
}

}  // namespace

void add_export_verb(Command& app, Context& context) {
    const auto options = std::make_shared<RevisionOptions>();
    Command* verb = add_revision_verb(
        app,
        context,
        "export-alembic",
        "add stubs for tapline's revisions to an Alembic project",
        *options
    );
    options->targets = {""};
    verb->add_option(
            "directory", options->targets.front(), "the directory with env.py and versions/"
    )
        ->required();
    verb->footer({.examples = {"tapline-central export-alembic ~/bar/backend/alembic"}});
    verb->callback([&context, options] { export_alembic(context, *options); });
}

}  // namespace tapline::cli
