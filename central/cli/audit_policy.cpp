#include "central/cli/audit_policy.hpp"

namespace tapline::cli {

namespace {

constexpr AuditedCommand audited[] = {
    {"hold open", "--for --reason"},
    {"hold close", "--reason"},
    {"reconcile", "--reason", "--accept-repair"},
    {"import", "--device"},
    {"period close", "--before --reason"},
    {"archive", "--before --reason"},
    {"erase"},
    {"kegs tap", "tap --beer --volume --left"},
    {"kegs correct", "tap --beer --volume --left"},
    {"kegs remove", "tap"},
    {"bars set", "name --time-zone --hours --day-starts"},
    {"bars rename", "name new_name"},
    {"bars remove", "name"},
    {"devices token create", "--bar --days --devices"},
    {"devices token revoke"},
    {"tls renew"},
    {"tls rotate"},
    {"tls announce"},
    {"settings set"},
    {"settings unset"},
    {"setup"},
    {"environment", "environment", "environment"},
    {"rules add"},
    {"rules history"},
    {"gap close", "--answer --rest --unknown --history"},
    {"grants", "--app-role --gateway-role --page-role"},
    {"maintainers add", "role"},
    {"maintainers remove", "role --reason"},
    {"accepted withdraw", "--reason"},
    {"backup remove", "id"},
    {"backup restore", "--into"},
    {"backup key"},
    {"backup mark-verified"},
    {"rebuild"},
    {"deploy", "--undo --title"},
    {"change apply", "--title"},
    {"change approve", "change"},
    {"change reject", "change --comment"},
    {"change run", "change"},
    {"change undo", "change"},
    {"change recover", "change"},
    {"change transfer", "change --reason"},
    {"rekey repair"},
};

constexpr ExemptCommands exempt[] = {
    {"Its transaction writes a history, from which the log reads its entries.",
     "pours void, pours amend, pours seen, quarantine retry, quarantine resolve, quarantine "
     "write-off, quarantine dismiss, devices enroll, devices approve, devices revoke, devices "
     "retire, devices taps, devices bar, devices clock-seen, devices move, devices forks grant, "
     "rollout start, rollout extend, rollout pause, rollout resume, rollout rollback"},
    {"Its transaction writes its entry.",
     "people add, people role, people password, people remove"},
    {"tapline.revision_log has each run, with its person.",
     "upgrade, downgrade, stamp, ensure-version, baseline"},
    {"It changes only a change record, which has its person.",
     "change plan, change rehearse, change abandon, change remind, change sync"},
    {"It writes only files, or another database.",
     "init, revision, merge, edit, snapshot, verify-migrations, import-alembic, export-alembic, "
     "rules start, rekey write, tls init, backup take, backup begin, backup verify, backup copy, "
     "backup unseal"},
    {"It settles pours, which have their receipts.", "serve"},
    {"It removes the log.", "uninstall"},
    {"It changes only the results of checks.", "doctor, doctor forget, alerts test"},
    {"It only reads.",
     "status, accepted, maintainers, settings get, pours list, pours show, quarantine list, "
     "quarantine show, "
     "people list, people log, gap, kegs, takings, recognise, accepted list, rules "
     "list, rules show, rules check, maintainers list, backup list, change status, change list, "
     "change report, rekey plan, rekey status, rekey verify, audit verify, current, history, "
     "heads, bases, branches, show, check, diff, lint, period list, hold status, tls show, "
     "devices, devices list, devices show, devices compat, devices token list, devices forks, bars "
     "list, alerts status, rollout status, rollout log"},
};

}  // namespace

std::span<const AuditedCommand> audited_commands() {
    return audited;
}

std::span<const ExemptCommands> exempt_commands() {
    return exempt;
}

}  // namespace tapline::cli
