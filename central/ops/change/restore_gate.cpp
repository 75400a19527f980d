#include "central/ops/change/restore_gate.hpp"

#include "central/ops/backup/restore_needs.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"

namespace tapline::change {

Gate with_restore_needs(Gate gate, const GateInput& input, const backup::Manifest& newest) {
    const Change& change = input.change;
    const pg::ConnectOptions& connect = input.context.connect;
    // A superuser lacks nothing on the database's own server.
    if (change.state >= State::running ||
        pg::Session(connect).run("SELECT current_setting('is_superuser')::bool")[0].boolean(0)) {
        return gate;
    }
    const bool may_downgrade = !change.rehearsal || change.rehearsal->downgrade_proven;
    std::vector<backup::RestoreNeed> needs;
    try {
        needs = backup::find_restore_needs(backup::Store(input.context.backups), newest, connect);
    } catch (const Error& error) {
        return {
            gate.name,
            gate.open && may_downgrade,
            gate.measured +
                "; this role's rights couldn't be checked: " + printable_message(error.what()),
            "only a restore can roll this change back, so remove the cause and try again"};
    }
    // The gate `sessions` reports these.
    std::erase_if(needs, [](const backup::RestoreNeed& need) {
        return need.kind == backup::RestoreNeed::Kind::createdb ||
               need.kind == backup::RestoreNeed::Kind::server;
    });
    const std::vector<std::string> lines = backup::describe_needs(needs);
    if (lines.empty()) {
        return gate;
    }
    return {
        gate.name,
        may_downgrade,
        gate.measured + ", but this role can't restore it: " + joined(lines, "; "),
        "only a restore can roll this change back, so give the role what it lacks; or remove the "
        "cause and run `tapline-central backup take`"};
}

}  // namespace tapline::change
