#include "central/cli/jobs.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/strings.hpp"

namespace tapline::cli {

namespace {

/// Each list has the paths of commands, with commas between them.
struct Job {
    std::string_view task;
    std::string_view usual;    ///< the first is the one that `parts` and `rare` point to
    std::string_view parts{};  ///< steps that it takes itself
    std::string_view rare{};

    [[nodiscard]] std::string_view first() const { return usual.substr(0, usual.find(',')); }
};

constexpr Job jobs[] = {
    {"set up a bar",
     "setup,people,settings",
     "serve,tls,baseline,environment",
     "grants,maintainers,rules,uninstall"},
    {"see whether all is well", "status,doctor,alerts"},
    {"manage the Pis", "devices,bars", "", "import"},
    {"find pours and keep the books", "pours,quarantine,takings,kegs,reconcile"},
    {"back up and recover", "backup,rebuild,gap"},
    {"write a revision",
     "revision,init,lint,verify-migrations",
     "",
     "merge,edit,snapshot,rekey,import-alembic,export-alembic"},
    {"migrate a development database", "upgrade,downgrade", "", "stamp,ensure-version"},
    {"migrate production",
     "deploy",
     "change,rollout,hold,change apply,change plan,change rehearse,change approve,change "
     "run,rollout start,rollout extend",
     "audit"},
    {"undo a deployment", "deploy --undo", "change undo,rollout rollback", "change recover"},
    {"inspect the schema",
     "current,history,check",
     "",
     "show,heads,bases,branches,diff,recognise,accepted"},
    {"remove old data", "period,archive,erase"},
};

/// These commands and their subcommands work whatever revision tapline's own schema is at, because
/// they lead to its head, or are needed on the way. All others pass the gate first.
constexpr std::string_view early_commands =
    "setup,settings,serve,tls init,baseline,environment,grants,maintainers,rules,uninstall,"
    "status,doctor,alerts test,backup,rebuild,"
    "revision,init,lint,verify-migrations,merge,edit,snapshot,rekey,import-alembic,export-alembic,"
    "upgrade,downgrade,stamp,ensure-version,deploy,change,hold,audit,"
    "current,history,check,show,heads,bases,branches,diff,recognise,accepted";

/// What other programs call it.
constexpr std::pair<std::string_view, std::string_view> synonyms[] = {
    {"deploy", "migrate,migration,migrations,apply,release,rollback,undo,revert"},
    {"upgrade", "migrate,up"},
    {"downgrade", "rollback,undo,revert,down"},
    {"people", "user,users,account,accounts,staff,login,password"},
    {"people log", "log,logs,auditlog,audit-log"},
    {"devices", "pi,pis,taps,tap,controllers,fleet"},
    {"pours void", "refund"},
    {"pours list", "export,search"},
    {"takings", "sales,revenue,report,export"},
    {"kegs", "beer,beers"},
    {"settings", "config,configure"},
    {"backup restore", "restore"},
    {"rebuild", "restore,recover"},
};

/// Returns nullptr if it isn't declared; a run declares only the commands that it needs.
CommandInfo* find_command(Command& parent, std::string_view path) {
    const std::string_view name = path.substr(0, path.find(' '));
    for (Command& command : parent.subcommands()) {
        if (command.name() == name) {
            return path == name ? &command.info()
                                : find_command(command, path.substr(name.size() + 1));
        }
    }
    return nullptr;
}

/// An empty `mark` is for the job's usual commands.
void arrange(
    Command& program, const Job& job, std::string_view paths, const std::string& mark, int& place
) {
    for (const std::string& path : split_at(paths, ',')) {
        CommandInfo* info = find_command(program, path);
        if (info == nullptr) {
            continue;
        }
        if (path.find(' ') == std::string::npos) {
            info->heading = fmt::format("Commands to {}", job.task);
            info->place = ++place;
        }
        info->mark = mark;
        if (!mark.empty()) {
            info->pointer = fmt::format(
                "To {}, most people want `{} {}`.", job.task, program.name(), job.first()
            );
        }
    }
}

}  // namespace

bool works_on_any_schema(const Command& command) {
    const std::string path = command.info().path.substr(command.info().path.find(' ') + 1) + ' ';
    return path != "doctor forget " &&
           std::ranges::any_of(split_at(early_commands, ','), [&path](const std::string& early) {
               return path.starts_with(early + ' ');
           });
}

void arrange_by_job(Command& program) {
    int place = 0;
    for (const Job& job : jobs) {
        arrange(program, job, job.usual, "", place);
        arrange(program, job, job.parts, fmt::format("part of {}", job.first()), place);
        arrange(program, job, job.rare, "rare", place);
    }
    for (const auto& [path, words] : synonyms) {
        if (CommandInfo* info = find_command(program, path)) {
            info->synonyms = split_at(words, ',');
        }
    }
    program.footer(
        {.examples = {"tapline-central setup", "tapline-central status"},
         .notes = "Exit codes: 0 ok, 1 negative finding, 2 usage, 3 refused by a gate, 4 "
                  "unreachable, 5 data needs attention. DATABASE_URL overrides the database that "
                  "`setup` stored, and TAPLINE_CENTRAL_CONFIG is the default of --config."}
    );
}

}  // namespace tapline::cli
